import type { AttentionCode } from '../core/finding-rules.ts'

/** A problem that a health check found, and how to fix it. */
export interface Finding {
  readonly code: FindingCode
  /**
   * The rule of `attention()` that produced it, such as `jobs-died`; multiple rules share a code.
   * Later releases may add rules. Absent for the checks of the server.
   */
  readonly rule?: string
  /** `error` means that jobs do not run, or fail. `warning` means that it is not urgent. */
  readonly level: 'error' | 'warning'
  /**
   * The queue, kind, schedule, outbox, stream, lock or table. Null for the whole database. The message
   * does not repeat it, so print both.
   */
  readonly subject: string | null
  /** Set if it is about one group of the queue. `message` and `cure` then contain that name. */
  readonly group?: string
  /** The kind of the jobs, or of most of them, if the subject is a queue or a schedule. */
  readonly kind?: string
  /**
   * The id of a job that shows the problem. If jobs are waiting for a slot, this is a running job
   * that seems to hang.
   */
  readonly job?: string
  /** The name of the consumer, if the subject is a stream. */
  readonly consumer?: string
  /** The id of a worker that has the problem. */
  readonly worker?: string
  /**
   * Set if it is a consequence of another finding, that no worker is alive or that many schedules
   * of its kind are late. The dashboard and the CLI's text output omit it.
   */
  readonly isEffect?: true
  /** A description of the problem, with figures. It contains no inputs and no dedup keys. */
  readonly message: string
  /** For `provider-down`: the provider's error, at most 500 characters. Unlike `message`, it may contain any data. */
  readonly error?: string
  /**
   * What keeps the slots that these jobs wait for, or blocks these runs. The dashboard and the CLI's
   * text output show it first, once for all findings that have it.
   */
  readonly cause?: {
    /** The kind whose runs have the slots. */
    readonly kind: string
    /** Starts with the kind. Says how long its runs take, and names a session that blocks them. */
    readonly message: string
    /** The `application_name` of that session. `message` then contains it. */
    readonly application?: string
  }
  /** The command, call or statement that fixes the problem. */
  readonly cure: string
  /** When the problem started, if that is known. */
  readonly since: Date | null
}

/** Identifies the type of a `Finding`. */
export type FindingCode = AttentionCode | DoctorCode

/** The finding codes that only `diagnose` reports, in addition to those of `AttentionCode`. */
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

/** An optional change that may make this installation faster. Nothing is wrong without it. */
export interface Suggestion {
  /** Identifies the type of suggestion. Later releases may add codes. */
  readonly code: string
  /** What the change gains, and what it costs. */
  readonly message: string
  /** The command, call or statement that makes the change. */
  readonly cure: string
}

/** The result of `diagnose`: the findings, and the checks that passed or were skipped. */
export interface Diagnosis {
  readonly at: Date
  /** The findings, errors first. Empty if nothing is wrong. */
  readonly findings: readonly Finding[]
  /** Optional changes that may improve performance. Absent if there are none. */
  readonly suggestions?: readonly Suggestion[]
  /** The checks that passed, one sentence each. */
  readonly passed: readonly string[]
  /** What could not be checked, and why: for example because the role may not see other sessions. */
  readonly skipped: readonly string[]
}
