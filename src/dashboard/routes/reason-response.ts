import { rateLimitText, usedSlotsText } from '../../core/format/limit-text.ts'
import { countText } from '../../core/format/quantities.ts'
import { STEP_LABELS } from '../../core/format/step-labels.ts'
import type { ExplainReason, ExplainReport, SuspendedReason } from '../../index.ts'
import type { ReasonResponse } from '../api-types/jobs.ts'

/** Hides secrets in the error of the last run, or in the name of a step. */
type RedactText = (text: string, part: 'error' | 'step') => string

/** A reason of `jobs.explain` as a sentence. */
export function toReasonResponse(reason: ExplainReason, redact: RedactText): ReasonResponse {
  const holder = 'limit' in reason ? reason.limit?.heldBy?.[0] : undefined
  const job = 'by' in reason ? reason.by : (holder ?? null)
  if (reason.code === 'not-due' && reason.suspended !== undefined) {
    return { code: 'suspended', text: suspendedText(reason.suspended, redact), job }
  }
  const limit = 'limit' in reason ? reason.limit?.type : undefined
  return {
    code: reason.code,
    text: textOf(reason, redact),
    job,
    ...(limit !== undefined && { limit }),
    ...(groupOf(reason) !== undefined && { ofGroup: true }),
    ...(reason.code === 'queue-paused' && { pausedSince: reason.since.toISOString() }),
    ...(reason.code === 'not-due' && limit === 'hold' && { heldUntil: reason.dueAt.toISOString() }),
  }
}

/** The summary for a viewer who may not see groups. It describes the first reason. */
export function summaryWithoutGroup({ summary, reasons: [first] }: ExplainReport): string {
  const group = first === undefined ? undefined : groupOf(first)
  return group === undefined
    ? summary
    : summary.replace(`group ${JSON.stringify(group)}`, 'its group')
}

function groupOf(reason: ExplainReason): string | undefined {
  if (reason.code === 'queue-paused') return reason.group
  return 'limit' in reason ? reason.limit?.group : undefined
}

function textOf(reason: ExplainReason, redact: RedactText): string {
  // The sentences do not name the group, so that they are the same for every viewer.
  const isGroup = groupOf(reason) !== undefined
  const subject = isGroup ? 'Its group' : 'The queue'
  switch (reason.code) {
    case 'not-due': {
      if (reason.limit?.isOutage === true)
        return `${subject} is on hold until ${reason.dueAt.toISOString()}, because the provider is down${reason.error === undefined ? '.' : `: ${redact(reason.error, 'error')}`}`
      if (reason.limit?.type === 'hold')
        return `${subject} is on hold until ${reason.dueAt.toISOString()}, because a run threw RateLimited.`
      if (reason.limit !== undefined)
        return `${subject} is at its ${rateLimitText(reason.limit.rate)}: the next job may start at ${reason.dueAt.toISOString()}.`
      const after =
        reason.error === undefined ? '' : ` Its last run failed: ${redact(reason.error, 'error')}`
      return `It is due at ${reason.dueAt.toISOString()} (${reason.because}).${after}`
    }
    case 'queue-paused':
      return `${isGroup ? subject : `${subject} ${reason.queue}`} has been paused since ${reason.since.toISOString()}.`
    case 'no-worker': {
      const seen = reason.lastSeenAt
      const last = seen === null ? '' : ` The last one reported at ${seen.toISOString()}.`
      const cure =
        reason.declaredQueue === undefined
          ? ''
          : ` To move the job to the queue ${reason.declaredQueue} of its kind, run millrace jobs apply-options, with --schedules if the kind has schedules.`
      return `No live worker claims ${reason.kind} from the queue ${reason.queue}.${last}${cure}`
    }
    case 'kind-at-cap':
      return `${reason.kind} is at its limit: ${reason.running} of ${reason.cap} are running.`
    case 'queue-at-cap':
      return `${subject} is at its limit: ${usedSlotsText(reason.running, reason.cap, reason.limit?.heldBy)}.`
    case 'worker-full':
      return `All workers are full: ${reason.running} of ${reason.cap} slots are taken.`
    case 'behind':
      return `${countText(reason.ahead)} due jobs come first.`
    case 'key-held':
      return `It is waiting for job ${reason.by} with the same key to end.`
    case 'key-halted':
      return `Job ${reason.by} is dead and halts its key. Retry that job, or skip it.`
    case 'refused':
      return `Its run was refused (${reason.mistake}). Deploy corrected code${reason.isRepeatable ? '' : ', and then run the job now'}: ${redact(reason.error, 'error')}`
    case 'expired':
      return `It expired at ${reason.expiresAt.toISOString()}.`
  }
}

const MAX_NAMED_STEPS = 3

function suspendedText({ steps, open }: SuspendedReason, redact: RedactText): string {
  const [first] = steps
  if (first === undefined) return 'It is suspended.'
  if (open === 1 && first.type === 'sleep') return `It is sleeping${untilText(first.until)}.`
  const named = steps.slice(-MAX_NAMED_STEPS).map(({ type, name, until, signals = [name] }) => {
    const names = signals.map((each) => `“${redact(each, 'step')}”`)
    return `${STEP_LABELS[type]} ${names.join(' or ')}${untilText(until)}`
  })
  const more = open > named.length ? ` and ${open - named.length} more` : ''
  return `It is waiting for ${named.join(', ')}${more}.`
}

function untilText(until: Date | null): string {
  return until === null ? '' : ` until ${until.toISOString()}`
}
