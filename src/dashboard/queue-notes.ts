import type { Wait } from '../core/contracts/client-context.ts'
import { hasRule } from '../core/finding-rules.ts'
import type { Finding, QueueRecord, Stats } from '../index.ts'
import { dueOutside } from '../metrics/drain-times.ts'
import type { QueueNoteResponse } from './api-types/overview.ts'

interface Sources {
  readonly stats: Stats
  readonly queues: readonly QueueRecord[]
  readonly waits: readonly Wait[]
  readonly findings: readonly Finding[]
}

const LONG_WAIT_MS = 300_000

/**
 * Pauses, holds and limits are deliberate, so they are no findings at first. They must still be obvious, on the
 * overview and in the list of a fleet's members.
 */
export function toQueueNotes(sources: Sources): readonly QueueNoteResponse[] {
  const { queues, waits } = sources
  const partlyPaused = new Set(
    waits.flatMap(({ queue, reason }) => (reason === 'group-paused' ? queue : [])),
  )
  return [
    ...notesOf(
      'paused',
      queues.filter(({ paused }) => paused),
    ),
    ...[...partlyPaused].toSorted().map((queue) => ({ state: 'group-paused', queue }) as const),
    ...notesOf(
      'held',
      queues.filter(({ limits }) => limits?.heldUntil),
    ),
    ...queues
      .flatMap((queue) => longWaitOf(queue, sources))
      .toSorted((one, other) => other.waitMs - one.waitMs),
  ]
}

function notesOf(state: 'paused' | 'held', queues: readonly QueueRecord[]): QueueNoteResponse[] {
  return queues.map(({ queue }) => ({ state, queue }))
}

/** Only a target tells a planned backlog from an accident, so without one this is a fact and no finding. */
function longWaitOf(
  { queue, paused, limits }: QueueRecord,
  { stats, waits, findings }: Sources,
): readonly Extract<QueueNoteResponse, { state: 'limit' }>[] {
  if (paused || limits?.isWaiting !== true || limits.heldUntil !== null) return []
  if (findings.some((each) => each.subject === queue && hasRule(each, 'waits-too-long'))) return []
  const own = stats.queues.filter((each) => each.queue === queue)
  const oldest = Math.min(...own.map(({ oldestDueAt }) => (oldestDueAt ?? stats.at).getTime()))
  const waitMs = stats.at.getTime() - oldest
  if (waitMs <= LONG_WAIT_MS) return []
  const stopped = waits.filter(({ among }) => among === 'due')
  const kinds = own
    .map((each) => ({ kind: each.kind, jobs: dueOutside(each, stopped) }))
    .filter(({ jobs }) => jobs.value > 0)
    .toSorted((one, other) => other.jobs.value - one.jobs.value)
  return [{ state: 'limit', queue, waitMs, kinds }]
}
