import { isId } from '../../../core/id.ts'
import { JsonText } from '../../../core/json-text.ts'
import type { Documents } from '../../../core/json-text.ts'
import { checkBoolean } from '../../../core/options.ts'
import { recordError } from '../../../core/recorded-error.ts'
import { unstoredReason } from '../../../core/unstored-result.ts'
import type { RecordedError } from '../../../core/recorded-error.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import { checkListOptions } from '../inspect.ts'
import type { Listing, ListOptions } from '../list/list-options.ts'
import { listing } from '../list/listing.ts'
import { dateOf, dateOrNull, documentOf, errorOf } from '../records.ts'
import type { Count } from '../../stats/stats.ts'
import { listSteps } from './steps-statements.ts'
import type { ListedStepRow } from './steps-statements.ts'
import { ResultNotStoredError } from '../../../errors.ts'

/** The record of a workflow step, sleep, signal wait or child call. */
export interface JobStep {
  /** Its position in the order in which the handler started its steps. The numbers may have gaps. */
  readonly entry: number
  readonly name: string
  readonly type: 'step' | 'sleep' | 'signal' | 'call' | 'call-many'
  /** The loser of a `Promise.race` may stay `waiting`, even after the job has ended. */
  readonly outcome: 'waiting' | 'completed' | 'failed' | 'timed-out'
  /** The run that recorded it last. */
  readonly run: number
  /** The number of failed attempts. Absent if there were none. */
  readonly failures?: number
  /** The first failed attempt and the latest nine, oldest first. Absent if none is recorded. */
  readonly failedAttempts?: readonly FailedAttempt[]
  /**
   * Only for `run.receive`: the names of its signals. Its `value` is `{ signal, data }`, or undefined after a timeout.
   */
  readonly signals?: readonly string[]
  readonly startedAt: Date
  readonly finishedAt: Date | null
  /** The end of a sleep or a timeout, or the time of the next attempt of a step. */
  readonly until: Date | null
  /** The result, the data of the signal, or the counts of `callMany`. Undefined unless it has completed. */
  readonly value: unknown
  /**
   * Why the step, its last attempt or the child failed, or why the result of the child is not stored. Also null for a child
   * that was cancelled or has expired.
   */
  readonly error: RecordedError | null
  /** For `run.call`: the id of the child. */
  readonly child: string | null
  /** For `run.callMany`: how many children it has started, and how many of them have not ended. */
  readonly children: { readonly started: number; readonly unfinished: Count } | null
}

/** An attempt of a workflow step that threw, timed out or lost its worker. */
export interface FailedAttempt {
  /** Its number, from 1. Numbers can repeat after a manual retry or a crash. */
  readonly attempt: number
  readonly run: number
  /** Null if the start was lost with the worker. */
  readonly startedAt: Date | null
  /** When it failed, or when its interruption was detected. */
  readonly finishedAt: Date
  /** Its message is truncated after 1 000 bytes, and its stack after 3 000. */
  readonly error: RecordedError
}

export interface StoredAttempt extends Omit<FailedAttempt, 'startedAt' | 'finishedAt'> {
  readonly startedAt: number | null
  readonly finishedAt: number
}

/** Options for `mill.jobs.steps`. */
export interface StepListOptions extends ListOptions {
  /** The sort order. Default: `'oldest'` first. */
  order?: ListOptions['order']
  /** Returns each value as a `JsonText`, exactly as it is stored. Default: follows the client's `documents` option. */
  text?: boolean | undefined
}

interface StepsContext {
  readonly runner: () => Runner
  readonly documents: Documents
}

export function listJobSteps(
  id: string,
  options: StepListOptions,
  { runner, documents }: StepsContext,
): Listing<JobStep> {
  checkListOptions(options, ['text'])
  const { order, text = documents === 'text' } = options
  checkBoolean('text', text, 'pass true or false')
  return listing(
    { ...options, isKey: (key) => /^\d{1,9}$/.test(key) },
    async ({ after, limit }) => {
      if (!isId(id)) return { items: [], last: null }
      const rows = await runner().run(listSteps, {
        id,
        direction: order === 'newest' ? -1 : 1,
        after: after === null ? null : Number(after),
        most: limit + 1,
      })
      const page = rows.slice(0, limit)
      return {
        items: page.map((row) => stepOf(row, text)),
        last: rows.length > limit ? String(page.at(-1)?.entry) : null,
      }
    },
  )
}

function stepOf(row: ListedStepRow, isText: boolean): JobStep {
  const { entry, name, type, outcome, run, child } = row
  const value =
    outcome === 'completed' && unstoredReason(row.value) === undefined ? row.value : null
  const unfinished = { value: row.unfinished, exact: !row.has_more }
  return {
    entry,
    name,
    type,
    outcome,
    run,
    ...(row.failures !== null && row.failures > 0 && { failures: row.failures }),
    ...(row.failed_attempts !== null && { failedAttempts: attemptsOf(row.failed_attempts) }),
    ...(row.accepts !== null && { signals: documentOf<readonly string[]>(row.accepts) }),
    startedAt: dateOf(row.started_at),
    finishedAt: dateOrNull(row.finished_at),
    until: dateOrNull(row.until),
    value: isText && value !== null ? new JsonText(value) : documentOf(value),
    error: failureOf(row),
    child,
    children: type === 'call-many' ? { started: row.children ?? 0, unfinished } : null,
  }
}

function attemptsOf(text: string): readonly FailedAttempt[] {
  return documentOf<readonly StoredAttempt[]>(text).map((attempt) => ({
    ...attempt,
    startedAt: dateOrNull(attempt.startedAt),
    finishedAt: dateOf(attempt.finishedAt),
  }))
}

function failureOf({ outcome, type, value }: ListedStepRow): RecordedError | null {
  const reason = unstoredReason(value)
  if (reason !== undefined)
    return { ...recordError(new ResultNotStoredError('the child', reason)), stack: null }
  if (outcome === 'completed' || value === null) return null
  return type === 'call' ? documentOf<Pick<JobStep, 'error'>>(value).error : errorOf(value)
}
