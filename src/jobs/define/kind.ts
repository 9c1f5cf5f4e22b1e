import type { MustBeJson } from '../../core/json.ts'
import { checkName } from '../../core/names.ts'
import type { RecordedError } from '../../core/recorded-error.ts'
import type {
  MustStoreJson,
  Schema,
  SchemaIn,
  SchemaOut,
  SchemaStored,
  Undecided,
} from '../../core/schema.ts'
import type { DeadReason, Progress } from '../job.ts'
import type { Dedup } from './dedup-options.ts'
import { definition, definitionFrom } from './definition.ts'
import type { Defined, Definition } from './definition.ts'
import type { HookInput } from './hooks.ts'
import type { Merge } from './merge-rule.ts'
import type { StampedOptions } from './stamped-options.ts'
import type { DeclaredSignals, Signals } from './signals.ts'
import type { AttemptOptions } from './step-options.ts'
import type { QueueLimits } from './limits.ts'

/** The types of a kind. TypeScript infers them from the options of `defineJob`. */
export interface KindTypes {
  name: string
  input: unknown
  parsed: unknown
  carry: unknown
  result: unknown
  signals?: unknown
  stored?: unknown
}

/**
 * A kind of job: its name, and the types of its input and result. `defineJob` creates it;
 * `enqueue`, `worker.handle` and `mill.jobs` take it.
 */
export interface JobKind<T extends KindTypes = KindTypes> {
  readonly name: T['name']
  // Never set at run time. A single covariant property, so that every kind can be assigned to `JobKind`.
  readonly '~types'?: T | undefined
  /**
   * Whether a job is of this kind. If so, TypeScript knows the types of its input and result.
   *
   * @example
   * const job = await mill.jobs.get(id)
   * if (job !== null && welcome.is(job)) return job.input.userId
   */
  is(job: JobRecord): job is JobRecord<JobKind<T>>
}

type TypesOf<K extends JobKind> = NonNullable<K['~types']>

export type NameOf<K extends JobKind> = K['name']

/** What `enqueue` takes. */
export type InputOf<K extends JobKind> = TypesOf<K>['input']

/** What the handler gets: the input as the schema returned it. */
export type ParsedOf<K extends JobKind> = TypesOf<K>['parsed']

/** What a run can leave for the next one. */
export type CarryOf<K extends JobKind> = TypesOf<K>['carry']

/** What the handler returns. */
export type ResultOf<K extends JobKind> = TypesOf<K>['result']

/** The input in a record: as it was passed, or with `jsonOf` its JSON. */
export type StoredInputOf<K extends JobKind> = TypesOf<K>['stored'] extends
  | { input: Undecided }
  | undefined
  ? NonNullable<TypesOf<K>['stored']>['input']
  : InputOf<K>

/** The result in a record: as it was returned, or with `jsonOf` its JSON. */
export type StoredResultOf<K extends JobKind> = TypesOf<K>['stored'] extends
  | { result: Undecided }
  | undefined
  ? NonNullable<TypesOf<K>['stored']>['result']
  : ResultOf<K>

// Records are in this file because a kind and its records need each other's types.

/** The fields that a job record has in every state. */
export interface JobFacts<K extends JobKind = JobKind> {
  readonly id: string
  readonly kind: NameOf<K>
  readonly queue: string
  /** Absent if the job has no group. */
  readonly group?: string
  /** From 0 (first) to 9 (last). */
  readonly priority: number
  readonly dedupKey: string | null
  /** As passed to `enqueue`, or with `jsonOf` its JSON. The handler gets what the schema returns for it. */
  readonly input: StoredInputOf<K>
  /**
   * What earlier runs saved for the next one. Null while it is the kind's default, or if the kind has no carry.
   */
  readonly carry: CarryOf<K> | null
  /** How many runs have started. */
  readonly run: number
  readonly failures: number
  /** At this number of failures the job is dead. */
  readonly failureLimit: number
  /** Its `retry.crashes`. Absent if crashes count as failures. */
  readonly crashLimit?: number
  readonly createdAt: Date
  /** The schedule that enqueued the job, and for which time. */
  readonly schedule: { readonly name: string; readonly boundary: Date } | null
  /** The id of the workflow that called this job. Null if none did, or its record was deleted. */
  readonly parent: string | null
  /** The trace in which the job was enqueued. Null if the client that enqueued it had no `tracing`. */
  readonly traceId: string | null
}

/** A job that waits: for a worker, for its due time, or for its next run. */
export type PendingJob<K extends JobKind = JobKind> = JobFacts<K> & {
  readonly state: 'pending'
  /** `retrying` after a failure, `paused` by its handler. Otherwise `due`, or `scheduled` for later. */
  readonly waiting: 'due' | 'scheduled' | 'retrying' | 'paused'
  /** With `paused`: it is a workflow that sleeps, or waits for a signal or a child. */
  readonly suspended?: true
  /**
   * When it may run. While it waits for another job with its key, or is suspended without a sleep
   * or a timeout: the latest possible `Date`, in the year 275760.
   */
  readonly dueAt: Date
  readonly expiresAt: Date | null
  /** The error of its last failure. Absent if it has no failures, or the last one was a crash. */
  readonly lastError?: RecordedError
}

/** A job that a worker is running. */
export type RunningJob<K extends JobKind = JobKind> = JobFacts<K> & {
  readonly state: 'running'
  readonly worker: string
  readonly startedAt: Date
  /** If the worker has not renewed its lease by then, another one may take the job. */
  readonly leaseEndsAt: Date
  /** The option `lease` of the job, in milliseconds. */
  readonly leaseMs: number
  readonly cancelRequestedAt: Date | null
  /** What the handler last reported with `run.progress`. Null if it reported nothing. */
  readonly progress: Progress | null
  /** As for a pending job. */
  readonly lastError?: RecordedError
}

/** The fields that a job record has once the job has ended. */
export interface Ended {
  readonly finishedAt: Date
  /** When the last run started. Null if the job never ran. */
  readonly startedAt: Date | null
  readonly worker: string | null
  readonly note: string | null
  readonly attachment: unknown
  /** When the record may be deleted. Null: never. */
  readonly keptUntil: Date | null
  /** The id of the job that `whenDead` or `whenCancelled` has enqueued, if any. */
  readonly hook?: string
}

export type CompletedJob<K extends JobKind = JobKind> = JobFacts<K> &
  Ended & { readonly state: 'completed'; readonly result: StoredResultOf<K> }

export type DeadJob<K extends JobKind = JobKind> = JobFacts<K> &
  Ended & {
    readonly state: 'dead'
    readonly reason: DeadReason
    readonly error: RecordedError | null
  }

export type CancelledJob<K extends JobKind = JobKind> = JobFacts<K> &
  Ended & {
    readonly state: 'cancelled'
    readonly by: string | null
    readonly why: string | null
    /** When it would have been due. Absent if it was due already, or was running or suspended. */
    readonly wasDueAt?: Date
  }

export type FinishedJob<K extends JobKind = JobKind> =
  | CompletedJob<K>
  | DeadJob<K>
  | CancelledJob<K>

/**
 * A job as it was when it was read. Check `state` to access the fields that only some states have.
 *
 * @example
 * const job = await mill.jobs.get(charge, id)
 * if (job?.state === 'completed') return job.result
 */
export type JobRecord<K extends JobKind = JobKind> = PendingJob<K> | RunningJob<K> | FinishedJob<K>

type OrFrom<In, T> = T | ((input: In) => T | undefined)
type Derivable<In> = {
  [Key in keyof StampedOptions]?: OrFrom<In, NonNullable<StampedOptions[Key]>> | undefined
}

/**
 * The options of `defineJob`. Those of `StampedOptions` (`queue`, `priority`, `retry` …) can be values, or
 * functions of the parsed input that `enqueue` calls. A function that returns undefined leaves the default.
 *
 * @example
 * defineJob('charge', {
 *   input: typed<{ cents: number }>(),
 *   priority: ({ cents }) => (cents > 100_000 ? 'high' : 'normal'),
 * })
 */
export interface JobOptions<
  S extends Schema,
  Carry,
  R extends Schema,
  Sigs extends Signals = NoSignals,
  Dead extends JobKind = JobKind,
  Cancelled extends JobKind = JobKind,
> extends Derivable<SchemaOut<S>> {
  /**
   * The type of the input: a Standard Schema (zod, valibot, arktype), which also validates each input,
   * or `typed<T>()` or `jsonOf<T>()`, which do not. Without it the kind takes no input.
   */
  input?: (S & MustStoreJson<S, 'input'>) | undefined
  /**
   * The type of what the handler returns. Without it no result is stored. The schema does not validate results: by then
   * the handler has done its work, and an error could not undo it.
   */
  result?: (R & MustStoreJson<R, 'result'>) | undefined
  /**
   * What `run.carry` is in the first run: a value, or a function of the input. Later runs get what
   * the last one left. Each run gets a copy.
   */
  carry?: ((Carry | ((input: SchemaOut<S>) => Carry)) & MustBeJson<Carry, 'carry'>) | undefined
  /** When two jobs are duplicates, so that only one of them runs. Default: never. */
  dedup?: Dedup<SchemaOut<S>> | undefined
  /**
   * What `enqueue` does if a job with the same key is already waiting. Default `'replace'`: it gets
   * the new input.
   */
  merge?: Merge<SchemaStored<S>, NoInfer<Carry>, SchemaIn<S>> | undefined
  /** The signals that can be sent to a job until it ends: for each name the type of its data. See `run.waitFor`. */
  signals?: DeclaredSignals<Sigs> | undefined
  /**
   * Limits of the kind's `queue`, for all workers together. They apply to every job in that queue, also to those of
   * other kinds and those that already wait. A worker stores them when it starts. `queues.limit` overrides them.
   *
   * @example
   * limits: { concurrency: 50, rate: { limit: 600, per: '1m' }, perGroup: { concurrency: 2 } }
   */
  limits?: QueueLimits | undefined
  /** The defaults for `run.step` and for `run.transaction` with a name. */
  steps?: AttemptOptions | undefined
  /**
   * A kind to enqueue in the commit that makes a job dead, whatever the cause. Its input is a `HookInput`. It is stored
   * with each job at its enqueue.
   */
  whenDead?: (Dead & MustAccept<Dead, SchemaStored<S>, DeadReason>) | undefined
  /** The same for a job that is cancelled, also by the end of its parent. */
  whenCancelled?: (Cancelled & MustAccept<Cancelled, SchemaStored<S>, 'cancelled'>) | undefined
}

type MustAccept<Hook extends JobKind, Input, Reason> =
  HookInput<Input extends undefined ? null : Input, Reason> extends StoredInputOf<Hook>
    ? unknown
    : 'the input of this hook must accept a HookInput with the input of the job'

type Nothing = Schema<undefined, undefined>
type Undeclared = Schema
// oxlint-disable-next-line typescript/no-generated-empty-object-type -- its keys are the names, and there are none
type NoSignals = Record<never, never>

/**
 * Defines a kind of job. It has no connection and no handler, so the code that enqueues and the
 * code that handles it can both import it. All options have defaults: see `StampedOptions`.
 *
 * Throws `InvalidNameError` if the name is blank, longer than 200 bytes or starts with `millrace.`,
 * and `InvalidOptionError` if an option does not exist or is out of range.
 *
 * @example
 * export const welcome = defineJob('welcome-email', {
 *   input: z.object({ userId: z.string() }),
 *   queue: 'mail',
 *   retry: { failures: 5 },
 *   timeout: '2m',
 * })
 */
export function defineJob<
  const Name extends string,
  S extends Schema = Nothing,
  Carry = undefined,
  R extends Schema = Undeclared,
  Sigs extends Signals = NoSignals,
  Dead extends JobKind = JobKind,
  Cancelled extends JobKind = JobKind,
>(
  name: Name,
  options?: JobOptions<S, Carry, R, Sigs, Dead, Cancelled>,
): JobKind<{
  name: Name
  input: SchemaIn<S>
  parsed: SchemaOut<S>
  carry: Carry
  result: SchemaIn<R>
  signals?: Sigs
  stored?: { input: SchemaStored<S>; result: SchemaStored<R> }
}> {
  checkName('kind', name)
  return kindFrom(definitionFrom(name, options ?? {}))
}

export function kindFrom<Types extends KindTypes = KindTypes>(defined: Definition): JobKind<Types> {
  const { name } = defined
  const kind: JobKind<Types> & Defined = {
    name,
    is: (job: JobRecord): job is JobRecord<JobKind<Types>> => job.kind === name,
    [definition]: defined,
  }
  // The definition is internal: a kind that is logged shows its name only.
  Object.defineProperty(kind, definition, { enumerable: false })
  return Object.freeze(kind)
}
