import type {
  JobPageResponse,
  JobResponse,
  RunErrorResponse,
  StepResponse,
} from '../../../api-types/jobs.ts'
import { isRefusal, statusOf } from '../../format/states.ts'
import { stepText } from './step-text.ts'
import type { StepText } from './step-text.ts'
import type { Span } from './timeline-axis.ts'

export interface Bar extends Span {
  readonly tone: string
  readonly label: string
  readonly error?: RunErrorResponse | null
}

export interface Row extends StepText, Span {
  readonly key: string
  readonly name: string
  readonly child?: string | null
  readonly bars: readonly Bar[]
}

export interface TimelineData extends Pick<JobPageResponse, 'job' | 'explain' | 'journal'> {
  readonly steps: readonly StepResponse[]
  readonly children: readonly JobResponse[]
}

/** One row for each step, child job and failed or interrupted run, in the order in which they started. */
export function timelineRows(
  { job, explain, journal, steps, children }: TimelineData,
  now: number,
): readonly Row[] {
  const rows = new Map<string, Row>()
  const end = job.finishedAt === null ? now : Date.parse(job.finishedAt)

  function span(startedAt: string, finishedAt: string | null): Span {
    const from = Date.parse(startedAt)
    return { from, to: Math.max(from, finishedAt === null ? end : Date.parse(finishedAt)) }
  }

  function add(key: string, row: Omit<Row, keyof Span | 'key'>): void {
    const times = row.bars.flatMap(({ from, to }) => [from, to])
    rows.set(key, { ...row, key, from: Math.min(...times), to: Math.max(...times) })
  }

  function barsOf(step: StepResponse): readonly Bar[] {
    const { type, outcome, error, failedAttempts = [] } = step
    const failed = failedAttempts.map(({ attempt, startedAt, finishedAt, error }, at) => {
      // A lost attempt has no start, but the step may still have the one that was last recorded.
      const isOwnStart =
        step.startedAt > (failedAttempts[at - 1]?.finishedAt ?? '') && step.startedAt < finishedAt
      const from = startedAt ?? (isOwnStart ? step.startedAt : finishedAt)
      return { ...span(from, finishedAt), tone: 'dead', label: `Attempt ${attempt} failed`, error }
    })
    const last = failedAttempts.findLast(({ finishedAt }) => finishedAt >= step.startedAt)
    if (last !== undefined && outcome === 'failed') return failed
    if (last !== undefined && outcome === 'waiting')
      return [
        ...failed,
        { ...span(last.finishedAt, null), isWait: true, tone: 'retrying', label: 'Backoff' },
      ]
    if (type === 'step' && outcome === 'waiting') {
      const run = journal.items.find(
        ({ startedAt, at }) =>
          startedAt !== null && startedAt <= step.startedAt && step.startedAt < at,
      )
      const bar = { ...span(step.startedAt, run?.at ?? null), isWait: run === undefined }
      return [...failed, { ...bar, tone: 'faint', label: 'Unfinished attempt', error }]
    }
    const [label, usual] = TYPES[type]
    const tone = outcome === 'failed' ? 'dead' : outcome === 'timed-out' ? 'retrying' : usual
    const isWait = type !== 'step'
    return [...failed, { ...span(step.startedAt, step.finishedAt), isWait, tone, label, error }]
  }

  for (const step of steps) {
    const { name, child } = step
    add(`step ${step.entry}`, {
      ...stepText(step, now, job.finishedAt !== null),
      name,
      child,
      bars: barsOf(step),
    })
  }
  for (const [at, { name, entry, attempt, startedAt }] of (explain.runningSteps ?? []).entries()) {
    // The server finds the entry only among the newest steps.
    const open = steps.find(
      (step) => step.name === name && step.type === 'step' && !step.finishedAt,
    )
    const key = `step ${entry ?? open?.entry ?? `running ${at}`}`
    const earlier = rows.get(key)?.bars.filter(({ isWait }) => !isWait) ?? []
    const bar = { ...span(startedAt, null), tone: 'running', label: `Attempt ${attempt}` }
    add(key, { name, glyph: 'running', text: 'is running', bars: [...earlier, bar] })
  }
  for (const each of children.filter(({ id }) => !steps.some(({ child }) => child === id))) {
    const { id, kind, state, createdAt, finishedAt } = each
    const tone = state === 'dead' ? state : 'running'
    const error = each.error && { ...each.error, stack: null }
    const bars = [{ ...span(createdAt, finishedAt), isWait: true, tone, label: 'Child job', error }]
    add(id, { name: `↳ ${kind}`, glyph: statusOf(each), text: `is ${state}`, child: id, bars })
  }
  for (const entry of journal.items) {
    const { run, outcome, startedAt, at, error } = entry
    const isInterrupted = outcome === 'released' || outcome === 'stale-recovered'
    if (startedAt === null || (error === null && !isInterrupted)) continue
    const status = isInterrupted ? INTERRUPTED : isRefusal(entry) ? REFUSED : FAILED
    const bars = [{ ...span(startedAt, at), tone: status.tone, label: 'Run', error }]
    add(`run ${run}`, { ...status, name: `Run ${run}`, bars })
  }
  return [...rows.values()].toSorted((one, other) => one.from - other.from)
}

const INTERRUPTED = { glyph: 'warn', tone: 'faint', text: 'was interrupted' } as const
const REFUSED = { glyph: 'refused', tone: 'retrying', text: 'was refused' } as const
const FAILED = { glyph: 'dead', tone: 'dead', text: 'failed' } as const

const TYPES = {
  step: ['Last attempt', 'completed'],
  sleep: ['Sleep', 'suspended'],
  signal: ['Wait', 'suspended'],
  call: ['Child job', 'running'],
  'call-many': ['Child jobs', 'running'],
} as const
