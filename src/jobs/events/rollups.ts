import type { Clock } from '../../core/time/clock.ts'
import type { JobEvents } from '../../core/contracts/job-events.ts'
import { runDetached } from '../../core/async/run-detached.ts'
import type { Lane } from '../../database/connections/executor.ts'
import { DatabaseError } from '../../errors.ts'
import {
  addCounts,
  countEvent,
  countStepFailure,
  countWait,
  emptyCounts,
  rollupRow,
} from './counts.ts'
import type { Counts } from './counts.ts'
import { appendRollups } from './rollup-statements.ts'
import { queueOf } from '../../core/stored-queue.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'

/**
 * Counts jobs for `stats()`, `rates()` and `totals()`: how many were enqueued, completed or failed, how
 * long they waited and ran. Each client counts in memory and writes its sums every ten seconds, so a
 * job costs a few additions. A process that dies loses the counts of at most ten seconds.
 */
export interface Rollups {
  /** Writes the last counts and stops counting. Never rejects: counts may get lost. */
  close(): Promise<void>
}

export interface RollupsOptions {
  readonly clock: Clock
  readonly events: JobEvents
  /** Where to write: a connection that the client has anyway. */
  readonly lane: () => Lane
}

const FLUSH_INTERVAL_MS = 10_000

/** The counts of each queue and kind. */
type CountsByQueue = Map<string, Map<string, Counts>>

export function createRollups({ clock, events, lane }: RollupsOptions): Rollups {
  let byQueue: CountsByQueue = new Map()
  // Most events are about the same queue and kind as the event before.
  let lastQueue: StoredQueue = ''
  let lastKind = ''
  let lastCounts = emptyCounts()
  let cancelTimer: (() => void) | undefined
  let flushing: Promise<void> = Promise.resolve()
  let isClosed = false

  // This runs several times for every job, and allocates nothing.
  const unsubscribe = events.subscribe((event, job) => {
    // Events of jobs that only move between tables are not counted.
    if (event === 'released' || event === 'merged') return
    const { queue, kind } = job
    if (lastKind !== kind || lastQueue !== queue) {
      lastCounts = countsOf(queueOf(queue), kind)
      lastQueue = queue
      lastKind = kind
    }
    if (event === 'started') countWait(lastCounts, job.waitedMs ?? 0)
    else countEvent(lastCounts, event, job)
    cancelTimer ??= runDetached(clock.after, FLUSH_INTERVAL_MS, flush)
  })

  const unsubscribeFromSteps = events.subscribeToStepFailures(({ queue, kind }) => {
    countStepFailure(countsOf(queueOf(queue), kind))
    cancelTimer ??= runDetached(clock.after, FLUSH_INTERVAL_MS, flush)
  })

  function countsOf(queue: string, kind: string): Counts {
    const known = byQueue.get(queue)?.get(kind)
    if (known !== undefined) return known
    const added = emptyCounts()
    const kinds = byQueue.get(queue) ?? new Map<string, Counts>()
    byQueue.set(queue, kinds.set(kind, added))
    return added
  }

  function flush(): void {
    cancelTimer = undefined
    const counted = byQueue
    byQueue = new Map()
    lastQueue = ''
    flushing = flushing.then(() => append(counted))
  }

  async function append(counted: CountsByQueue): Promise<void> {
    const all = [...counted].flatMap(([queue, kinds]) =>
      [...kinds].map(([kind, counts]) => ({ queue, kind, counts })),
    )
    const rows = all.map(({ queue, kind, counts }) => rollupRow(queue, kind, counts))
    try {
      await lane().run(appendRollups, { rollups: JSON.stringify(rows) })
    } catch (error) {
      // The rows may have been written. If they were written again, they would count twice.
      if (error instanceof DatabaseError && error.outcomeUnknown) return
      for (const { queue, kind, counts } of all) addCounts(countsOf(queue, kind), counts)
      cancelTimer ??= isClosed ? undefined : clock.after(FLUSH_INTERVAL_MS, flush)
    }
  }

  return {
    async close() {
      unsubscribe()
      unsubscribeFromSteps()
      isClosed = true
      cancelTimer?.()
      if (byQueue.size > 0) flush()
      await flushing
    },
  }
}
