/**
 * One event, logged by whoever observed it: a process logs its own actions, the harness logs the
 * faults, and the tables provide the final state. The checker compares them with each other.
 */
export type Fact = { readonly at: number; readonly process: string } & FactData

/**
 * The content of a fact. `at` is the machine's wall time in milliseconds, the same clock for all
 * processes.
 */
export type FactData = JobFact | RunFact | ScheduleFact | StreamFact | LockFact | FaultInjected

export type JobFact = Enqueued | RolledBack | InDoubt | Stored | EndedWaiting | Recorded

/** The enqueue was acknowledged: its job must exist. */
export interface Enqueued {
  readonly what: 'enqueued'
  readonly job: string
  /** The number that the application gave to its enqueue. */
  readonly enqueue: number
  /** It must not start before `dueAt` or after `expiresAt`. Null: it never expires. */
  readonly dueAt: number
  readonly expiresAt: number | null
}

/** The transaction of the enqueue was rolled back: there must be no job of it. */
export interface RolledBack {
  readonly what: 'rolled-back'
  readonly enqueue: number
}

/**
 * The enqueue failed, so its job may or may not exist. With `hasOrderRow` it exists exactly if its
 * order does.
 */
export interface InDoubt {
  readonly what: 'in-doubt'
  readonly enqueue: number
  readonly hasOrderRow: boolean
}

/** In the end the job was found in these tables. */
export interface Stored {
  readonly what: 'stored'
  readonly job: string
  /** The number of its enqueue; null if its input has none. */
  readonly enqueue: number | null
  readonly places: readonly string[]
}

/** The job ended while it waited, cancelled or expired: none of its runs ended it. */
export interface EndedWaiting {
  readonly what: 'ended-waiting'
  readonly job: string
}

/** What was recorded of one run, in the journal or as the job's end. */
export interface Recorded {
  readonly what: 'recorded'
  readonly job: string
  readonly run: number
  readonly outcome: string
  readonly worker: string
  readonly startedAt: number
  readonly recordedAt: number
  /** When the next run may begin; null at the end. */
  readonly dueAt: number | null
}

export type RunFact = Joined | Started | Aborted | Returned | Settled | Effect

/** A worker started, with these caps. */
export interface Joined {
  readonly what: 'joined'
  readonly worker: string
  readonly concurrency: number
  readonly queues: Readonly<Record<string, number>>
  readonly kinds: Readonly<Record<string, number>>
}

/** The handler was called. */
export interface Started {
  readonly what: 'started'
  readonly job: string
  readonly run: number
  readonly worker: string
  readonly kind: string
  readonly queue: string
  /** It writes its effect in `run.transaction`. */
  readonly isTransactional: boolean
}

/** Its signal aborted. */
export interface Aborted {
  readonly what: 'aborted'
  readonly job: string
  readonly run: number
}

/** The handler returned or threw. */
export interface Returned {
  readonly what: 'returned'
  readonly job: string
  readonly run: number
}

/** The worker got the response that its settlement applied, or that it missed. */
export interface Settled {
  readonly what: 'settled'
  readonly job: string
  readonly run: number
  readonly worker: string
  readonly outcome: string
  readonly applied: boolean
}

/** A row that the run wrote in `run.transaction` was found. */
export interface Effect {
  readonly what: 'effect'
  readonly job: string
  readonly run: number
  readonly worker: string
}

export type ScheduleFact = Due | Fired

/** The schedule has a boundary then. */
export interface Due {
  readonly what: 'due'
  readonly schedule: string
  readonly boundary: number
}

/** A job, or a merged one, of that boundary was found. */
export interface Fired {
  readonly what: 'fired'
  readonly schedule: string
  readonly boundary: number
}

export type StreamFact = Published | Sequenced | Follows | Saw

/** The publisher's transaction was committed. */
export interface Published {
  readonly what: 'published'
  readonly stream: string
  readonly event: string
}

/** The event was found at its offset. */
export interface Sequenced {
  readonly what: 'sequenced'
  readonly stream: string
  readonly event: string
  readonly offset: number
}

/** A consumer that must have seen all of the stream in the end; with `isOnce` nothing twice. */
export interface Follows {
  readonly what: 'follows'
  readonly consumer: string
  readonly stream: string
  readonly isOnce: boolean
}

export interface Saw {
  readonly what: 'saw'
  readonly consumer: string
  readonly stream: string
  readonly event: string
  readonly offset: number
}

export type LockFact = Took | Extended | LetGo | Lost

/** The lock was acquired for `from` – `until`, by the database's clock. */
export interface Took {
  readonly what: 'took'
  readonly lock: string
  readonly token: number
  readonly from: number
  readonly until: number
}

/** A renewal succeeded. */
export interface Extended {
  readonly what: 'extended'
  readonly lock: string
  readonly token: number
  readonly until: number
}

/** The holder gives up the lock; logged before it sends the release. */
export interface LetGo {
  readonly what: 'let-go'
  readonly lock: string
  readonly token: number
}

/** The holder was notified that it has lost the lock. */
export interface Lost {
  readonly what: 'lost'
  readonly lock: string
  readonly token: number
}

/** A fault of one process, or of all if `target` is null. With `to: null` it is permanent. */
export interface FaultInjected {
  readonly what: 'fault'
  readonly how: string
  readonly target: string | null
  readonly from: number
  readonly to: number | null
}
