import { DEAD_PAGING } from '../../../core/contracts/list-cursors.ts'
import type { DeadPaging } from '../../../core/contracts/list-cursors.ts'
import { checkOptions } from '../../../core/options.ts'
import type { Clock } from '../../../core/time/clock.ts'
import { checkDuration } from '../../../core/time/duration.ts'
import { isId } from '../../../core/id.ts'
import { dateFrom } from '../../../core/time/instant-text.ts'
import { createTimeBudget } from '../../../core/time/time-budget.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import type { JobKind } from '../../define/kind.ts'
import { listDead, listDeadOldest } from './dead-statements.ts'
import type { DeadRow } from './dead-statements.ts'
import { errorParams } from './error-key.ts'
import { ALL_IDS, namesOrNull, groupsOrNull } from '../list/filter.ts'
import type { JobRow } from '../inspect-statements.ts'
import type {
  DeadFilter,
  DeadListOptions,
  DeadSummary,
  SearchListing,
} from '../list/list-options.ts'
import { cursorOf, searchListing } from '../list/listing.ts'
import type { PageQuery, SearchedPage } from '../list/listing.ts'
import { summaryOf } from '../records.ts'

interface DeadContext {
  readonly runner: () => Runner
  readonly clock: Clock
}

/** Lists dead jobs by the time they died, newest first. */
export function listDeadJobs<K extends JobKind>(
  filter: DeadFilter<K>,
  options: DeadListOptions & { readonly [DEAD_PAGING]?: DeadPaging },
  { runner, clock }: DeadContext,
): SearchListing<DeadSummary<K>> {
  checkOptions('filter', filter, ['kind', 'queue', 'group', 'error'])
  checkOptions('list options', options, ['limit', 'cursor', 'within', 'signal'])
  const { within, signal, [DEAD_PAGING]: paging, ...rest } = options
  const [list, start] = paging?.order === 'oldest' ? [listDeadOldest, OLDEST] : [listDead, NEWEST]
  const withinMs = within === undefined ? Infinity : checkDuration('within', within)
  const params = {
    kinds: namesOrNull('kind', filter.kind),
    queues: namesOrNull('queue', filter.queue),
    groups: groupsOrNull(filter.group),
    ...errorParams(filter.error),
  }
  const isFiltered = Object.values(params).some((value) => value !== null)

  /** Keeps reading until the page is full, nothing is left, or its time is over. */
  async function read({ after, limit }: PageQuery): Promise<SearchedPage<DeadSummary<K>>> {
    const time = createTimeBudget(clock, withinMs)
    const items: DeadSummary<K>[] = []
    let cursor = after === null ? start : parseKey(after)
    let count = 0
    for (;;) {
      signal?.throwIfAborted()
      const remaining = limit - items.length
      const maxRows = remaining + 1
      const bound = isFiltered ? Math.max(maxRows, SCAN_SIZE) : maxRows
      const rows = await runner().run(list, { ...params, ...cursor, bound, most: maxRows })
      const found = rows.filter(isDeadRow)
      const taken = found.slice(0, remaining)
      items.push(...taken.map((row) => deadSummary<K>(row)))
      for (const row of taken) paging?.cursors.set(row.id, cursorOf(cursorKey(positionOf(row))))
      const isFull = found.length > remaining
      const last = isFull ? lastTaken(taken) : lastRead(rows)
      count += last?.nth ?? 0
      cursor = last ?? cursor
      const ended = !isFull && (last?.nth ?? 0) < bound
      if (isFull || ended || remaining === taken.length || time.isOver()) {
        const until = cursor === start ? null : dateFrom(Number(cursor.died_at) / 1_000)
        return { items, last: ended ? null : cursorKey(cursor), looked: { count, until, ended } }
      }
    }
  }

  return searchListing({ ...rest, signal, isKey }, read)
}

// While a filter matches few jobs, one statement reads this many.
const SCAN_SIZE = 5_000

/** A position in the list of dead jobs: the time of death in microseconds, and the id. */
interface DeadCursor {
  readonly died_at: string
  readonly id: string
}

// The end of the year 9999.
const NEWEST: DeadCursor = { died_at: '253402300799000000', id: ALL_IDS.before }
const OLDEST: DeadCursor = { died_at: '0', id: ALL_IDS.after }

function positionOf({ died_at, id }: DeadRow): DeadCursor {
  return { died_at: died_at ?? '', id: id ?? '' }
}

function lastTaken(rows: readonly DeadRow[]): (DeadCursor & { readonly nth: number }) | null {
  const row = rows.at(-1)
  if (row === undefined) return null
  return { ...positionOf(row), nth: row.nth ?? 0 }
}

function lastRead([row]: readonly DeadRow[]): (DeadCursor & { readonly nth: number }) | null {
  if (row === undefined || row.last_id === null) return null
  return { died_at: row.last_died_at ?? '', id: row.last_id, nth: row.looked }
}

function cursorKey({ died_at, id }: DeadCursor): string {
  return `${died_at} ${id}`
}

function parseKey(key: string): DeadCursor {
  const [died_at = '', id = ''] = key.split(' ')
  return { died_at, id }
}

function isKey(key: string): boolean {
  const { died_at, id } = parseKey(key)
  return /^\d{1,18}$/.test(died_at) && isId(id) && key === cursorKey({ died_at, id })
}

function isDeadRow(row: DeadRow): row is DeadRow & JobRow {
  return row.id !== null
}

function deadSummary<K extends JobKind>(row: JobRow): DeadSummary<K> {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the statement reads dead jobs only
  return summaryOf<K>(row) as DeadSummary<K>
}
