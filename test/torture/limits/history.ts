import type { Rate } from 'millrace'

// What happened in the scenario `limits`. Times are milliseconds of the machine's clock, which the server shares.

/** A queue, or one of its groups. */
export interface Scope {
  readonly queue: string
  readonly group: string | null
}

export interface Span {
  readonly from: number
  readonly to: number
}

/** From the triggers on `leases`. The group and the cost are those of the job's input. */
export interface Lease extends Scope {
  readonly job: string
  readonly run: number
  readonly worker: string
  readonly cost: number
  readonly dueAt: number
  /** When the statement of the claim began. It read the limits between then and `from`. */
  readonly sentAt: number
  /** The time of the claim by the worker's clock. Rates count this time. */
  readonly startedAt: number
  /** When the row was inserted. */
  readonly from: number
  /** When the row was deleted, which is before any claim can see that. */
  readonly to: number
  /** It expired, or was given up at a shutdown. Its handler may have outlived it. */
  readonly isLost: boolean
  /** As in the view `timeline`. Null: the job was returned unstarted. */
  readonly outcome: string | null
}

/** From the log of a worker process: the work of a handler, or of one step. */
export interface Execution {
  readonly job: string
  readonly run: number
  readonly worker: string
  readonly from: number
  /** Null: its process was killed. */
  readonly to: number | null
  readonly hasSucceeded: boolean
  /** What it passed to `RateLimited`. */
  readonly hold?: Scope & { readonly until: number }
}

/** A limit took effect at some instant of the span. Null: no limit. */
export interface Setting<Value> extends Scope, Span {
  readonly value: Value | null
}

export interface RateValue extends Rate {
  per: number
}

/** From the return of `queues.pause` to the call of `queues.resume`, which returned at `resumedAt`. */
export interface Pause extends Scope, Span {
  readonly resumedAt: number
}

export interface JobEnd {
  readonly job: string
  /** Null: the job has no record. */
  readonly state: string | null
  readonly completions: number
}

export interface History {
  /** Sorted by `from`, as are the settings. */
  readonly leases: readonly Lease[]
  readonly executions: readonly Execution[]
  readonly concurrencies: readonly Setting<number>[]
  readonly rates: readonly Setting<RateValue>[]
  readonly pauses: readonly Pause[]
  readonly freezes: readonly (Span & { readonly worker: string })[]
  /** Each job whose enqueue was acknowledged, and each child. */
  readonly jobs: readonly JobEnd[]
  /** How long a worker may take to learn of a pause. */
  readonly noticeMs: number
}

/** The result of one rule. */
export interface Verdict {
  readonly violations: readonly string[]
  /** How close the history came to violating it. */
  readonly closeness: string
}

export function isWithin(inner: Scope, { queue, group }: Scope): boolean {
  return inner.queue === queue && (group === null || inner.group === group)
}

export function scopeName({ queue, group }: Scope): string {
  return group === null ? `queue ${queue}` : `group ${group} of ${queue}`
}

export function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>()
  for (const item of items) {
    const list = groups.get(keyOf(item))
    if (list === undefined) groups.set(keyOf(item), [item])
    else list.push(item)
  }
  return groups
}

export const timeText = (ms: number): string => new Date(ms).toISOString().slice(11, 23)

/** Returns a function that finds the lease under which an execution began. */
export function createLeaseFinder({
  leases,
}: History): (execution: Execution) => Lease | undefined {
  const byJob = groupBy(leases, ({ job }) => job)
  // The number of a run is used again after the job was returned unstarted. Logs have whole milliseconds.
  return ({ job, run, worker, from }) =>
    byJob
      .get(job)
      ?.findLast((each) => each.run === run && each.worker === worker && each.from <= from + 1)
}
