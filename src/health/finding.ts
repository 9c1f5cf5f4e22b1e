/** Something that needs attention, and its cure. */
export interface Finding {
  readonly code: FindingCode
  /**
   * The exact rule of `attention()`, such as `jobs-died`; several rules share a code. Later releases may add rules.
   * Absent for the checks of the server.
   */
  readonly rule?: string
  /** `error`: jobs do not run, or fail. `warning`: it can wait until tomorrow. */
  readonly level: 'error' | 'warning'
  /**
   * The queue, kind, schedule, outbox, stream or table. Null: the whole database. The message does not
   * repeat it, so print both.
   */
  readonly subject: string | null
  /** Only if it is about one group of the queue. `message` and `cure` then contain that name. */
  readonly group?: string
  /** The kind of the jobs, or of most of them, if the subject is a queue or a schedule. */
  readonly kind?: string
  /** The id of a job that shows the problem. If jobs wait for a slot: a running one that seems to hang. */
  readonly job?: string
  /** The id of a worker that has the problem. */
  readonly worker?: string
  /** Only if it follows from another finding, which says that no worker is alive. The dashboard and the CLI's text leave it out. */
  readonly isEffect?: true
  /** What is wrong, in sentences with numbers. Contains no inputs and no dedup keys. */
  readonly message: string
  /** The command, call or statement that helps. */
  readonly cure: string
  /** When the problem started, if that is known. */
  readonly since: Date | null
}

export type FindingCode = AttentionCode | DoctorCode

/** What `mill.health.diagnose()` finds in addition to the attention codes. */
export type DoctorCode =
  | 'unreachable'
  | 'not-migrated'
  | 'schema-differs'
  | 'rights-missing'
  | 'server-version'
  | 'read-only'
  | 'not-durable'
  | 'early-checkpoints'
  | 'few-connections'
  | 'clock-offset'
  | 'clock-jumped'
  | 'transaction-pooler'
  | 'no-notifications'
  | 'notifications-pile-up'
  | 'old-snapshot'
  | 'slot-keeps-log'
  | 'autovacuum-off'
  | 'dead-rows'
  | 'expired-leases'
  | 'queue-unserved'
  | 'kind-unknown'
  | 'older-workers'
  | 'many-groups'

/** What `mill.health.diagnose()` found. */
export interface Diagnosis {
  readonly at: Date
  /** Errors first. Empty: nothing is wrong. */
  readonly findings: readonly Finding[]
  /** The checks that passed, one sentence each. */
  readonly passed: readonly string[]
  /** What could not be checked, and why: for example because the role may not see other sessions. */
  readonly skipped: readonly string[]
}

/** What `mill.health.attention()` checks for, in the order of its results. `rule` is more exact. */
export type AttentionCode =
  | 'no-worker'
  | 'waits-too-long'
  | 'runs-fail'
  | 'schedule-late'
  | 'keys-halted'
  | 'workers-full'
  | 'pause-forgotten'
  | 'consumer-stopped'
  | 'runs-lost'
