import { toArrayLiteral } from '../../core/array-literal.ts'
import { queueOf, sqlQueueOf, storedText } from '../../core/stored-queue.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'
import { instantText } from '../../core/time/instant-text.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import {
  billedSlot,
  freeSlots,
  hasSlotIn,
  SLOT_ROWS,
  untilStart,
} from '../../jobs/inspect/explain/capacity-statements.ts'
import { seekQueues } from '../claim/discovery/peek-statements.ts'
import type { SearchStart } from '../claim/discovery/peek-statements.ts'
import type { WorkerSetup } from '../options.ts'
import type { WorkerContext } from '../worker-context.ts'

/** The first due job of a priority in a queue or group. */
export interface DueJob {
  readonly queue: StoredQueue
  readonly dueAt: number
  /** How long until the rate of its queue lets it start. */
  readonly waitMs: number
}

export interface DueJobs {
  /** Some of those that the worker may start within `maxWaitMs`. Empty: there are none. */
  readonly jobs: readonly DueJob[]
  /** The queues in which a rate or a hold delays due jobs for longer. Complete only if `jobs` is empty. */
  readonly delayed: ReadonlyMap<string, 'rate' | 'hold'>
}

const PRIORITIES_PER_SEARCH = 500

/**
 * Reads the tables from the start. Pauses, holds and the concurrency limits of queues last for an unknown time, so the worker
 * does not wait for their jobs.
 */
export async function findDueJobs(
  { served, kinds }: WorkerSetup,
  { executor, queueSettings }: WorkerContext,
  maxWaitMs: number,
): Promise<DueJobs> {
  const delayed = new Map<string, 'rate' | 'hold'>()
  const lane = executor.lane('maintenance')
  const kindSets = JSON.stringify([{ kind_set: 0, kinds: [...kinds.keys()] }])

  async function withinLimits(jobs: readonly DueJob[]): Promise<readonly DueJob[]> {
    const limited = jobs.filter(({ queue }) => queueSettings.limited.has(queueOf(queue)))
    if (limited.length === 0) return jobs
    const queues = toArrayLiteral([...new Set(limited.map(({ queue }) => storedText(queue)))])
    const rows = await lane.run(startDelays, { queues, kinds: toArrayLiteral([...kinds.keys()]) })
    for (const { queue, wait_ms: waitMs } of rows) {
      if (waitMs !== null && waitMs > maxWaitMs)
        delayed.set(queueOf(queue), waitMs === Infinity ? 'hold' : 'rate')
    }
    const delays = new Map(rows.map(({ queue, wait_ms }) => [queue, wait_ms ?? Infinity]))
    return jobs
      .map((job) => ({ ...job, waitMs: delays.get(job.queue) ?? 0 }))
      .filter(({ waitMs }) => waitMs <= maxWaitMs)
  }

  // The notification of a resume may not have arrived.
  await queueSettings.readChange(lane)
  const until = instantText(executor.clock.now())
  for (const beginning of served.prefixes) {
    let start: SearchStart | undefined = { beginning, queue: beginning, level: -1 }
    while (start !== undefined) {
      const starts: string = JSON.stringify([start])
      const rows = await lane.run(seekQueues, {
        starts,
        kind_sets: kindSets,
        until,
        most: PRIORITIES_PER_SEARCH,
      })
      const found = rows.filter((row) => row.queue !== null)
      const jobs = await withinLimits(
        found.flatMap(({ queue, due_at: dueAt }) =>
          dueAt !== null && served.has(queue) && !queueSettings.isPaused(queue)
            ? [{ queue, dueAt, waitMs: 0 }]
            : [],
        ),
      )
      if (jobs.length > 0) return { jobs, delayed }
      start = found.find((row) => row.is_last === true)
    }
  }
  return { jobs: [], delayed }
}

// How long until the limits of each queue or group let a job start. Infinity: it is on hold. Null: it is full.
export const startDelays: Statement<
  { queues: string; kinds: string },
  { queue: StoredQueue; wait_ms: number | null }
> = statement(
  'start_delays',
  `
select distinct on (n.queue)
  n.queue,
  case
    when bool_or(c.held_until is not null) then 'Infinity'::float8
    when bool_and(${freeSlots('c')} > 0) then max(${untilStart('c')})
  end::float8 as wait_ms
from unnest($queues::text::text[]) n (queue)
cross join lateral (
  select null as slot
  union all
  select slot
  from ${SLOT_ROWS} s (slot)
  where (
    select true from millrace.ready r
    where ${hasSlotIn('s.slot', 'n.queue')} and r.due_at <= $now::text::timestamptz and (r.kind = any ($kinds::text::text[])) is true
    order by r.priority, r.due_at
    limit 1
  )
) s
cross join lateral millrace.limit_capacity(
  ${sqlQueueOf('n.queue')}, array[${sqlQueueOf('n.queue')}, n.queue], $now::text::timestamptz, false, ${billedSlot('s.slot', sqlQueueOf('n.queue'))}
) c
group by n.queue, s.slot
order by n.queue, wait_ms`,
)
