import type { EntryResponse } from '../../../api-types/jobs.ts'
import { isRefusal } from '../../format/states.ts'
import type { GlyphName } from '../../format/states.ts'

/** The display text of a history entry. */
export interface EntryText {
  readonly glyph: GlyphName
  readonly tone?: string
  readonly title: string
  readonly detail: string | null
}

export function entryText(entry: EntryResponse, isWorkflow = false): EntryText {
  const run = entry.run === null ? 'A run' : `Run ${entry.run}`
  switch (entry.outcome) {
    case 'completed':
      return { glyph: 'completed', title: `${run} completed`, detail: null }
    case 'retried':
      if (isRefusal(entry)) return { glyph: 'refused', title: `${run} was refused`, detail: null }
      return { glyph: 'retrying', title: `${run} failed`, detail: null }
    case 'paused':
      if (isWorkflow) return { glyph: 'suspended', title: `${run} was suspended`, detail: null }
      return { glyph: 'paused', title: `${run} paused itself`, detail: null }
    case 'released':
      return {
        glyph: 'due',
        title: `${run} was released`,
        detail: 'Its worker stopped. This does not count as a failure.',
      }
    case 'stale-recovered':
      return {
        glyph: 'warn',
        tone: 'retrying',
        title: `${run} lost its worker`,
        detail: lostText(entry),
      }
    case 'dead':
      if (isWorkflow && entry.reason === 'expired')
        return { glyph: 'dead', title: 'It expired', detail: null }
      if (isWorkflow && entry.reason === 'failed')
        return { glyph: 'dead', title: `${run} failed, which ended the workflow`, detail: null }
      return { glyph: 'dead', title: deadTitle(run, entry.reason), detail: null }
    case 'merged':
      return {
        glyph: 'merged',
        title: 'A duplicate was merged',
        detail: mergedText(entry.decision),
      }
    default:
      return { glyph: 'decision', title: decisionTitle(entry), detail: quoted(entry.why) }
  }
}

function lostText({ recoveredBy, wasBlocked }: EntryResponse): string {
  const who = recoveredBy ?? 'Another worker'
  const why = wasBlocked === true ? ', because the event loop was blocked' : ''
  return `Its lease expired without a renewal${why}. ${who} put the job back in the queue.`
}

function deadTitle(run: string, reason: string | null): string {
  if (reason === 'expired') return 'It expired before it ran'
  if (reason === 'gave-up') return `${run} gave up`
  return reason === 'undecodable'
    ? 'Its input could not be read'
    : `${run} failed, with no retries left`
}

function mergedText(decision: string | null): string {
  if (decision === 'keep') return 'It had the same key. The input of this job was kept.'
  if (decision === 'replace') return 'It had the same key. The newer input was kept.'
  return 'It had the same key. The two inputs were merged.'
}

function decisionTitle({ outcome, by, at, dueAt, hasAppliedOptions }: EntryResponse): string {
  if (outcome === 'cancelled') return by === null ? 'It was cancelled' : `${by} cancelled it`
  if (outcome === 'redriven') return by === null ? 'It was retried manually' : `${by} retried it`
  if (outcome !== 'rescheduled') return outcome
  if (hasAppliedOptions === true)
    return `${by === null ? 'It got' : `${by} gave it`} the current options of its kind`
  if (dueAt === null)
    return `${by === null ? 'It was rescheduled' : `${by} rescheduled it`}, but it is still waiting`
  // A worker may claim it immediately.
  const isNow = Date.parse(dueAt) - Date.parse(at) < 1_000
  const when = isNow ? 'now' : `at ${dueAt}`
  return by === null ? `It was set to run ${when}` : `${by} set it to run ${when}`
}

function quoted(text: string | null): string | null {
  return text === null || text === '' ? null : `“${text}”`
}
