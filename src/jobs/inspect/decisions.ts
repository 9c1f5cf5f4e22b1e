import { dateFrom } from '../../core/time/instant-text.ts'
import { checkOptions } from '../../core/names.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { InvalidOptionError } from '../../errors.ts'
import { listDecisions } from '../../journal/decisions.ts'
import type { DecisionRow, DecisionWhat } from '../../journal/decisions.ts'
import { textOption } from './filter.ts'
import type { Cursor, Listing } from './list-options.ts'
import { listing } from './listing.ts'
import { queueFields } from '../../core/stored-queue.ts'
import { toPlainArrayLiteral } from '../../core/array-literal.ts'

/**
 * The audit log of manual changes: `mill.decisions`. Changes to jobs are in the journal of each job, apart from removals. Decisions are kept
 * for 90 days, and the pause of a queue as long as it lasts.
 */
export interface Decisions {
  /**
   * Lists decisions, newest first. A change that had no effect, such as a second pause, is not recorded.
   * Removals of jobs are listed only with `what: 'remove-jobs'` or `what: 'all'`.
   *
   * @example
   * for await (const { at, what, by, why } of mill.decisions.list({ name: 'mail' })) …
   */
  list(options: Omit<DecisionListOptions, 'what'> & { what: 'remove-jobs' }): Listing<RemovalRecord>
  list(
    options: Omit<DecisionListOptions, 'what'> & { what: 'all' },
  ): Listing<DecisionRecord | RemovalRecord>
  list(options?: DecisionListOptions): Listing<DecisionRecord>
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

/** A call of `jobs.remove`. It is no `DecisionWhat`, because programs switch over that type. */
export interface RemovalRecord extends Omit<DecisionRecord, 'what'> {
  readonly what: 'remove-jobs'
  /** How many jobs it has deleted, including their completed hooks. */
  readonly count: number
}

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

const ALL_TYPES: readonly string[] = [...DECISION_TYPES, 'remove-jobs']

type AnyOptions = Omit<DecisionListOptions, 'what'> & { readonly what?: string | undefined }

export function createDecisions({ runner }: { readonly runner: () => Runner }): Decisions {
  function list(options: AnyOptions & { what: 'remove-jobs' }): Listing<RemovalRecord>
  function list(options: AnyOptions & { what: 'all' }): Listing<DecisionRecord | RemovalRecord>
  function list(options?: DecisionListOptions): Listing<DecisionRecord>
  function list(options: AnyOptions = {}): Listing<DecisionRecord | RemovalRecord> {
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
  return { list }
}

function typesOf(what: string | null): readonly string[] {
  if (what === null) return DECISION_TYPES
  if (what === 'all') return ALL_TYPES
  if (ALL_TYPES.includes(what)) return [what]
  throw new InvalidOptionError('what', what, `pass one of ${ALL_TYPES.join(', ')}, or all`)
}

function toRecord(row: DecisionRow): DecisionRecord | RemovalRecord {
  const { name, job_id: jobId, decided_by: by, why } = row
  const what = DECISION_TYPES.find((each) => each === row.what)
  const at = dateFrom(row.at)
  if (what === undefined)
    return { at, what: 'remove-jobs', name, jobId, by, why, count: row.removed_jobs ?? 0 }
  const { queue, ...group } = what.endsWith('-queue') ? queueFields(name) : { queue: name }
  return { at, what, name: queue, ...group, jobId, by, why }
}

function isKey(key: string): boolean {
  return /^\d{1,18}$/.test(key)
}
