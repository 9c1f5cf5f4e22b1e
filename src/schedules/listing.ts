import { checkOptions } from '../core/options.ts'
import type { Runner } from '../database/connections/executor.ts'
import { textOption } from '../jobs/inspect/list/filter.ts'
import type { Listing, ListOptions } from '../jobs/inspect/list/list-options.ts'
import { listing } from '../jobs/inspect/list/listing.ts'
import { dateOrNull } from '../jobs/inspect/records.ts'
import { recordOf } from './record.ts'
import type { ScheduleRecord } from './record.ts'
import { scheduleStats, searchSchedules } from './statements.ts'

/** The methods of `mill.schedules` for applications with many schedules, such as one per user. */
export interface ScheduleListing {
  /** Lists schedules a page at a time, sorted by name. */
  search(options?: ScheduleSearchOptions): Listing<ScheduleRecord>
  /** Counts the schedules of each kind and queue, including paused ones. */
  stats(): Promise<readonly ScheduleStats[]>
}

/** Options for `mill.schedules.search`. */
export interface ScheduleSearchOptions extends Pick<ListOptions, 'limit' | 'cursor'> {
  /** Only schedules whose name or kind contains this text, ignoring the case of ASCII letters. Default: all. */
  text?: string | undefined
}

/** The schedules of one kind and queue, as returned by `mill.schedules.stats`. */
export interface ScheduleStats {
  readonly kind: string
  readonly queue: string
  readonly count: number
  /** The earliest `nextFireAt` among them. */
  readonly nextFireAt: Date | null
}

export function createScheduleListing(runner: () => Runner): ScheduleListing {
  return {
    search(options = {}) {
      checkOptions('schedules.search()', options, ['text', 'limit', 'cursor'])
      const text = options.text === undefined ? '' : textOption('text', options.text)
      return listing({ ...options, isKey }, async ({ after, limit }) => {
        const params = { text, after: after ?? '', most: limit + 1 }
        const rows = await runner().run(searchSchedules, params)
        const items = rows.slice(0, limit).map(recordOf)
        return { items, last: rows.length > limit ? (items.at(-1)?.name ?? null) : null }
      })
    },
    async stats() {
      const rows = await runner().run(scheduleStats, {})
      return rows.map(({ next_fire_at: at, ...row }) => ({ ...row, nextFireAt: dateOrNull(at) }))
    },
  }
}

const isKey = (key: string): boolean => !key.includes('\u0000')
