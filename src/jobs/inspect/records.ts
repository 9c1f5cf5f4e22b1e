import { dateFrom } from '../../core/time/instant-text.ts'
import { decodeJson } from '../../core/json.ts'
import type { RecordedError } from '../../core/recorded-error.ts'
import type {
  CarryOf,
  DeadJob,
  JobKind,
  Ended,
  JobFacts,
  JobRecord,
  PendingJob,
  StoredInputOf,
  StoredResultOf,
} from '../define/kind.ts'
import { decodePolicy } from '../define/policy.ts'
import { traceIdOf } from '../define/trace-context.ts'
import type { FullJobRow, JobRow } from './inspect-statements.ts'
import type { DeadReason, Progress, Entry, JournalEntry, RunEntry } from '../job.ts'
import type { JobSummary } from './list/list-options.ts'
import type { JournalRow } from '../../journal/statements.ts'
import { queueFields } from '../../core/stored-queue.ts'
import { JsonText } from '../../core/json-text.ts'
import { guardResult } from '../../core/unstored-result.ts'

/** Turns rows into records. The documents get the types that the kind declares, without a check. */
export function recordOf<K extends JobKind>(row: JobRow): JobRecord<K> {
  const facts = factsOf<K>(row)
  switch (row.state) {
    case 'pending':
      return {
        ...facts,
        state: 'pending',
        waiting: waitingOf(row),
        ...(row.reason === 'suspend' && row.is_due !== true ? { suspended: true } : {}),
        dueAt: dateOf(row.due_at),
        expiresAt: dateOrNull(row.expires_at),
        ...lastErrorOf(row),
      }
    case 'running':
      return {
        ...facts,
        state: 'running',
        worker: row.worker ?? '',
        startedAt: dateOf(row.started_at),
        leaseEndsAt: dateOf(row.lease_ends_at),
        leaseMs: decodePolicy(row.options).leaseMs,
        cancelRequestedAt: dateOrNull(row.cancel_requested_at),
        progress: progressOf(row),
        ...lastErrorOf(row),
      }
    case 'completed': {
      const result = documentOf<StoredResultOf<K>>(row.result)
      const end = { ...endOf(row), ...errorAfterTransactionOf(row) }
      return guarded({ ...facts, ...end, state: 'completed', result }, row)
    }
    case 'dead':
      return {
        ...facts,
        ...endOf(row),
        state: 'dead',
        reason: reasonOf(row.reason),
        error: errorOf(row.error),
        ...acknowledgementOf(row),
      }
    case 'cancelled':
      return {
        ...facts,
        ...endOf(row),
        state: 'cancelled',
        by: row.decided_by,
        why: row.why,
        ...wasDue(row.was_due_at),
        ...(row.superseded_by !== null && { supersededBy: row.superseded_by }),
      }
  }
}

function guarded<const Job extends object>(record: Job, { result, id }: JobRow): Job {
  return guardResult(record, result, `job ${id}`)
}

const BODIES = new Set(['input', 'carry', 'attachment', 'result'])

/** A record without payload, result and other documents. */
export function summaryOf<K extends JobKind>(row: JobRow): JobSummary<K> {
  const fields = Object.entries(recordOf<K>(row)).filter(([name]) => !BODIES.has(name))
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the only cast of rows: the remaining fields are those of the type
  return Object.fromEntries(fields) as unknown as JobSummary<K>
}

/** The error of a run, as it was recorded. */
export function errorOf(text: string | null): RecordedError | null {
  return text === null ? null : documentOf<RecordedError>(text)
}

/** A stored document; undefined if there is none. */
export function documentOf<T>(text: string | null): T {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the only cast of documents
  return (text === null ? undefined : decodeJson(text)) as T
}

/** Why a job is dead. A reason that only a later release knows reads as a failure. */
export function reasonOf(reason: string | null): DeadReason {
  switch (reason) {
    case 'gave-up':
    case 'expired':
    case 'undecodable':
      return reason
    default:
      return 'failed'
  }
}

export function dateOrNull(milliseconds: number | null): Date | null {
  return milliseconds === null ? null : dateFrom(milliseconds)
}

export function dateOf(milliseconds: number | null): Date {
  return dateFrom(milliseconds ?? 0)
}

function factsOf<K extends JobKind>(row: JobRow): JobFacts<K> {
  const { failures: failureLimit, crashes: crashLimit } = decodePolicy(row.options)
  const progress = progressOf(row)
  return {
    ...(progress !== null && { progress }),
    id: row.id,
    kind: row.kind,
    ...queueFields(row.queue),
    priority: row.priority,
    dedupKey: row.dedup_key,
    input: documentOf<StoredInputOf<K>>(row.payload),
    carry: row.carry === null ? null : documentOf<CarryOf<K>>(row.carry),
    run: row.run,
    failures: row.failures,
    failureLimit,
    ...(crashLimit !== null && { crashLimit }),
    createdAt: dateOf(row.created_at),
    schedule: row.schedule === null ? null : { name: row.schedule, boundary: dateOf(row.boundary) },
    parent: row.parent,
    traceId: traceIdOf(row.options),
  }
}

interface StoredProgress {
  readonly done: number | null
  readonly total: number | null
  readonly message: string | null
}

/** That of the current run, or else the last one of an earlier run. */
function progressOf(row: JobRow & Partial<FullJobRow>): Progress | null {
  const { done, total, message }: StoredProgress =
    row.progress_done === null && typeof row.last_progress === 'string'
      ? documentOf<StoredProgress>(row.last_progress)
      : { done: row.progress_done, total: row.progress_total, message: row.progress_message }
  return done === null ? null : { done, total, ...(message !== null && { message }) }
}

function errorAfterTransactionOf(row: JobRow | JournalRow): {
  readonly errorAfterTransaction?: RecordedError
} {
  const errorAfterTransaction = errorOf(row.error)
  return errorAfterTransaction === null ? {} : { errorAfterTransaction }
}

function lastErrorOf(row: JobRow): { readonly lastError?: RecordedError } {
  const lastError = errorOf(row.error)
  return lastError === null ? {} : { lastError }
}

function acknowledgementOf(row: JobRow): Pick<DeadJob, 'acknowledged'> {
  const { acknowledged_at: at, acknowledged_by: by, acknowledged_why: why } = row
  return at === null ? {} : { acknowledged: { at: dateFrom(at), by, why } }
}

function wasDue(milliseconds: number | null): { readonly wasDueAt?: Date } {
  // A refused job had no due time.
  return milliseconds === null || milliseconds === Infinity
    ? {}
    : { wasDueAt: dateFrom(milliseconds) }
}

function endOf(row: JobRow): Ended {
  return {
    finishedAt: dateOf(row.finished_at),
    startedAt: dateOrNull(row.started_at),
    worker: row.worker,
    note: row.note,
    attachment: row.attachment === null ? null : decodeJson(row.attachment),
    keptUntil: dateOrNull(row.prune_at),
    ...(row.hook_id !== null && { hook: row.hook_id }),
  }
}

function waitingOf(row: JobRow): PendingJob['waiting'] {
  switch (row.reason) {
    case 'pause':
      return 'paused'
    case 'suspend':
      return row.is_due ? 'due' : 'paused'
    case 'retry':
    case 'recover':
      return 'retrying'
    default:
      return row.is_due ? 'due' : 'scheduled'
  }
}

/** Turns a row of the timeline into a journal entry; null for the marker `error-after-transaction`, and for an outcome that only a later release knows. */
export function entryOf(row: JournalRow): JournalEntry | null {
  switch (row.outcome) {
    case 'completed':
      return { ...runEntry(row), outcome: 'completed', ...errorAfterTransactionOf(row) }
    case 'released': {
      const error = errorOf(row.error)
      return {
        ...runEntry(row),
        outcome: row.outcome,
        ...(error !== null && { interruption: error }),
      }
    }
    case 'paused':
      return { ...runEntry(row), outcome: 'paused', dueAt: dateOf(row.due_at) }
    case 'retried':
      return {
        ...runEntry(row),
        outcome: 'retried',
        error: errorOf(row.error) ?? UNKNOWN_ERROR,
        failures: row.failures,
        dueAt: dateOf(row.due_at),
      }
    case 'stale-recovered':
      return {
        ...runEntry(row),
        outcome: 'stale-recovered',
        recoveredBy: row.recovered_by ?? '',
        failures: row.failures,
        dueAt: dateOrNull(row.due_at),
      }
    default:
      return decisionOf(row)
  }
}

function decisionOf(row: JournalRow): JournalEntry | null {
  const { run, decided_by: by, why } = row
  switch (row.outcome) {
    case 'dead':
      return {
        ...entry(row),
        outcome: 'dead',
        run,
        reason: reasonOf(row.reason),
        error: errorOf(row.error),
        ...lastRun(row),
      }
    case 'cancelled':
      return {
        ...entry(row),
        outcome: 'cancelled',
        run,
        by,
        why,
        ...wasDue(row.due_at),
        ...lastRun(row),
      }
    case 'merged':
      return {
        ...entry(row),
        outcome: 'merged',
        decision: mergeOf(row),
        asked: row.asked_id ?? '',
      }
    case 'redriven':
    case 'rescheduled':
      return { ...entry(row), outcome: row.outcome, by, why, dueAt: dateOf(row.due_at) }
    default:
      return null
  }
}

function entry(row: JournalRow): Entry {
  return {
    jobId: row.job_id,
    at: dateOf(row.at),
    note: row.note,
    attachment: row.attachment === null ? null : decodeJson(row.attachment),
  }
}

function runEntry(row: JournalRow): RunEntry {
  return {
    ...entry(row),
    run: row.run,
    worker: row.worker ?? '',
    startedAt: dateOf(row.started_at ?? row.at),
    durationMs: Math.max(0, row.at - (row.started_at ?? row.at)),
  }
}

function lastRun(row: JournalRow): Pick<Extract<JournalEntry, { outcome: 'dead' }>, 'lastRun'> {
  if (row.started_at === null) return {}
  const { worker, startedAt, durationMs } = runEntry(row)
  return { lastRun: { worker, startedAt, durationMs } }
}

function mergeOf(row: JournalRow): 'keep' | 'replace' | 'merge' {
  return row.decision === 'keep' || row.decision === 'replace' ? row.decision : 'merge'
}

const UNKNOWN_ERROR: RecordedError = {
  name: 'Error',
  message: 'nothing was recorded',
  code: null,
  stack: null,
  truncated: false,
}

/**
 * A job record whose documents are the exact stored JSON text, as returned by
 * `jobs.get(id, { text: true })`. A missing document is `null`.
 */
export type JobTexts = TextsOf<JobRecord>

type TextsOf<Job> = Job extends unknown
  ? {
      readonly [Member in keyof Job]: Member extends 'input'
        ? JsonText
        : Member extends 'carry' | 'attachment' | 'result'
          ? JsonText | null
          : Job[Member]
    }
  : never

/**
 * Records for a client that was opened with `documents: 'text'`. The documents of the application are not
 * parsed: they are returned as their exact text. Errors and other documents of Millrace are parsed as usual.
 */
export function textRecordOf<K extends JobKind>(row: JobRow): JobRecord<K> {
  const bare = { ...row, payload: null, carry: null, attachment: null, result: null }
  const record = recordOf<K>(bare)
  const facts = {
    input: textOf<StoredInputOf<K>>(row.payload),
    carry: row.carry === null ? null : textOf<CarryOf<K>>(row.carry),
  }
  if (record.state === 'pending' || record.state === 'running') return { ...record, ...facts }
  const ended = { ...facts, attachment: attachmentOf(row) }
  return record.state === 'completed'
    ? guarded({ ...record, ...ended, result: textOf<StoredResultOf<K>>(row.result) }, row)
    : { ...record, ...ended }
}

export function jobTextsOf(row: JobRow): JobTexts {
  const record = textRecordOf(row)
  const result =
    row.result === null || 'resultNotStored' in record ? null : new JsonText(row.result)
  const texts = record.state === 'completed' ? { ...record, result } : record
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the types of records describe parsed documents
  return texts as JobTexts
}

/** Like `entryOf`, with documents as text. */
export function textEntryOf(row: JournalRow): JournalEntry | null {
  const entry = entryOf({ ...row, attachment: null })
  return entry === null ? null : { ...entry, attachment: attachmentOf(row) }
}

function attachmentOf({ attachment }: { readonly attachment: string | null }): JsonText | null {
  return attachment === null ? null : new JsonText(attachment)
}

/**
 * The types of a kind describe parsed documents; a caller who requested JSON text knows that. Undefined if there is
 * none.
 */
function textOf<T>(text: string | null): T {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the caller requested JSON text instead
  return (text === null ? undefined : new JsonText(text)) as T
}
