import type { ExplainReason, SuspendedReason } from '../contracts/explain-reasons.ts'
import { describeQueue, joinQueue } from '../stored-queue.ts'
import { rateLimitText, usedSlotsText } from './limit-text.ts'
import { formatCount } from './quantities.ts'
import { STEP_LABELS } from './step-labels.ts'

/** A user of the dashboard. The text never names a group to a viewer, who also has buttons instead of API calls. */
export interface Viewer {
  /** Hides secrets in an error, or in the name of a step. */
  redact(text: string, part: 'error' | 'step'): string
}

type Reason<Code> = Extract<ExplainReason, { readonly code: Code }>

export const MAX_NAMED_STEPS = 3

/** Why a job waits, as it follows "because": for `jobs.explain`, the command line and the dashboard. It names no dedup key. */
export function reasonText(reason: ExplainReason, viewer?: Viewer): string {
  switch (reason.code) {
    case 'not-due':
      return notDueText(reason, viewer)
    case 'queue-paused': {
      const { queue, group, since } = reason
      const paused =
        viewer && group !== undefined ? 'its group' : describeQueue(joinQueue(queue, group))
      return `${paused} has been paused since ${since.toISOString()}`
    }
    case 'no-worker':
      return noWorkerText(reason)
    case 'kind-at-cap':
      return `kind "${reason.kind}" is at its limit: ${reason.running} of ${reason.cap} are running`
    case 'queue-at-cap':
      return `${limitSubject(reason.limit?.group, viewer)} is at its limit: ${usedSlotsText(reason.running, reason.cap, reason.limit?.heldBy)}`
    case 'worker-full':
      return `all its workers are full: ${reason.running} of ${reason.cap} slots are taken`
    case 'behind':
      return `${formatCount(reason.ahead, 'due job comes', 'due jobs come')} first`
    case 'key-held':
      return `it waits until job ${reason.by} of the same key has ended`
    case 'key-halted':
      return `job ${reason.by} is dead and stops its key: retry that job, or skip it${viewer ? '' : ' with mill.outboxes.skip()'}`
    case 'refused': {
      const text = `its run was refused (${reason.mistake}). ${continueAdvice(reason.isRepeatable)}`
      // The job's page shows the error itself.
      if (viewer) return `it waits for corrected code: ${text} click "Continue"`
      return `${text} run \`${reason.command}\`. The error: ${reason.error}`
    }
    case 'expired':
      return `it expired at ${reason.expiresAt.toISOString()}; maintenance will end it`
  }
}

/** What comes before the action that continues a refused job. */
export function continueAdvice(isRepeatable: boolean): string {
  return isRepeatable
    ? 'Its next run repeats what it did outside steps. Deploy corrected code, and then'
    : 'It or one of its steps may run only once, so check what it has done. Deploy corrected code, and then'
}

function redact(text: string, part: 'error' | 'step', viewer: Viewer | undefined): string {
  return viewer ? viewer.redact(text, part) : text
}

function limitSubject(group: string | undefined, viewer: Viewer | undefined): string {
  if (group === undefined) return 'its queue'
  return viewer ? 'its group' : `group ${JSON.stringify(group)}`
}

function notDueText(reason: Reason<'not-due'>, viewer: Viewer | undefined): string {
  const { suspended, limit, because } = reason
  if (suspended !== undefined) return suspendedText(suspended, viewer)
  const dueAt = reason.dueAt.toISOString()
  const error = reason.error === undefined ? undefined : redact(reason.error, 'error', viewer)
  if (limit === undefined)
    return `it is due at ${dueAt} (${because}${error === undefined ? '' : ` after: ${error}`})`
  const subject = limitSubject(limit.group, viewer)
  if (limit.isOutage === true)
    return `${subject} is on hold until ${dueAt}: the provider is down${error === undefined ? '' : ` (${error})`}`
  return limit.type === 'hold'
    ? `${subject} is on hold until ${dueAt}, after a run threw RateLimited`
    : `${subject} is at its ${rateLimitText(limit.rate)}: the next job may start at ${dueAt}`
}

function noWorkerText({ kind, queue, lastSeenAt, declaredQueue }: Reason<'no-worker'>): string {
  const seen =
    lastSeenAt === null ? '' : `; the last one that did reported at ${lastSeenAt.toISOString()}`
  const cure =
    declaredQueue === undefined
      ? ''
      : `; to move the job to queue "${declaredQueue}" of its kind, use jobs.applyOptions() or millrace jobs apply-options, with --schedules if the kind has schedules`
  return `no running worker takes kind "${kind}" from queue "${queue}"${seen}${cure}`
}

function suspendedText({ steps, open }: SuspendedReason, viewer: Viewer | undefined): string {
  if (open === 0) return 'it is suspended'
  const named = steps.slice(-MAX_NAMED_STEPS).map(({ name, type, until, signals = [name] }) => {
    const names = signals.map((each) => `"${redact(each, 'step', viewer)}"`)
    const end = until === null ? '' : ` until ${until.toISOString()}`
    return `${STEP_LABELS[type]} ${names.join(' or ')}${end}`
  })
  const more = open > named.length ? ` and ${open - named.length} more` : ''
  return `it waits for ${named.join(', ')}${more}`
}
