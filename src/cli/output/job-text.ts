import { messageLine } from '../../core/query-errors.ts'
import type { JobRecord, JobSummary, JournalEntry, PendingJob, Progress } from '../../index.ts'
import { documentText } from './json-output.ts'
import { groupCell, keyValueTable, table } from './output.ts'
import type { Cell } from './output.ts'

/** Jobs and their journals as text. */
export function jobTable(jobs: readonly JobSummary[]): string {
  const head = ['id', 'kind', 'queue', 'group', 'state', 'run', 'failures', 'when', 'error']
  return table(
    head,
    jobs.map((job) => [
      job.id,
      job.kind,
      job.queue,
      groupCell(job.group),
      stateText(job),
      job.run,
      job.failures,
      when(job),
      errorCell(job),
    ]),
    ['group', 'error'],
  )
}

const MAX_ERROR_LENGTH = 60

/** `jobs show` prints the whole message. */
function errorCell(job: JobSummary): string | undefined {
  const isRetrying = job.state === 'pending' && job.waiting === 'retrying'
  const error = isRetrying ? job.lastError : job.state === 'dead' ? job.error : null
  const line = error?.message && messageLine(error.message)
  if (line === undefined || line.length <= MAX_ERROR_LENGTH) return line
  return `${line.slice(0, MAX_ERROR_LENGTH).toWellFormed()}…`
}

export interface RelatedDetails {
  readonly waitsFor?: string | undefined
  readonly unreadSignals?: string | undefined
  readonly blocks?: string | undefined
  readonly hook?: string | undefined
}

export function jobDetails(
  job: JobRecord,
  { waitsFor, unreadSignals, blocks, hook }: RelatedDetails = {},
): string {
  return keyValueTable([
    ['id', job.id],
    ['kind', job.kind],
    ['queue', job.queue],
    ['group', groupCell(job.group)],
    ['state', stateText(job)],
    ['waits for', waitsFor],
    ['unread signals', unreadSignals],
    ['blocks', blocks],
    ['parent', job.parent],
    ['hook', hook],
    ['priority', job.priority],
    ['runs', job.run],
    ['failures', `${job.failures} of ${job.failureLimit}`],
    ['crash limit', job.crashLimit],
    ['created', job.createdAt],
    ...stateDetails(job),
    ['progress', progressText(job.progress ?? null)],
    ['dedup key', job.dedupKey],
    ['trace', job.traceId],
    ['carry', storedText(job.carry)],
    ['input', documentText(job.input)],
  ])
}

export function journalTable(entries: readonly JournalEntry[]): string {
  const head = ['at', 'run', 'outcome', 'took', 'worker', 'details']
  return table(
    head,
    entries.map((entry) => {
      const run = 'worker' in entry ? entry : 'lastRun' in entry ? entry.lastRun : undefined
      return [
        entry.at,
        'run' in entry ? entry.run : null,
        entry.outcome,
        run === undefined ? null : `${Math.round(run.durationMs)} ms`,
        run?.worker ?? null,
        detailsText(entry),
      ]
    }),
  )
}

type Detail = readonly [name: string, value: Cell]

function stateText(job: JobSummary): string {
  if (job.state === 'pending' && job.suspended === true) return 'pending (suspended)'
  if (job.state === 'pending' && job.waiting !== 'due') return `pending (${job.waiting})`
  if (job.state !== 'dead') return job.state
  return `dead (${job.reason}${job.acknowledged ? ', acknowledged' : ''})`
}

function when(job: JobSummary): string {
  switch (job.state) {
    case 'pending':
      return dueText(job, 'due ')
    case 'running':
      return `since ${job.startedAt.toISOString()}`
    case 'completed':
    case 'dead':
    case 'cancelled':
      return `ended ${job.finishedAt.toISOString()}`
    default:
      return job satisfies never
  }
}

function progressText(progress: Progress | null): string | null {
  if (progress === null) return null
  const { done, total, message } = progress
  return `${done}${total === null ? '' : ` of ${total}`}${message === undefined ? '' : `: ${message}`}`
}

const LAST_INSTANT = 8.64e15

/** The record has the last possible time while the job waits for another one of its key, a signal, a child, or because it is refused. */
function dueText(
  { dueAt, suspended, waiting }: Pick<PendingJob, 'dueAt' | 'suspended' | 'waiting'>,
  prefix = '',
): string {
  const isSuspended = suspended === true
  if (dueAt.getTime() === LAST_INSTANT) {
    if (waiting === 'retrying') return 'refused: when someone continues it'
    return isSuspended ? 'when a signal or a child wakes it' : 'when its key is free'
  }
  return `${prefix}${dueAt.toISOString()}${isSuspended ? ' at the latest' : ''}`
}

function stateDetails(job: JobRecord): readonly Detail[] {
  switch (job.state) {
    case 'pending':
      return [
        ['due', dueText(job)],
        ['expires', job.expiresAt],
        ...errorDetails('last error', job.lastError?.message),
      ]
    case 'running':
      return [
        ['worker', job.worker],
        ['started', job.startedAt],
        ['lease ends', job.leaseEndsAt],
        ['cancel requested', job.cancelRequestedAt],
        ...errorDetails('last error', job.lastError?.message),
      ]
    case 'completed':
      return [
        ...endDetails(job),
        // The note says why a result is not stored.
        ['result', job.resultNotStored === undefined ? storedText(job.result) : null],
        ...errorDetails('error after transaction', job.errorAfterTransaction?.message),
      ]
    case 'dead':
      return [
        ...endDetails(job),
        ...errorDetails('error', job.error?.message),
        ['acknowledged', job.acknowledged?.at],
        ['acknowledged by', job.acknowledged?.by],
        ['why', job.acknowledged?.why],
      ]
    case 'cancelled':
      return [
        ...endDetails(job),
        ['cancelled by', job.by],
        ['why', job.why],
        ['was due', job.wasDueAt],
      ]
    default:
      return job satisfies never
  }
}

/** One row for each line. Later lines are indented, so that none can pass for another detail. */
function errorDetails(name: string, message: string | undefined): readonly Detail[] {
  return message?.split(/\r?\n/).map((line, index) => [index === 0 ? name : '', line]) ?? []
}

function endDetails(job: Extract<JobRecord, { readonly finishedAt: Date }>): readonly Detail[] {
  return [
    ['started', job.startedAt],
    ['ended', job.finishedAt],
    ['worker', job.worker],
    ['note', job.note],
    ['attachment', storedText(job.attachment)],
    ['kept until', job.keptUntil],
  ]
}

function detailsText(entry: JournalEntry): string | null {
  const late = entry.outcome === 'completed' ? entry.errorAfterTransaction : undefined
  const error =
    'error' in entry ? entry.error?.message : late && `after its transaction: ${late.message}`
  const by = 'by' in entry && entry.by !== null ? `by ${entry.by}` : undefined
  const thrown = 'interruption' in entry ? entry.interruption?.message : undefined
  const interruption =
    thrown === undefined ? undefined : `during shutdown the handler threw: ${thrown}`
  const parts = [error, interruption, by, 'why' in entry ? entry.why : undefined, entry.note]
  const details = parts.filter((part) => part !== undefined && part !== null)
  return details.length === 0 ? null : details.join('; ')
}

/** Null for a stored `null` too: that is what a handler without a result leaves. */
function storedText(document: unknown): string | null {
  const text = document === undefined ? null : documentText(document)
  return text === 'null' ? null : text
}
