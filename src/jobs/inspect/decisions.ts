import { dateFrom } from '../../core/time/instant-text.ts'
import { checkOptions, checkName } from '../../core/names.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { InvalidOptionError, MillraceError } from '../../errors.ts'
import { listDecisions, readDecision } from '../../journal/decisions.ts'
import type { DecisionRow, DecisionWhat, DecisionOptions } from '../../journal/decisions.ts'
import { textOption, checkId } from './filter.ts'
import type { Cursor, Listing } from './list-options.ts'
import { listing } from './listing.ts'
import { queueFields } from '../../core/stored-queue.ts'
import { toPlainArrayLiteral } from '../../core/array-literal.ts'
import { checkInstant } from '../../core/time/instant.ts'
import { ANY_KIND, closeDecision, openJobDecision } from '../../journal/job-decisions.ts'
import type { OpenParams } from '../../journal/job-decisions.ts'

/**
 * The audit log of manual changes: `mill.decisions`. Other changes to jobs than removals and those passed to `record`
 * are only in the journal of each job. Decisions are kept for 90 days, and the pause of a queue as long as it lasts.
 */
export interface Decisions {
  /**
   * Lists decisions, newest first. A change that had no effect, such as a second pause, is not recorded.
   * Changes to jobs are listed only with their `what`, such as `'remove-jobs'`, or with `what: 'all'`.
   *
   * @example
   * for await (const { at, what, by, why } of mill.decisions.list({ name: 'mail' })) …
   */
  list(
    options: Omit<DecisionListOptions, 'what'> & { what: JobDecisionWhat },
  ): Listing<JobDecisionRecord>
  list(
    options: Omit<DecisionListOptions, 'what'> & { what: 'all' },
  ): Listing<DecisionRecord | JobDecisionRecord>
  list(options?: DecisionListOptions): Listing<DecisionRecord>
  /**
   * Records a change to jobs, as the dashboard does, and returns the result of `change`. The record is written first, so
   * no change lacks one. It is deleted again if `applied` is 0, or the arguments of the change are invalid.
   *
   * @example
   * await mill.decisions.record({ what: 'signal-jobs', jobId: id, by: 'ada' }, () => mill.signal(order, id, 'approved'))
   */
  record<T extends { readonly applied: number; readonly stored?: number }>(
    decision: JobDecision,
    change: () => Promise<T>,
  ): Promise<T>
}

export interface DecisionListOptions {
  /** Default: all types of `DecisionWhat`. */
  what?: DecisionWhat | undefined
  /** The name of a queue, schedule, lock or outbox. Default: all. */
  name?: string | undefined
  /** The page size, default 100. If set, it also limits the total of an iteration. */
  limit?: number | undefined
  /** Where to continue: `next` of the previous page. */
  cursor?: Cursor | string | undefined
}

export interface DecisionRecord {
  readonly at: Date
  readonly what: DecisionWhat
  /** What `set-queue` did to the override of limits, or that `resume-queue` ended only a hold. Later releases may add values. */
  readonly detail?: 'limits-set' | 'limits-removed' | 'hold-ended'
  /** The queue, schedule, lock or outbox. */
  readonly name: string
  /** The group of the queue, if the decision was about one. */
  readonly group?: string
  /** The job that `run-schedule` enqueued, or the message that `skip-message` skipped. */
  readonly jobId: string | null
  /** Null: the caller did not specify it. */
  readonly by: string | null
  readonly why: string | null
}

/** The types of changes to jobs. They are not in `DecisionWhat`, because programs switch over that type. */
export type JobDecisionWhat =
  | 'remove-jobs'
  | 'cancel-jobs'
  | 'force-cancel-jobs'
  | 'retry-jobs'
  | 'reschedule-jobs'
  | 'signal-jobs'
  | 'enqueue-jobs'

/** A call of `jobs.remove` or `decisions.record`. Its `name` is the kind of the jobs if that is known, else `jobs`. */
export interface JobDecisionRecord extends Omit<DecisionRecord, 'what'> {
  readonly what: JobDecisionWhat
  /** How many jobs were changed; a removal includes completed hooks. Null: the change is in progress, or was interrupted. */
  readonly count: number | null
}

/** What `decisions.record` stores. */
export interface JobDecision extends DecisionOptions {
  what: Exclude<JobDecisionWhat, 'remove-jobs'>
  /** The kind of the jobs, if they have the same. */
  kind?: string | undefined
  /** The job, if it is only one. */
  jobId?: string | undefined
  /** For a later step of a change: when the first one began. The steps then share one record. */
  since?: Date | undefined
}

const RECORDED_TYPES: readonly JobDecisionWhat[] = [
  'cancel-jobs',
  'force-cancel-jobs',
  'retry-jobs',
  'reschedule-jobs',
  'signal-jobs',
  'enqueue-jobs',
]

const DECISION_TYPES: readonly DecisionWhat[] = [
  'pause-queue',
  'resume-queue',
  'set-queue',
  'pause-schedule',
  'resume-schedule',
  'run-schedule',
  'remove-schedule',
  'release-lock',
  'skip-message',
]
const AFTER_ALL = '9223372036854775807'

const ALL_TYPES: readonly string[] = [...DECISION_TYPES, 'remove-jobs', ...RECORDED_TYPES]

type AnyOptions = Omit<DecisionListOptions, 'what'> & { readonly what?: string | undefined }

export function createDecisions({ runner }: { readonly runner: () => Runner }): Decisions {
  function list(options: AnyOptions & { what: JobDecisionWhat }): Listing<JobDecisionRecord>
  function list(options: AnyOptions & { what: 'all' }): Listing<DecisionRecord | JobDecisionRecord>
  function list(options?: DecisionListOptions): Listing<DecisionRecord>
  function list(options: AnyOptions = {}): Listing<DecisionRecord | JobDecisionRecord> {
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
    const { since, ...params } = readJobDecision(decision)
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

function readJobDecision(decision: JobDecision): OpenParams & { readonly since: number | null } {
  const raw = checkOptions('record()', decision, ['what', 'kind', 'jobId', 'since', 'by', 'why'])
  const { what, kind, jobId, since } = decision
  if (!RECORDED_TYPES.includes(what)) {
    throw new InvalidOptionError('what', what, `pass one of ${RECORDED_TYPES.join(', ')}`)
  }
  if (jobId !== undefined) checkId(jobId)
  return {
    ...readDecision(raw),
    what,
    name: kind === undefined ? ANY_KIND : checkName('kind', kind),
    job_id: jobId ?? null,
    since: since === undefined ? null : checkInstant('since', since),
  }
}

function typesOf(what: string | null): readonly string[] {
  if (what === null) return DECISION_TYPES
  if (what === 'all') return ALL_TYPES
  if (ALL_TYPES.includes(what)) return [what]
  throw new InvalidOptionError('what', what, `pass one of ${ALL_TYPES.join(', ')}, or all`)
}

function toRecord(row: DecisionRow): DecisionRecord | JobDecisionRecord {
  const { name, job_id: jobId, decided_by: by, why } = row
  const what = DECISION_TYPES.find((each) => each === row.what)
  const at = dateFrom(row.at)
  if (what === undefined) {
    const change = RECORDED_TYPES.find((each) => each === row.what) ?? 'remove-jobs'
    return { at, what: change, name, jobId, by, why, count: row.job_count }
  }
  const { queue, ...group } = what.endsWith('-queue') ? queueFields(name) : { queue: name }
  return { at, what, ...detailOf(row), name: queue, ...group, jobId, by, why }
}

function detailOf({ what, job_count: count }: DecisionRow): Pick<DecisionRecord, 'detail'> {
  if (what === 'resume-queue' && count === 0) return { detail: 'hold-ended' }
  if (what !== 'set-queue' || count === null) return {}
  return { detail: count === 0 ? 'limits-removed' : 'limits-set' }
}

function isKey(key: string): boolean {
  return /^\d{1,18}$/.test(key)
}
