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

/**
 * The audit log of manual changes: `mill.decisions`. Changes to jobs are in the journal of each job. Decisions are kept
 * for 90 days, and the pause of a queue as long as it lasts.
 */
export interface Decisions {
  /**
   * Lists decisions, newest first. A change that had no effect, such as a second pause, is not recorded.
   *
   * @example
   * for await (const { at, what, by, why } of mill.decisions.list({ name: 'mail' })) …
   */
  list(options?: DecisionListOptions): Listing<DecisionRecord>
}

export interface DecisionListOptions {
  /** Default: all. */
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

export function createDecisions({ runner }: { readonly runner: () => Runner }): Decisions {
  return {
    list(options = {}) {
      checkOptions('decisions.list()', options, ['what', 'name', 'limit', 'cursor'])
      const { what = null, limit, cursor } = options
      if (what !== null && !DECISION_TYPES.includes(what)) {
        throw new InvalidOptionError('what', what, `pass one of ${DECISION_TYPES.join(', ')}`)
      }
      const name = options.name === undefined ? null : textOption('name', options.name)
      return listing({ limit, cursor, isKey }, async ({ after, limit: pageSize }) => {
        const before = after ?? AFTER_ALL
        const rows = await runner().run(listDecisions, { before, what, name, most: pageSize + 1 })
        const taken = rows.slice(0, pageSize)
        const last = rows.length > pageSize ? (taken.at(-1)?.entry ?? null) : null
        return { items: taken.flatMap(toDecisionRecords), last }
      })
    },
  }
}

/** Skips types of decisions that only a later release knows. */
function toDecisionRecords(row: DecisionRow): readonly DecisionRecord[] {
  const what = DECISION_TYPES.find((each) => each === row.what)
  if (what === undefined) return []
  const { name, job_id: jobId, decided_by: by, why } = row
  const { queue, ...group } = what.endsWith('-queue') ? queueFields(name) : { queue: name }
  return [{ at: dateFrom(row.at), what, name: queue, ...group, jobId, by, why }]
}

function isKey(key: string): boolean {
  return /^\d{1,18}$/.test(key)
}
