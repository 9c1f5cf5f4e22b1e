import { checkOptions } from '../../../core/options.ts'
import { isRecord } from '../../../core/objects.ts'
import { dateFrom } from '../../../core/time/instant-text.ts'
import { checkName } from '../../../core/names.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import { InvalidOptionError, MillraceError } from '../../../errors.ts'
import { listDecisions, readDecision } from '../../../journal/decisions.ts'
import type {
  DecisionRow,
  DecisionWhat,
  DecisionOptions,
  JobDecisionWhat,
  StoredChange,
} from '../../../journal/decisions.ts'
import { DECLARED_LIMITS } from '../../../core/contracts/stored-markers.ts'
import { limitsFrom } from '../../define/limits.ts'
import { textOption, checkId } from '../list/filter.ts'
import type { Cursor, Listing } from '../list/list-options.ts'
import { listing } from '../list/listing.ts'
import { queueFields } from '../../../core/stored-queue.ts'
import { toPlainArrayLiteral } from '../../../core/array-literal.ts'
import { checkInstant } from '../../../core/time/instant.ts'
import type { TimeInput } from '../../../core/time/instant.ts'
import { ANY_KIND, closeDecision, openJobDecision } from '../../../journal/job-decisions.ts'
import type { OpenParams } from '../../../journal/job-decisions.ts'

/**
 * The audit log of manual changes, available as `mill.decisions`.
 *
 * Changes to jobs appear here only if they are removals or acknowledgements, or were passed to
 * `record`; others are only in each job's journal. Entries are kept for 90 days, and the pause of a
 * queue or schedule is kept as long as it lasts.
 */
export interface Decisions {
  /**
   * Lists changes to queues, schedules, kinds, streams, locks and outboxes, newest first. A change that had no
   * effect, such as a second pause, is not recorded. To list changes to jobs, pass their `what`, or
   * `what: 'all'`.
   *
   * @example
   * ```ts
   * for await (const { at, what, by, why } of mill.decisions.list({ name: 'mail' })) {
   *   console.log(at, what, by, why)
   * }
   * ```
   */
  list(options?: DecisionListOptions): Listing<DecisionRecord>
  /**
   * Records a change that has no entry otherwise, as the dashboard and the commands do, and returns the result of `change`. The record
   * is written first, so that no change goes unrecorded. It is deleted again if `applied` is 0, or
   * the arguments of the change are invalid.
   *
   * @example
   * ```ts
   * await mill.decisions.record({ what: 'cancel-jobs', jobId: id, by: 'ada' }, () =>
   *   mill.jobs.cancel(id),
   * )
   * ```
   */
  record<T extends { readonly applied: number; readonly stored?: number }>(
    decision: JobDecision | NamedDecision,
    change: () => Promise<T>,
  ): Promise<T>
}

/** Options for `mill.decisions.list`. */
export interface DecisionListOptions {
  /** One type, or `'all'` for the whole log. Default: all changes except those to jobs. */
  what?: DecisionWhat | 'all' | undefined
  /** Only changes to the queue, schedule, kind, stream, lock or outbox with this name. Default: all. */
  name?: string | undefined
  /**
   * The page size. If you set it, it also limits the total number of items in an iteration.
   * Default: pages of 100, and no limit on an iteration.
   */
  limit?: number | undefined
  /** Where to continue: `next` from the previous page. Default: the first page. */
  cursor?: Cursor | string | undefined
}

/** An entry of the audit log: a manual change to jobs, or to a queue, schedule, kind, stream, lock or outbox. */
export interface DecisionRecord {
  readonly at: Date
  readonly what: DecisionWhat
  /**
   * What `set-queue` did to the limits, or `hold-ended` if `resume-queue` only ended a hold. Later
   * releases may add values.
   */
  readonly detail?: 'limits-set' | 'limits-removed' | 'hold-ended'
  /** The limits that kinds declare have changed, and not an override. */
  readonly isDeclared?: true
  /** The previous limits or defaults, the holder of a released lock, a removed consumer, or a removed schedule's times. */
  readonly before?: Readonly<Record<string, unknown>>
  /** The new limits or defaults, or the `after` that was passed to `record`. */
  readonly after?: Readonly<Record<string, unknown>>
  /** The queue, schedule, kind, stream, lock or outbox. For jobs, their kind if it is known, and otherwise `jobs`. */
  readonly name: string
  /** The group of the queue, if the decision was about one. */
  readonly group?: string
  /** The job that `run-schedule` enqueued, or the message that `skip-message` skipped. */
  readonly jobId: string | null
  /** Who made the change. Null if the caller passed no `by`. */
  readonly by: string | null
  readonly why: string | null
  /** Only for jobs and `trim-stream`: how many jobs or events were changed. Null if the change is in progress, or was interrupted. */
  readonly count?: number | null
}

/** The description of a change to jobs that you pass to `decisions.record`. */
export interface JobDecision extends DecisionOptions {
  what: Exclude<JobDecisionWhat, 'remove-jobs' | 'acknowledge-jobs'>
  /** The kind of the jobs, if they all have the same one. */
  kind?: string | undefined
  /** The id of the job, if there is only one. */
  jobId?: string | undefined
  /** The new values, such as `{ priority: 0 }`. They are stored as JSON, and not redacted. */
  after?: Readonly<Record<string, unknown>> | undefined
  /**
   * For a change made in multiple calls, the time at which the first began. The calls then share
   * one record.
   */
  since?: TimeInput | undefined
}

/** The description of a call of `streams.trim` or `mill.schedule` that you pass to `decisions.record`. */
export interface NamedDecision extends Pick<JobDecision, 'after' | 'by' | 'why'> {
  what: 'trim-stream' | 'set-schedule'
  /** The stream or the schedule. */
  name: string
}

const RECORDED_TYPES: readonly JobDecisionWhat[] = [
  'clean-up-jobs',
  'cancel-jobs',
  'force-cancel-jobs',
  'retry-jobs',
  'reschedule-jobs',
  'signal-jobs',
  'enqueue-jobs',
]

const DEFAULT_TYPES: readonly DecisionWhat[] = [
  'pause-queue',
  'resume-queue',
  'set-queue',
  'pause-schedule',
  'resume-schedule',
  'run-schedule',
  'set-schedule',
  'remove-schedule',
  'forget-kind',
  'trim-stream',
  'remove-consumer',
  'release-lock',
  'skip-message',
]
const AFTER_ALL = '9223372036854775807'

const ALL_TYPES: readonly string[] = [
  ...DEFAULT_TYPES,
  'remove-jobs',
  'acknowledge-jobs',
  ...RECORDED_TYPES,
]

export function createDecisions({ runner }: { readonly runner: () => Runner }): Decisions {
  function list(options: DecisionListOptions = {}): Listing<DecisionRecord> {
    checkOptions('decisions.list()', options, ['what', 'name', 'limit', 'cursor'])
    const { limit, cursor } = options
    const types = toPlainArrayLiteral(typesOf(options.what ?? null))
    const name = options.name === undefined ? null : textOption('name', options.name)
    return listing({ limit, cursor, isKey }, async ({ after, limit: pageSize }) => {
      const before = after ?? AFTER_ALL
      const rows = await runner().run(listDecisions, { before, types, name, most: pageSize + 1 })
      const taken = rows.slice(0, pageSize)
      const last = rows.length > pageSize ? (taken.at(-1)?.entry ?? null) : null
      return { items: taken.map(toRecord), last }
    })
  }

  const record: Decisions['record'] = async (decision, change) => {
    const { since, ...params } = readRecorded(decision)
    const [row] = await runner().run(openJobDecision, params)
    const close = async (count: number): Promise<void> => {
      if (row !== undefined) await closeDecision(runner(), { id: row.id, count, since })
    }
    try {
      const result = await change()
      await close(result.applied + (result.stored ?? 0))
      return result
    } catch (error) {
      // After any other error, some jobs may have changed.
      if (error instanceof MillraceError && REJECTIONS.has(error.code)) await close(0)
      throw error
    }
  }
  return { list, record }
}

const REJECTIONS: ReadonlySet<string> = new Set([
  'INVALID_OPTION',
  'INVALID_NAME',
  'INVALID_INPUT',
  'PAYLOAD_TOO_LARGE',
  'UNKNOWN_JOB',
])

function readRecorded(
  decision: JobDecision | NamedDecision,
): OpenParams & { readonly since: number | null } {
  const fields = isNamed(decision) ? ['name'] : ['kind', 'jobId', 'since']
  const raw = checkOptions('record()', decision, ['what', ...fields, 'after', 'by', 'why'])
  const { what, after } = decision
  if (after !== undefined && !isRecord(after))
    throw new InvalidOptionError('after', after, 'pass an object, such as { priority: 0 }')
  const change = after === undefined ? null : JSON.stringify({ after })
  const common = { ...readDecision(raw), what, change }
  if (isNamed(decision)) {
    const name = checkName(what === 'trim-stream' ? 'stream' : 'schedule', decision.name)
    return { ...common, name, job_id: null, since: null }
  }
  const { kind, jobId, since } = decision
  if (!RECORDED_TYPES.includes(decision.what)) {
    const types = [...RECORDED_TYPES, ...NAMED_TYPES].join(', ')
    throw new InvalidOptionError('what', what, `pass one of ${types}`)
  }
  if (jobId !== undefined) checkId(jobId)
  return {
    ...common,
    name: kind === undefined ? ANY_KIND : checkName('kind', kind),
    job_id: jobId ?? null,
    since: since === undefined ? null : checkInstant('since', since),
  }
}

const NAMED_TYPES: readonly DecisionWhat[] = ['trim-stream', 'set-schedule']

function isNamed(decision: JobDecision | NamedDecision): decision is NamedDecision {
  return isRecord(decision) && NAMED_TYPES.includes(decision.what)
}

function typesOf(what: string | null): readonly string[] {
  if (what === null) return DEFAULT_TYPES
  if (what === 'all') return ALL_TYPES
  if (ALL_TYPES.includes(what)) return [what]
  throw new InvalidOptionError('what', what, `pass one of ${ALL_TYPES.join(', ')}, or all`)
}

function toRecord(row: DecisionRow): DecisionRecord {
  const { what, name, job_id: jobId, decided_by: by, why } = row
  const at = dateFrom(row.at)
  const change: StoredChange = JSON.parse(row.change ?? '{}')
  const values = valuesOf(change)
  if (!DEFAULT_TYPES.includes(what) || what === 'trim-stream')
    return { at, what, name, jobId, by, why, count: row.job_count, ...values }
  const { queue, ...group } = what.endsWith('-queue') ? queueFields(name) : { queue: name }
  return { at, what, ...detailOf(row, change), name: queue, ...group, jobId, by, why, ...values }
}

function valuesOf({ of, ...values }: StoredChange): Pick<DecisionRecord, 'before' | 'after'> {
  if (of !== 'override' && of !== 'declared') return values
  const { before = {}, after = {} } = values
  return { before: { ...limitsFrom(before) }, after: { ...limitsFrom(after) } }
}

function detailOf(
  row: DecisionRow,
  { of }: StoredChange,
): Pick<DecisionRecord, 'detail' | 'isDeclared'> {
  const { what, why, job_count: count } = row
  if (what === 'resume-queue' && count === 0) return { detail: 'hold-ended' }
  if (what !== 'set-queue' || count === null) return {}
  const isDeclared =
    of === undefined ? why?.startsWith(DECLARED_LIMITS) === true : of === 'declared'
  return {
    detail: count === 0 ? 'limits-removed' : 'limits-set',
    ...(isDeclared && { isDeclared }),
  }
}

function isKey(key: string): boolean {
  return /^\d{1,18}$/.test(key)
}
