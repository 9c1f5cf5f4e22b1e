import { documentOf } from '../../jobs/inspect/records.ts'
import type { OutputHistory } from './output-statements.ts'

/**
 * What a run stores beside its chunks, for the next run. A mark is stored before the step, carry or pause that it
 * refers to, so the next run checks whether that was committed (ADR 56).
 */
export type Mark =
  /** The segment has a chunk at this index. Written for its first chunk, and for the first after any other mark. */
  | {
      readonly type: 'open'
      readonly segment: string
      readonly step: string | null
      readonly index: number
    }
  /** `keep`: the first chunks stay. `pause`: they stay if the run has paused. `reset`: all others are discarded. */
  | { readonly type: 'keep' | 'pause' | 'reset'; readonly segment: string; readonly count: number }
  /** The first chunks stay if the next run gets the carry with this hash. */
  | {
      readonly type: 'save'
      readonly segment: string
      readonly count: number
      readonly carry: string
    }
  /** The next chunks of the segment, which a replay may emit again. */
  | { readonly type: 'replay'; readonly segment: string; readonly chunks: readonly ChunkIdentity[] }
  /** After `run.pause`, another carry means new work. So `ignoresCarry` no longer applies to earlier chunks. */
  | { readonly type: 'bind-carry' }
  | { readonly type: 'restart' | 'base' }

/** Identifies a chunk that a workflow emitted outside of steps. */
export interface ChunkIdentity {
  readonly hash: string
  /** The step that the handler had requested last. */
  readonly after: string | undefined
  /** The latest step whose outcome the handler had received, by its recorded name. */
  readonly dependsOn: string | undefined
  /** The hash of the carry at that time. */
  readonly carry: string | undefined
  /** The handler had not used its carry yet, so a replay with any carry emits this chunk again. */
  readonly ignoresCarry: true | undefined
  /** The step or wait that followed. Empty: the run was suspended on one that it had requested earlier. */
  readonly before: string | undefined
}

export interface StoredChunk extends ChunkIdentity {
  readonly run: number
}

export interface ResumePlan {
  /** To be stored before the first chunk of the run. */
  readonly marks: readonly Mark[]
  readonly replayed: readonly StoredChunk[]
}

interface StoredSegment {
  /** Null: its job was replaced. */
  readonly run: number | null
  readonly step: string | null
  /** It has at least this many chunks. */
  length: number
  kept: number
  /** Covered by a carry or a pause, but without a `keep` so far. */
  saved: number
  /** A reset has discarded the chunks from this index on. */
  end: number
  readonly chunks: StoredChunk[]
  isBoundToCarry?: true
}

export interface StartingRun {
  readonly run: number
  /** The hash of its carry. */
  readonly carry: string | undefined
  readonly hasInitialCarry: () => boolean
}

const BASE: Mark = { type: 'base' }

type BatchMarks = readonly [run: number | null, marks: string]
type StoredStep = readonly [name: string, outcome: string, run: number]

/** Decides which chunks of earlier runs stay: those whose work this run will not repeat. */
export function planResume(history: OutputHistory, starting: StartingRun): ResumePlan {
  const steps = documentOf<readonly StoredStep[]>(history.steps ?? '[]')
  const completedIn = new Map(
    steps.map(([name, outcome, run]) => [name, outcome === 'completed' && run]),
  )
  const ended = new Set(steps.flatMap(([name, outcome]) => (outcome === 'waiting' ? [] : name)))

  const { merged_after: mergedAfter } = history
  const startsOver = mergedAfter !== null && ended.size === 0 && starting.hasInitialCarry()

  function countKept({ run, step, kept, saved, chunks }: StoredSegment): number {
    if (run === null || run >= starting.run || (startsOver && run <= mergedAfter)) return 0
    if (step !== null) return completedIn.get(step) === run ? Infinity : 0
    // What followed a step that a manual retry repeats may depend on its result.
    const isRetried = run <= (history.retried_after ?? 0)
    const stale = chunks.findIndex(
      ({ dependsOn }) => isRetried && dependsOn !== undefined && !ended.has(dependsOn),
    )
    return Math.min(Math.max(kept, saved), stale === -1 ? Infinity : stale)
  }

  const batches = documentOf<readonly BatchMarks[]>(history.marks ?? '[]')
  const marks: Mark[] = []
  const replayed = [...readSegments(batches, history, starting.carry)].flatMap(
    ([segment, stored]) => {
      const count = Math.min(countKept(stored), stored.end)
      if (count < Math.min(stored.length, stored.end)) marks.push({ type: 'reset', segment, count })
      if (stored.step === null && count > stored.kept) marks.push({ type: 'keep', segment, count })
      const chunks = stored.chunks.slice(0, count)
      return stored.isBoundToCarry
        ? chunks.map((chunk) => ({ ...chunk, ignoresCarry: undefined }))
        : chunks
    },
  )
  // Otherwise each run of a job that pauses or restarts forever would read more marks.
  const hasNewMarks = batches.some(([, text]) => text !== JSON.stringify([BASE]))
  if (hasNewMarks && steps.length + replayed.length === 0) marks.push(BASE)
  return { marks, replayed }
}

/** Discards what is left of the chunks of children that a manual retry has replaced. */
export function resetsOfReplaced(history: OutputHistory): readonly Mark[] {
  const batches = documentOf<readonly BatchMarks[]>(history.marks ?? '[]')
  return [...readSegments(batches, history)]
    .filter(([, { run, end }]) => run === null && end > 0)
    .map(([segment]) => ({ type: 'reset', segment, count: 0 }))
}

function readSegments(
  batches: readonly BatchMarks[],
  history: OutputHistory,
  carry?: string,
): ReadonlyMap<string, StoredSegment> {
  const paused = new Set(documentOf<readonly (number | null)[]>(history.paused_runs ?? '[]'))
  const segments = new Map<string, StoredSegment>()
  for (const [run, text] of batches) {
    const hasPaused = run !== null && paused.has(run)
    for (const mark of documentOf<readonly Mark[]>(text)) {
      if (mark.type === 'restart' && hasPaused) segments.clear()
      if (mark.type === 'bind-carry') bindToCarry(segments.values())
      if (mark.type === 'open' && mark.index === 0)
        segments.set(mark.segment, {
          run,
          step: mark.step,
          length: 0,
          kept: 0,
          saved: 0,
          end: Infinity,
          chunks: [],
        })
      const segment = 'segment' in mark ? segments.get(mark.segment) : undefined
      if (segment !== undefined)
        apply(mark, segment, mark.type === 'save' ? mark.carry === carry : hasPaused)
    }
  }
  return segments
}

function bindToCarry(segments: Iterable<StoredSegment>): void {
  for (const segment of segments) segment.isBoundToCarry = true
}

function apply(mark: Mark, segment: StoredSegment, isCommitted: boolean): void {
  if (mark.type === 'open') segment.length = mark.index + 1
  if (mark.type === 'replay')
    for (const chunk of mark.chunks)
      segment.chunks.push(Object.assign(chunk, { run: segment.run ?? 0 }))
  if (!('count' in mark)) return
  segment.length = Math.max(segment.length, mark.count)
  if (mark.type === 'reset') segment.end = Math.min(segment.end, mark.count)
  else if (mark.type === 'keep') segment.kept = mark.count
  else if (isCommitted) segment.saved = Math.max(segment.saved, mark.count)
}

/** How many steps of earlier runs have an outcome. */
export function countOutcomes({ steps }: OutputHistory): number {
  const rows = documentOf<readonly StoredStep[]>(steps ?? '[]')
  return rows.filter(([, outcome]) => outcome !== 'waiting').length
}
