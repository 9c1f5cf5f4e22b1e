import { contextOf } from '../core/contracts/client-context.ts'
import type { Wait } from '../core/contracts/client-context.ts'
import { sumCounts } from '../core/counts.ts'
import type { Count } from '../core/counts.ts'
import { sum } from '../core/numbers.ts'
import type { Mill, QueueBacklog, QueueRecord, QueueStats, Stats } from '../index.ts'

/** How long the due jobs of a queue at its limit take to start, if no job is added. */
export interface DrainTime {
  readonly ms: number
  /** False: not all jobs were counted, so this is a lower bound. */
  readonly exact: boolean
}

const MAX_QUEUES = 12
const MINUTE_MS = 60_000

/**
 * The backlog as every page and command shows it. `queues.backlog` assumes that the workers keep up, so the rate of
 * the last minute counts if it is slower.
 */
export async function readBacklog(
  mill: Mill,
  queue: string,
  stats: Stats,
): Promise<QueueBacklog | null> {
  const backlog = await mill.queues.backlog(queue)
  if (backlog === null) return null
  const kinds = stats.queues.filter((each) => each.queue === queue)
  const ms = estimateFromRate(backlog.due, kinds, stats.at)
  if (ms === null) return backlog
  const end = Math.max(stats.at.getTime() + ms, backlog.drainsAt?.getTime() ?? 0)
  return { ...backlog, drainsAt: new Date(end) }
}

/** The estimates for the queues at their limits that have the most due jobs. */
export async function readDrainTimes(
  mill: Mill,
  queues: readonly QueueRecord[],
  stats: Stats,
): Promise<ReadonlyMap<string, DrainTime>> {
  const kindsOf = Map.groupBy(stats.queues, ({ queue }) => queue)
  const limited = queues
    .filter(({ paused, limits }) => !paused && limits?.isWaiting === true)
    .map(({ queue }) => ({ queue, kinds: kindsOf.get(queue) ?? [] }))
    .toSorted((one, other) => countDue(other.kinds) - countDue(one.kinds))
    .slice(0, MAX_QUEUES)
  const times = new Map<string, DrainTime>()
  let waits: readonly Wait[] | undefined
  for (const { queue, kinds } of limited) {
    // `queues.backlog` reads every pending job of the queue, so a large one gets only a lower bound.
    if (kinds.every(({ due, scheduled }) => due.exact && scheduled.exact)) {
      const end = (await readBacklog(mill, queue, stats))?.drainsAt
      if (end) times.set(queue, { ms: end.getTime() - stats.at.getTime(), exact: true })
      continue
    }
    waits ??= await contextOf(mill, 'readDrainTimes(mill)').readWaits(stats.at)
    const paused = waits.filter(({ reason }) => reason === 'group-paused')
    const due = sumCounts(kinds.map((kind) => dueOutside(kind, paused)))
    const ms = estimateFromRate(due.value, kinds, stats.at)
    if (ms !== null && ms > 0) times.set(queue, { ms, exact: false })
  }
  return times
}

/** The due jobs of a kind in a queue, without those that `waits` counts. */
export function dueOutside({ queue, kind, due }: QueueStats, waits: readonly Wait[]): Count {
  const own = waits.filter((each) => each.queue === queue && each.kind === kind)
  // If those were not all counted, they may be all that is due.
  if (own.some(({ exact }) => !exact)) return { value: 0, exact: false }
  return { ...due, value: Math.max(0, due.value - sum(own.map(({ jobs }) => jobs))) }
}

/** In milliseconds. The last minute shows the rate only if jobs were waiting for all of it. */
function estimateFromRate(jobs: number, kinds: readonly QueueStats[], now: Date): number | null {
  const completed = sum(kinds.map(({ perMinute }) => perMinute.completed))
  const hasWaited = kinds.some(
    ({ oldestDueAt }) => now.getTime() - (oldestDueAt ?? now).getTime() >= MINUTE_MS,
  )
  return completed === 0 || !hasWaited ? null : Math.round((jobs / completed) * MINUTE_MS)
}

function countDue(kinds: readonly QueueStats[]): number {
  return sum(kinds.map(({ due }) => due.value))
}
