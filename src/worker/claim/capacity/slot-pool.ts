import type { Clock } from '../../../core/time/clock.ts'
import type { WorkerSetup } from '../../options.ts'
import { MAX_CLAIM_SIZE } from '../plan/probes.ts'
import { createPrefetch, RunRate } from './prefetch.ts'
import type { Prefetch } from './prefetch.ts'
import { MAX_TURNS, Quota } from './quota.ts'
import type { Share } from './quota.ts'

/** What the workers of a fleet's members have in common. Each uses it through `SharedSlots` (ADR 62). */
export interface SlotPool {
  readonly prefetch: Prefetch
  readonly slots: Quota
  /** For each kind with a `concurrency`. That of a batch handler counts batches. */
  readonly kinds: ReadonlyMap<string, Quota>
  readonly queues: ReadonlyMap<string, Quota>
  /** For a queue with a cap. */
  ofQueue(queue: string): Quota
  /** The claims in flight, and how many jobs they may prefetch together. */
  readonly claims: { count: number; ahead: number }
  /** Databases that have not answered since a reservation expired. */
  readonly silent: WeakSet<object>
  /** For each database, the members that have a turn. */
  readonly turns: WeakMap<object, Set<Share>>
  /** The batches that wait for more jobs, oldest first. */
  readonly forming: Map<object, FormingBatch>
  /** Schedules `distribute`. It cannot run at once, because a job's counts change in several steps. */
  onChanged(share: Share): void
  distribute(): void
}

interface FormingBatch {
  readonly slots: Share
  /** Whether its first job has waited for long enough, and another member waits for one of its caps. */
  blocksCap(): boolean
  start(): void
}

// As in `Caps`: a pattern may match any number of queues.
const MAX_QUEUES = 200
// Turns exceed an equal part only by slots that are free again this soon, so long jobs are divided evenly.
const TURN_HORIZON_MS = 1_000

/** It reads `setup` anew each time. */
export function createSlotPool(setup: WorkerSetup, clock: Clock): SlotPool {
  const kinds = new Map<string, Quota>()
  for (const [name, handled] of setup.kinds) {
    const max = handled.batch?.concurrency ?? handled.concurrency
    if (max !== null) kinds.set(name, new Quota(() => max))
  }
  const queues = new Map<string, Quota>()
  const changed = new Set<Share>()
  const forming = new Map<object, FormingBatch>()
  let evictAt = MAX_QUEUES

  function distribute(): void {
    if (changed.size === 0) return
    const quotas = new Set<Quota>()
    for (const share of changed) {
      share.balance()
      quotas.add(share.quota)
    }
    const served = [...quotas].map((quota) => quota.distribute())
    changed.clear()
    if (queues.size >= evictAt) {
      for (const [name, quota] of queues) if (quota.isUnused) queues.delete(name)
      evictAt = MAX_QUEUES + 2 * queues.size
    }
    // Last, because it calls handlers.
    for (const shares of served) for (const { owner } of shares) owner.onServed()
    // Each member needs a batch of its own, so idle batches could fill the worker, and their waits would add up.
    for (const { slots, blocksCap, start } of forming.values())
      if ((slots.isContended && forming.size > setup.concurrency / 2) || blocksCap()) start()
  }

  // The clocks of the members' databases differ.
  class FleetRate extends RunRate {
    override started = (): void => super.started(clock.now())
    override ended = (): void => super.ended(clock.now())
  }
  const { concurrency, ahead: limit } = setup
  const rate = new FleetRate(concurrency)
  const maxTurnSize = (): number => rate.endsWithin(TURN_HORIZON_MS, clock.now()) / MAX_TURNS

  return {
    prefetch: createPrefetch({ clock, concurrency, limit }, rate),
    slots: new Quota(() => setup.concurrency, maxTurnSize),
    kinds,
    queues,
    ofQueue(queue) {
      let quota = queues.get(queue)
      // Members may still wait for a cap that `worker.set` has removed.
      if (quota === undefined)
        queues.set(queue, (quota = new Quota(() => setup.queueCaps.get(queue) ?? MAX_CLAIM_SIZE)))
      return quota
    },
    claims: { count: 0, ahead: 0 },
    silent: new WeakSet(),
    turns: new WeakMap(),
    forming,
    onChanged(share) {
      if (changed.size === 0) void Promise.resolve().then(distribute)
      changed.add(share)
    },
    distribute,
  }
}
