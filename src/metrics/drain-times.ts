import { sum } from '../core/numbers.ts'
import type { Mill, QueueRecord, QueueStats, Stats } from '../index.ts'

/** How long the due jobs of a queue at its limit take to start, if no job is added. */
export interface DrainTime {
  readonly ms: number
  /** False: there are more jobs than were counted, so this is a lower bound. */
  readonly exact: boolean
}

const MAX_QUEUES = 12
const MINUTE_MS = 60_000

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
  for (const { queue, kinds } of limited) {
    // `queues.backlog` reads every pending job of the queue, without a limit.
    const isSmall = kinds.every(({ due, scheduled }) => due.exact && scheduled.exact)
    const fromLimits = isSmall ? await readFromLimits(mill, queue, stats.at) : null
    // The limits assume that the workers keep up, so the slower estimate counts.
    const [time] = [fromLimits, estimateFromRate(kinds, stats.at)]
      .filter((each) => each !== null)
      .toSorted((one, other) => other.ms - one.ms)
    if (time !== undefined) times.set(queue, time)
  }
  return times
}

async function readFromLimits(mill: Mill, queue: string, now: Date): Promise<DrainTime | null> {
  const drainsAt = (await mill.queues.backlog(queue))?.drainsAt ?? null
  return drainsAt === null ? null : { ms: drainsAt.getTime() - now.getTime(), exact: true }
}

/** The last minute shows the rate only if jobs were waiting for all of it. */
function estimateFromRate(kinds: readonly QueueStats[], now: Date): DrainTime | null {
  const completed = sum(kinds.map(({ perMinute }) => perMinute.completed))
  const hasWaited = kinds.some(
    ({ oldestDueAt }) => now.getTime() - (oldestDueAt ?? now).getTime() >= MINUTE_MS,
  )
  if (completed === 0 || !hasWaited) return null
  return {
    ms: (countDue(kinds) / completed) * MINUTE_MS,
    exact: kinds.every(({ due }) => due.exact),
  }
}

function countDue(kinds: readonly QueueStats[]): number {
  return sum(kinds.map(({ due }) => due.value))
}
