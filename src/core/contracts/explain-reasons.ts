import type { Count } from '../counts.ts'
import type { CountedRate } from './rates.ts'
import type { WithoutTemporal } from '../time/temporal.ts'

/**
 * One reason why a pending job is not running, based on the conditions that workers use to claim
 * jobs. Workers report once a minute, so a killed worker is still counted for up to two minutes. A
 * program that calls `mill.claim` is counted only while it holds a job.
 */
export type ExplainReason =
  | {
      readonly code: 'not-due'
      readonly dueAt: Date
      readonly because: 'scheduled' | 'retrying' | 'paused'
      /**
       * With `retrying`: the error of its last run, at most 500 characters. With `limit.isOutage`: the
       * provider's error, if a job of the same kind got it.
       */
      readonly error?: string
      /** With `paused`: what a workflow waits for. */
      readonly suspended?: SuspendedReason
      /**
       * With `paused`: set if the job is waiting for a rate limit or a hold. `dueAt` is then the
       * earliest next start in its queue or group.
       */
      readonly limit?: ReachedLimit
    }
  | {
      readonly code: 'queue-paused'
      readonly queue: string
      /** Set if only this group of the queue is paused. */
      readonly group?: string
      readonly since: Date
    }
  | {
      /**
       * No worker claims this kind from this queue. `lastSeenAt` is when such a worker last
       * reported, if that was within a day.
       */
      readonly code: 'no-worker'
      readonly queue: string
      readonly kind: string
      readonly lastSeenAt: Date | null
      /** The queue of the kind, if it is another one and the job's call chose none. `jobs.applyOptions` moves jobs there. */
      readonly declaredQueue?: string
    }
  | {
      /**
       * The workers are at their limit for this kind. The numbers are summed over those workers.
       */
      readonly code: 'kind-at-cap'
      readonly kind: string
      readonly running: number
      readonly cap: number
    }
  | {
      readonly code: 'queue-at-cap' | 'worker-full'
      readonly running: number
      readonly cap: number
      /** With `queue-at-cap`: set if the limit applies across all workers, not to each worker. */
      readonly limit?: ReachedLimit
    }
  | {
      /**
       * Other due jobs of its queue or group come first, by priority or time, and will fill all
       * free slots.
       */
      readonly code: 'behind'
      readonly ahead: Count
    }
  | {
      /** It waits until another job of its key has ended: a job with its dedup key, or an earlier message of an outbox. */
      readonly code: 'key-held'
      readonly dedupKey: string
      readonly by: string
    }
  | {
      /** An earlier message of its key is dead and halts the key (`onDead: 'halt'`). */
      readonly code: 'key-halted'
      readonly dedupKey: string
      readonly by: string
    }
  | {
      /** Its last run was refused, so it waits until someone continues it. */
      readonly code: 'refused'
      /** The code of the mistake. */
      readonly mistake: string
      /** The message of the error, which names the cure. */
      readonly error: string
      /** False if the job, or the step that was refused, may run only once. Check what it has done before you continue it. */
      readonly isRepeatable: boolean
      /** The command that continues the refused jobs of its kind. */
      readonly command: string
    }
  | { readonly code: 'expired'; readonly expiresAt: Date }

/** What a suspended workflow is waiting for: the end of a sleep, a signal or a child. */
export interface SuspendedReason {
  /** The latest 20 steps that are open, in order. The loser of a `Promise.race` is among them. */
  readonly steps: readonly {
    readonly name: string
    readonly type: 'step' | 'sleep' | 'signal' | 'call' | 'call-many'
    /** The end of a sleep or a timeout, or the time of the next attempt of a step. */
    readonly until: Date | null
    /** Only for `run.receive`: the names of its signals. */
    readonly signals?: readonly string[]
  }[]
  /** How many steps are open. */
  readonly open: number
  /**
   * The latest time at which it continues. Null if only a signal or the end of a child can wake it.
   */
  readonly dueAt: Date | null
}

/** A limit or hold that applies across all workers and keeps a job from starting. */
export interface ReachedLimit {
  /** The type of limit. `hold` means that a run threw `RateLimited`. */
  readonly type: 'concurrency' | 'rate' | 'hold'
  /** In `jobs.explain`: the hold was set because a provider is down. */
  readonly isOutage?: true
  /** The group that the limit applies to. Absent if it applies to the whole queue. */
  readonly group?: string
  /** In `jobs.explain`: the one of `rates` with the longest wait. Its `per` is in milliseconds. */
  readonly rate?: WithoutTemporal<CountedRate>
  /** In `jobs.explain`, if the concurrency counts jobs: the IDs of up to ten jobs that hold its slots. */
  readonly heldBy?: readonly string[]
}
