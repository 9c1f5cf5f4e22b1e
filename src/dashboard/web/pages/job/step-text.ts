import type { StepResponse } from '../../../api-types/jobs.ts'
import { distanceText, durationText } from '../../format/duration.ts'
import { countText, pluralize } from '../../format/numbers.ts'
import type { GlyphName } from '../../format/states.ts'

/** The text that follows the name of a step. Times are ISO strings, which the page formats later. */
export interface StepText {
  readonly glyph: GlyphName
  readonly tone?: string
  readonly text: string
}

const MAX_KEPT_ATTEMPTS = 10

/** `hasEnded`: the job has ended, so it waits for nothing. */
export function stepText(step: StepResponse, now: number, hasEnded: boolean): StepText {
  const base = outcomeText(step, now, hasEnded)
  const { failures = 0, failedAttempts = [], outcome } = step
  // A manual retry resets `failures`, but keeps the attempts.
  const count = Math.max(failures, failedAttempts.length)
  if (count === 0 || (outcome === 'failed' && count === 1)) return base
  const isFull = failedAttempts.length >= MAX_KEPT_ATTEMPTS
  const lengths = failedAttempts.flatMap(({ startedAt, finishedAt }) =>
    startedAt === null ? [] : Date.parse(finishedAt) - Date.parse(startedAt),
  )
  const text = `${base.text}; ${pluralize({ value: count, exact: !isFull }, 'failed attempt')}`
  if (isFull || lengths.length < count) return { ...base, text }
  return { ...base, text: `${text} took ${durationText(lengths.reduce((sum, ms) => sum + ms))}` }
}

function outcomeText(step: StepResponse, now: number, hasEnded: boolean): StepText {
  const { type, startedAt, finishedAt } = step
  const took = durationText(Date.parse(finishedAt ?? startedAt) - Date.parse(startedAt))
  switch (step.outcome) {
    case 'waiting':
      if (hasEnded)
        return { glyph: 'cancelled', tone: 'faint', text: 'still open when the job ended' }
      return { glyph: 'suspended', tone: 'running', text: waitingText(step, now) }
    case 'timed-out':
      return { glyph: 'warn', tone: 'retrying', text: `no signal arrived within ${took}` }
    case 'failed':
      if (step.hasChildCompleted)
        return {
          glyph: 'warn',
          tone: 'retrying',
          text: 'child job completed only after this call had failed',
        }
      return {
        glyph: 'dead',
        text: type === 'call' ? 'child job did not complete' : `failed after ${took}`,
      }
    case 'completed':
      return completedText(step, took)
  }
}

const COMPLETED: Readonly<Record<StepResponse['type'], string>> = {
  step: 'took',
  sleep: 'slept for',
  signal: 'signal received after',
  call: 'child job completed after',
  'call-many': 'ended after',
}

function completedText({ type, children, signals }: StepResponse, took: string): StepText {
  if (signals !== undefined) return { glyph: 'completed', text: `waited for ${took}` }
  if (children === null) return { glyph: 'completed', text: `${COMPLETED[type]} ${took}` }
  const text = `${pluralize(children.started, 'child job')} ${COMPLETED[type]} ${took}`
  const allCompleted = children.ended?.completed === children.started
  return allCompleted ? { glyph: 'completed', text } : { glyph: 'warn', tone: 'retrying', text }
}

function waitingText({ type, until, children, signals }: StepResponse, now: number): string {
  const signal = signals === undefined ? 'the signal' : `the signal ${signals.join(' or ')}`
  if (children !== null) {
    return `waiting for ${countText(children.unfinished)} of ${pluralize(children.started, 'child job')}`
  }
  if (type === 'call') return 'waiting for the child job'
  if (until === null)
    return type === 'step' ? 'has started an attempt' : `waiting for ${signal}, without a timeout`
  const left = Date.parse(until) - now
  const end = `until ${until}, ${left > 0 ? `${distanceText(left)} from now` : 'which has passed'}`
  if (type === 'step') return `waiting for its next attempt ${end}`
  return type === 'sleep' ? `sleeping ${end}` : `waiting for ${signal} ${end}`
}
