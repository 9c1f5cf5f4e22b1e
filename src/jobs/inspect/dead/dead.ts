import { checkOptions } from '../../../core/options.ts'
import type { Clock } from '../../../core/time/clock.ts'
import { checkDuration } from '../../../core/time/duration.ts'
import { isId } from '../../../core/id.ts'
import { dateFrom } from '../../../core/time/instant-text.ts'
import { createTimeBudget } from '../../../core/time/time-budget.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import type { JobKind } from '../../define/kind.ts'
import { listDead } from './dead-statements.ts'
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
import { searchListing } from '../list/listing.ts'
import type { PageQuery, SearchedPage } from '../list/listing.ts'
import { summaryOf } from '../records.ts'

interface DeadContext {
  readonly runner: () => Runner
  readonly clock: Clock
}

/** Lists dead jobs by the time they died, newest first. */
export function listDeadJobs<K extends JobKind>(
  filter: DeadFilter<K>,
  options: DeadListOptions,
  { runner, clock }: DeadContext,
): SearchListing<DeadSummary<K>> {
  checkOptions('filter', filter, ['kind', 'queue', 'group', 'error'])
  checkOptions('list options', options, ['limit', 'cursor', 'within', 'signal'])
  const { within, signal, ...rest } = options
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
    let cursor = after === null ? NEWEST : parseKey(after)
    let count = 0
    for (;;) {
      signal?.throwIfAborted()
      const remaining = limit - items.length
      const maxRows = remaining + 1
      const bound = isFiltered ? Math.max(maxRows, SCAN_SIZE) : maxRows
      const rows = await runner().run(listDead, { ...params, ...cursor, bound, most: maxRows })
      const found = rows.filter(isDeadRow)
      const taken = found.slice(0, remaining)
      items.push(...taken.map((row) => deadSummary<K>(row)))
      const isFull = found.length > remaining
      const last = isFull ? lastTaken(taken) : lastRead(rows)
      count += last?.nth ?? 0
      cursor = last ?? cursor
      const ended = !isFull && (last?.nth ?? 0) < bound
      if (isFull || ended || remaining === taken.length || time.isOver()) {
        const until = cursor === NEWEST ? null : dateFrom(Number(cursor.died_at) / 1_000)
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
  readonly before: string
}

// The end of the year 9999.
const NEWEST: DeadCursor = { died_at: '253402300799000000', before: ALL_IDS.before }

function lastTaken(rows: readonly DeadRow[]): (DeadCursor & { readonly nth: number }) | null {
  const row = rows.at(-1)
  if (row === undefined) return null
  return { died_at: row.died_at ?? '', before: row.id ?? '', nth: row.nth ?? 0 }
}

function lastRead([row]: readonly DeadRow[]): (DeadCursor & { readonly nth: number }) | null {
  if (row === undefined || row.last_id === null) return null
  return { died_at: row.last_died_at ?? '', before: row.last_id, nth: row.looked }
}

function cursorKey({ died_at, before }: DeadCursor): string {
  return `${died_at} ${before}`
}

function parseKey(key: string): DeadCursor {
  const [died_at = '', before = ''] = key.split(' ')
  return { died_at, before }
}

function isKey(key: string): boolean {
  const { died_at, before } = parseKey(key)
  return /^\d{1,18}$/.test(died_at) && isId(before) && key === cursorKey({ died_at, before })
}

function isDeadRow(row: DeadRow): row is DeadRow & JobRow {
  return row.id !== null
}

function deadSummary<K extends JobKind>(row: JobRow): DeadSummary<K> {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the statement reads dead jobs only
  return summaryOf<K>(row) as DeadSummary<K>
}
