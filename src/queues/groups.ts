import { checkName, checkGroup } from '../core/names.ts'
import { checkOptions } from '../core/options.ts'
import { groupOf, joinQueue } from '../core/stored-queue.ts'
import type { WithoutTemporal } from '../core/time/temporal.ts'
import type { Runner } from '../database/connections/executor.ts'
import { InvalidOptionError } from '../errors.ts'
import { limitsFrom } from '../jobs/define/limits.ts'
import type { Limits } from '../jobs/define/limits.ts'
import type { Cursor, Listing } from '../jobs/inspect/list/list-options.ts'
import { decodeCursor, listing } from '../jobs/inspect/list/listing.ts'
import { dateOrNull } from '../jobs/inspect/records.ts'
import type { Count } from '../jobs/stats/stats.ts'
import { rankGroups } from './backlog-statements.ts'
import { decodeLimits } from './limit-status.ts'
import { GROUP_COUNT_LIMIT, listGroups } from './status-statements.ts'
import type { GroupRow } from './status-statements.ts'

/** A group of a queue, as listed by `mill.queues.groups`. */
export interface GroupRecord {
  readonly group: string
  readonly running: number
  /** The number of due jobs, exact up to 10 000. With `order: 'backlog'` it is always exact. */
  readonly due: Count
  readonly oldestDueAt: Date | null
  /** Whether the group itself is paused. A pause of its queue is not reflected here. */
  readonly paused: boolean
  readonly pausedSince: Date | null
  /** No job of the group starts before this time, because a run threw `RateLimited`. */
  readonly heldUntil: Date | null
  /** Its own limits from `queues.limit`. Null if the queue's `perGroup` applies. */
  readonly override: WithoutTemporal<Limits> | null
}

/** Options for `mill.queues.groups`. */
export interface GroupListOptions {
  /**
   * `'backlog'` lists the groups with the most due jobs first. Each page counts all pending jobs of
   * the queue, and a group may move to another page meanwhile. An iteration reads one snapshot.
   * Default: `'name'`.
   */
  order?: 'name' | 'backlog' | undefined
  /**
   * Starts at this name, or at the next one if there is no such group. Names are sorted by their
   * bytes in UTF-8. Default: the first group.
   */
  from?: string | undefined
  /**
   * The page size. If you set it, it also limits the total number of items in an iteration.
   * Default: pages of 100, and no limit on an iteration.
   */
  limit?: number | undefined
  /** Where to continue: `next` from the previous page. Default: the first page. */
  cursor?: Cursor | string | undefined
}

export function listGroupsOf(
  runner: () => Runner,
  queue: string,
  options: GroupListOptions,
): Listing<GroupRecord> {
  checkName('queue', queue)
  checkOptions('queues.groups()', options, ['order', 'from', 'limit', 'cursor'])
  const { order = 'name', limit, cursor } = options
  if (order === 'backlog') return listByBacklog(runner, queue, options)
  if (order !== 'name') throw new InvalidOptionError('order', order, 'pass name or backlog.')
  const first = options.from === undefined ? '' : checkGroup(options.from)
  return listing({ limit, cursor, isKey }, async ({ after, limit: pageSize }) => {
    const rows = await runner().run(listGroups, {
      queue,
      // No name lies between the last one and this.
      from: joinQueue(queue, after === null ? first : `${after}\u0001`),
      most: pageSize + 1,
    })
    const items = rows.slice(0, pageSize).map(toGroupRecord)
    return { items, last: rows.length > pageSize ? (items.at(-1)?.group ?? null) : null }
  })
}

/** The cursor is an offset: counts fall while a queue drains, so a count would list the same groups again. */
function listByBacklog(
  runner: () => Runner,
  queue: string,
  { from, limit, cursor }: GroupListOptions,
): Listing<GroupRecord> {
  if (from !== undefined) {
    throw new InvalidOptionError(
      'from',
      from,
      'it needs the order by name. Leave out from or order.',
    )
  }
  const offset = cursor === undefined ? 0 : Number(decodeCursor(cursor, isOffsetKey).slice(1))
  async function read(maxRows: number | null): Promise<readonly GroupRecord[]> {
    const rows = await runner().run(rankGroups, { queue, offset, max_rows: maxRows })
    return rows.map((row) => ({ ...toGroupRecord(row), due: { value: row.due, exact: true } }))
  }
  const { page } = listing({ limit, isKey: isOffsetKey }, async ({ limit: pageSize }) => {
    const groups = await read(pageSize + 1)
    const last = groups.length > pageSize ? `${OFFSET_PREFIX}${offset + pageSize}` : null
    return { items: groups.slice(0, pageSize), last }
  })
  return {
    page,
    async *[Symbol.asyncIterator]() {
      yield* await read(limit === undefined ? null : Math.max(0, limit))
    },
  }
}

// No name contains it, so each order rejects the cursors of the other.
const OFFSET_PREFIX = '\u0000'

function isOffsetKey(key: string): boolean {
  return key.startsWith(OFFSET_PREFIX) && /^\d{1,9}$/.test(key.slice(1))
}

function isKey(group: string): boolean {
  return !group.includes('\u0000')
}

function toGroupRecord(row: GroupRow): GroupRecord {
  return {
    group: groupOf(row.queue) ?? '',
    running: row.running,
    due: { value: row.due, exact: row.due <= GROUP_COUNT_LIMIT },
    oldestDueAt: dateOrNull(row.oldest_due_at),
    paused: row.paused_at !== null,
    pausedSince: dateOrNull(row.paused_at),
    heldUntil: dateOrNull(row.held_until),
    override: row.override === null ? null : limitsFrom(decodeLimits(row.override)),
  }
}
