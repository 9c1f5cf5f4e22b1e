import { isId } from '../../../core/id.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import { checkListOptions } from '../inspect.ts'
import type { Listing, ListOptions } from '../list/list-options.ts'
import { listing } from '../list/listing.ts'
import { dateOf } from '../records.ts'
import { listSignals } from './steps-statements.ts'

/** A signal that was stored for a job. */
export interface JobSignal {
  readonly name: string
  readonly sentAt: Date
  /** Whether `run.waitFor` or `run.receive` has returned it. */
  readonly isRead: boolean
}

export function listJobSignals(
  id: string,
  options: ListOptions,
  runner: () => Runner,
): Listing<JobSignal> {
  checkListOptions(options, [])
  const direction = options.order === 'newest' ? -1 : 1
  return listing(
    { ...options, isKey: (key) => /^\d{1,18}$/.test(key) },
    async ({ after, limit }) => {
      if (!isId(id)) return { items: [], last: null }
      const rows = await runner().run(listSignals, { id, direction, after, most: limit + 1 })
      const page = rows.slice(0, limit)
      return {
        items: page.map((row) => ({
          name: row.name,
          sentAt: dateOf(row.sent_at),
          isRead: row.is_read,
        })),
        last: rows.length > limit ? (page.at(-1)?.id ?? null) : null,
      }
    },
  )
}
