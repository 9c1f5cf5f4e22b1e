import { formatNumber } from '../../../core/numbers.ts'
import { pluralize } from '../format/numbers.ts'
import type { JobStatus } from '../format/states.ts'
import { NO_PROGRESS } from '../store/run-batches.ts'
import type { BulkProgress } from '../store/run-batches.ts'
import type { JobsFilter, RetryRequest } from '../../api-types/requests.ts'

export type BulkVerb = 'Retry' | 'Acknowledge' | 'Cancel' | 'Reschedule' | 'Signal' | 'Delete'

export interface Bulk {
  readonly verb: BulkVerb
  readonly selection: Pick<RetryRequest, 'ids' | 'filter' | 'from' | 'expected'> & {
    /** Narrower filters, which together replace `filter` in the requests. */
    readonly parts?: readonly JobsFilter[]
  }
  /** Describes the jobs: `all dead jobs of kind charge-card`. */
  readonly description: string
  /** How many rows the viewer has selected, if the jobs were chosen that way. */
  readonly selected?: number | undefined
  readonly isForced?: boolean
  readonly withDescendants?: boolean
  /** For one job: the dialog closes by itself, and a notice has the result. */
  readonly closesWhenDone?: boolean
  /** Called after jobs were changed. */
  readonly changed?: (done: BulkProgress) => void
}

interface VerbInfo {
  readonly path: string
  readonly done: string
  /** Why a selection may have no jobs for it. */
  readonly none: string
  /** It is offered if a selected job has one of these. */
  readonly statuses: readonly JobStatus[]
  readonly key?: string
}

const WAITING = ['due', 'scheduled', 'retrying', 'refused', 'paused'] as const
const LIVE = [...WAITING, 'suspended', 'running'] as const
const NONE_LIVE = 'No selected job is waiting or running.'

export const VERBS: Readonly<Record<BulkVerb, VerbInfo>> = {
  Retry: {
    path: 'jobs/retry',
    done: 'retried',
    none: 'No selected job is dead or cancelled.',
    statuses: ['dead', 'cancelled'],
    key: 'r',
  },
  Acknowledge: {
    path: 'jobs/acknowledge',
    done: 'acknowledged',
    none: 'No selected job is dead.',
    statuses: ['dead'],
  },
  Cancel: { path: 'jobs/cancel', done: 'cancelled', none: NONE_LIVE, statuses: LIVE, key: 'c' },
  Reschedule: {
    path: 'jobs/reschedule',
    done: 'rescheduled',
    none: 'No selected job is waiting.',
    statuses: WAITING,
  },
  Signal: {
    path: 'jobs/signal',
    done: 'signalled',
    none: NONE_LIVE,
    statuses: ['suspended'],
    key: 's',
  },
  Delete: {
    path: 'jobs/remove',
    done: 'deleted',
    none: 'No such job exists any more.',
    statuses: [...LIVE, 'completed', 'dead', 'cancelled'],
  },
}

/** What a change means for the order of outbox messages, after its dry run. */
export function reorderText(verb: BulkVerb, { reorders, matched }: BulkProgress): string | null {
  if (reorders === undefined) return null
  const isOne = matched === 1
  const subject = isOne
    ? 'This is an outbox message with a key.'
    : `The selection ${reorders === 'yes' ? 'includes' : 'may include'} outbox messages with a key.`
  const [it, its] = isOne ? ['it', 'its'] : ['they', 'their']
  const late = `will arrive after newer messages of ${its} key that have gone ahead`
  if (verb === 'Retry') return `${subject} ${isOne ? 'It' : 'They'} ${late}.`
  const retried = verb === 'Cancel' ? ` After a retry, ${it} will arrive out of order.` : ''
  return `${subject} Later messages of ${its} key go ahead without ${isOne ? 'it' : 'them'}.${retried}`
}

/** While a request is open, more jobs may have changed than the responses say, so this must not read as a result. */
export function progressText(done: BulkProgress, total: number): string {
  if (done === NO_PROGRESS) return 'Starting…'
  return `${pluralize(done.applied, 'job')} changed so far. Keep this page open until all ${formatNumber(total)} are done.`
}

interface ResultOptions {
  /** The jobs include running ones, which go on until their handlers stop. */
  readonly isRequest: boolean
  /** How many of the counted jobs the finished change has not found again. */
  readonly missed: number
}

export function resultText(
  verb: BulkVerb,
  { applied, matched, superseded }: BulkProgress,
  { isRequest, missed }: ResultOptions,
): string {
  const changed = `${pluralize(missed, 'job')} had changed in the meantime`
  if (missed > 0 && matched === 0) return `Nothing was left to ${verb.toLowerCase()}: ${changed}.`
  const jobs = pluralize(applied, 'job')
  return [
    isRequest
      ? `Cancellation was requested for ${jobs}.`
      : `${jobs} ${applied === 1 ? 'was' : 'were'} ${VERBS[verb].done}.`,
    ...(superseded === undefined ? [] : [supersededText(superseded)]),
    ...(matched > applied ? [`${formatNumber(matched - applied)} did not change.`] : []),
    ...(missed > 0 ? [`${changed}, and ${missed === 1 ? 'was' : 'were'} left alone.`] : []),
  ].join(' ')
}

export function supersededText(count: number): string {
  const [is, its] = count === 1 ? ['is', 'its'] : ['are', 'their']
  return `${formatNumber(count)} of them ${is} superseded by a newer input of ${its} dedup key, and will be cancelled without running.`
}

/** Explains why the dry run has counted fewer jobs than the viewer has selected. */
export function leftOutText({ verb, selected }: Bulk, { matched }: BulkProgress): string | null {
  if (selected === undefined) return matched === 0 ? VERBS[verb].none : null
  const left = selected - matched
  if (left === 0) return null
  const rest = left === 1 ? 'is left alone: its' : 'are left alone: their'
  return `${pluralize(left, 'selected job')} ${rest} state has changed, or does not allow this.`
}
