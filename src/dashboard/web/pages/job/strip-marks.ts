import type { EntryResponse, JobResponse } from '../../../api-types/jobs.ts'
import { isRefusal } from '../../format/states.ts'

export interface Run {
  /** Percent of the width. */
  readonly left: number
  readonly width: number
  readonly kind: 'completed' | 'failed' | 'other' | 'running' | 'next'
}

export interface Mark {
  readonly left: number
  /** Null: now. */
  readonly at: number | null
}

export interface Strip {
  readonly runs: readonly Run[]
  readonly marks: readonly Mark[]
  /** The position of the current time; null if the job has ended. */
  readonly now: number | null
  readonly runCount: number
}

// In percent of the width. Closer labels would overlap on a phone.
const MIN_MARK_GAP = 12

type Job = Pick<JobResponse, 'createdAt' | 'dueAt' | 'startedAt' | 'finishedAt' | 'state'>

/** The timeline of a job on one linear scale: runs as blocks, and waiting between them. */
export function stripOf(
  job: Job,
  {
    entries,
    isComplete,
    now,
  }: { entries: readonly EntryResponse[]; isComplete: boolean; now: number },
): Strip {
  const spans = entries.flatMap((entry) => spanOf(entry))
  const created = Date.parse(job.createdAt)
  const from = isComplete ? created : Math.min(now, ...spans.map(({ start }) => start))
  const hasEnded = job.finishedAt !== null && job.state !== 'pending' && job.state !== 'running'
  const next = job.state === 'pending' && job.dueAt !== null ? Date.parse(job.dueAt) : null
  const present = hasEnded ? Date.parse(job.finishedAt ?? '') : now
  const end = Math.max(present, next ?? 0, from + 1)
  const positionOf = (at: number): number =>
    Math.min(100, Math.max(0, ((at - from) / (end - from)) * 100))

  const runs: Run[] = spans.map(({ start, stop, kind }) => {
    return { left: positionOf(start), width: positionOf(stop) - positionOf(start), kind }
  })
  if (job.state === 'running' && job.startedAt !== null) {
    const left = positionOf(Date.parse(job.startedAt))
    runs.push({ left, width: positionOf(now) - left, kind: 'running' })
  }
  const isLater = next !== null && next > now
  if (isLater) runs.push({ left: positionOf(next), width: 0, kind: 'next' })
  const last = spans.reduce((max, { start }) => Math.max(max, start), from)
  const candidates = [hasEnded ? end : null, isLater ? next : undefined, from, last]
  return {
    runs,
    marks: marksOf(
      candidates.filter((at) => at !== undefined),
      (at) => positionOf(at ?? now),
    ),
    now: hasEnded ? null : positionOf(now),
    runCount: spans.length + (job.state === 'running' ? 1 : 0),
  }
}

/** The first ones matter most; a mark that would overlap another is omitted. */
function marksOf(
  candidates: readonly (number | null)[],
  positionOf: (at: number | null) => number,
): readonly Mark[] {
  const marks: Mark[] = []
  for (const at of candidates) {
    const left = positionOf(at)
    if (marks.every((mark) => Math.abs(mark.left - left) >= MIN_MARK_GAP)) marks.push({ left, at })
  }
  return marks
}

function spanOf(entry: EntryResponse): readonly Span[] {
  const { outcome, startedAt, at, durationMs } = entry
  if (startedAt === null) return []
  const start = Date.parse(startedAt)
  const stop = durationMs === null ? Date.parse(at) : start + durationMs
  return [{ start, stop, kind: isRefusal(entry) ? 'other' : (KINDS[outcome] ?? 'other') }]
}

interface Span {
  readonly start: number
  readonly stop: number
  readonly kind: Run['kind']
}

const KINDS: Readonly<Record<string, Run['kind']>> = {
  completed: 'completed',
  retried: 'failed',
  dead: 'failed',
  'stale-recovered': 'failed',
}
