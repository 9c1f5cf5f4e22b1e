import { isId } from '../../../core/id.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import { MAX_INT4 } from '../../../database/statement.ts'
import { readLogNewest, readLogOldest } from '../../../journal/log-statements.ts'
import type { LogRow } from '../../../journal/log-statements.ts'
import { checkListOptions } from '../inspect.ts'
import type { Cursor, Listing, ListOptions } from '../list/list-options.ts'
import { cursorOf, listing } from '../list/listing.ts'
import { dateOf } from '../records.ts'
import { checkId } from '../list/filter.ts'

/** A line written with `run.log`. */
export interface LogLine {
  readonly at: Date
  /** The number of the run that wrote it. */
  readonly run: number
  readonly text: string
  /**
   * Pass it as `cursor` to read the lines after this one, including those that are not written yet.
   */
  readonly cursor: Cursor
}

export function listLogLines(
  id: string,
  options: ListOptions,
  runner: () => Runner,
): Listing<LogLine> {
  if (typeof id !== 'string') checkId(id)
  checkListOptions(options)
  const [read, start] = options.order === 'newest' ? [readLogNewest, MAX_INT4] : [readLogOldest, 0]
  return listing({ ...options, isKey }, async ({ after, limit }) => {
    if (!isId(id)) return { items: [], last: null }
    const [run = start, line = start] = after?.split(' ').map(Number) ?? []
    const rows = await runner().run(read, { id, run, line, max_rows: limit + 1 })
    const page = rows.slice(0, limit)
    const last = rows.length > limit ? page.at(-1) : undefined
    return {
      items: page.map((row) => ({
        at: dateOf(row.at),
        run: row.run,
        text: row.message,
        cursor: cursorOf(cursorKey(row)),
      })),
      last: last === undefined ? null : cursorKey(last),
    }
  })
}

function cursorKey({ run, line }: LogRow): string {
  return `${run} ${line}`
}

function isKey(key: string): boolean {
  return /^\d+ \d+$/.test(key) && key.split(' ').every((part) => Number(part) <= MAX_INT4)
}
