import { checkName, checkGroup } from '../core/names.ts'
import { checkOptions } from '../core/options.ts'
import { groupOf, joinQueue } from '../core/stored-queue.ts'
import type { Runner } from '../database/connections/executor.ts'
import { limitsFrom } from '../jobs/define/limits.ts'
import type { Limits } from '../jobs/define/limits.ts'
import type { Cursor, Listing } from '../jobs/inspect/list-options.ts'
import { listing } from '../jobs/inspect/listing.ts'
import { dateOrNull } from '../jobs/inspect/records.ts'
import type { Count } from '../jobs/stats/stats.ts'
import { decodeLimits } from './limit-status.ts'
import { GROUP_COUNT_LIMIT, listGroups } from './status-statements.ts'
import type { GroupRow } from './status-statements.ts'

/** A group of a queue, as listed by `mill.queues.groups`. */
export interface GroupRecord {
  readonly group: string
  readonly running: number
  /** The number of due jobs, exact up to 10 000. */
  readonly due: Count
  readonly oldestDueAt: Date | null
  /** Whether the group itself is paused. A pause of its queue is not reflected here. */
  readonly paused: boolean
  /** No job of the group starts before this time, because a run threw `RateLimited`. */
  readonly heldUntil: Date | null
  /** Its own limits from `queues.limit`. Null if the queue's `perGroup` applies. */
  readonly override: Limits | null
}

/** Options for `mill.queues.groups`. */
export interface GroupListOptions {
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
  checkOptions('queues.groups()', options, ['from', 'limit', 'cursor'])
  const { limit, cursor } = options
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

function isKey(group: string): boolean {
  return !group.includes('\u0000')
}

function toGroupRecord(row: GroupRow): GroupRecord {
  return {
    group: groupOf(row.queue) ?? '',
    running: row.running,
    due: { value: row.due, exact: row.due <= GROUP_COUNT_LIMIT },
    oldestDueAt: dateOrNull(row.oldest_due_at),
    paused: row.is_paused,
    heldUntil: dateOrNull(row.held_until),
    override: row.override === null ? null : limitsFrom(decodeLimits(row.override)),
  }
}
