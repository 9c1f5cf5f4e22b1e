import { queueOf } from '../../../core/stored-queue.ts'
import type { Load } from '../../claim/capacity/loads.ts'
import type { Prefetch } from '../../claim/capacity/prefetch.ts'
import type { Slots } from '../../claim/capacity/slots.ts'
import type { WorkerLimits } from '../../claim/limits/worker-limits.ts'
import type { Wakeup } from '../../claim/loop/wakeup.ts'
import { isUnderLimit } from '../execution/default-timeout.ts'
import type { ActiveRun } from '../execution/active-run.ts'

/** Reports runs to everything that sizes claims by them. A batch reports its own load. */
export interface RunLoads {
  started(run: ActiveRun, now: number): void
  ended(run: ActiveRun, now: number): void
  recorded(run: ActiveRun): void
}

interface RunLoadsOptions {
  readonly slots: Pick<Slots, 'caps' | 'loads'>
  readonly prefetch: Pick<Prefetch, 'rate'>
  readonly limits: Pick<WorkerLimits, 'queues'>
  readonly wakeup: Pick<Wakeup, 'slotFreed'>
}

export function createRunLoads({ slots, prefetch, limits, wakeup }: RunLoadsOptions): RunLoads {
  const { caps, loads } = slots
  const { waits } = limits.queues

  /** The groups of a queue can divide only the slots that its limits, and the caps of its kinds, let it have. */
  function ceilingOf(run: ActiveRun, { taken }: Load): number {
    const cap = caps.exist ? caps.ofKind(run.kind) : undefined
    if (cap !== undefined && cap.taken >= cap.max) return Math.min(taken, cap.max)
    const isFull = run.isLimited && waits.wasFull(queueOf(run.queue))
    return isFull ? taken : Number.POSITIVE_INFINITY
  }

  /** Its queue cannot use the slot before the run is recorded. A slow queue that took it meanwhile would keep it. */
  function countUnrecorded(run: ActiveRun, by: number): void {
    loads.unrecorded += by
    loads.ofGroup(run.queue).count(by)
  }

  return {
    started(run, now) {
      for (const { rate } of caps.of(run)) rate.started(now)
      const load = loads.ofGroup(run.queue)
      if (load.parent !== undefined) load.parent.ceiling = ceilingOf(run, load.parent)
      if (run.batchCall !== undefined) return
      prefetch.rate.started(now)
      load.started(now)
    },
    ended(run, now) {
      for (const { rate } of caps.of(run)) rate.ended(now)
      if (isUnderLimit(run)) countUnrecorded(run, 1)
      if (run.batchCall !== undefined) return
      prefetch.rate.ended(now)
      loads.ofGroup(run.queue).ended(now, now - run.startedAt)
    },
    recorded(run) {
      if (!isUnderLimit(run)) return
      countUnrecorded(run, -1)
      wakeup.slotFreed()
    },
  }
}
