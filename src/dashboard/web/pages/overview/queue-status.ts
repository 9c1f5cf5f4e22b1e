import { hasRule, traitsOf } from '../../../../core/finding-rules.ts'
import type {
  KindResponse,
  OverviewResponse,
  QueueSummaryResponse,
  WaitReason,
  WaitResponse,
} from '../../../api-types/overview.ts'
import type { LimitStatusResponse } from '../../../api-types/values.ts'
import { NOTE_LABELS } from '../../format/queue-notes.ts'
import type { GlyphName } from '../../format/states.ts'

/** What the overview knows about one queue. */
export interface QueueFacts {
  readonly queue: string
  readonly kinds: readonly KindResponse[]
  /** The most common reason comes first. */
  readonly waits: readonly WaitResponse[]
  readonly summary: QueueSummaryResponse | undefined
  readonly limits: LimitStatusResponse | undefined
  readonly isPaused: boolean
  readonly oldestDueAt: string | undefined
  /** How long the oldest due job has waited. */
  readonly waitMs: number
}

export function queuesOf(overview: OverviewResponse | null): readonly QueueFacts[] {
  if (overview === null) return []
  const kindsOf = Map.groupBy(overview.kinds, ({ queue }) => queue)
  const waitsOf = Map.groupBy(overview.waits, ({ queue }) => queue)
  const summaries = new Map(overview.queues?.map((each) => [each.queue, each]))
  const limits = new Map(overview.limitedQueues.map((each) => [each.queue, each.limits]))
  const paused = new Set(overview.pausedQueues)
  const held = [...limits].flatMap(([queue, { heldUntil }]) => (heldUntil === null ? [] : queue))
  return [...new Set([...paused, ...held, ...kindsOf.keys(), ...waitsOf.keys()])].map((queue) => {
    const kinds = kindsOf.get(queue) ?? []
    const [oldestDueAt] = kinds.flatMap((kind) => kind.oldestDueAt ?? []).toSorted()
    return {
      queue,
      kinds,
      waits: (waitsOf.get(queue) ?? []).toSorted((one, other) => other.jobs.value - one.jobs.value),
      summary: summaries.get(queue),
      limits: limits.get(queue),
      isPaused: paused.has(queue),
      oldestDueAt,
      waitMs: Date.parse(overview.at) - Date.parse(oldestDueAt ?? overview.at),
    }
  })
}

function isHeld({ limits }: QueueFacts): boolean {
  return limits !== undefined && limits.heldUntil !== null
}

function waitsFor({ waits }: QueueFacts, reason: WaitReason): boolean {
  return waits.some((each) => each.reason === reason)
}

// A running job frees its slot for a moment, so a short wait does not show what a queue waits for.
const NOTABLE_WAIT_MS = 10_000

export function isAtLimit(queue: QueueFacts): boolean {
  const { limits, isPaused, waitMs } = queue
  return limits?.isWaiting === true && !isPaused && !isHeld(queue) && waitMs > NOTABLE_WAIT_MS
}

export interface Status {
  readonly label: string
  readonly glyph: GlyphName
  readonly tone: string
}

export function statusOf(queue: QueueFacts): Status {
  const { kinds, waits, summary, isPaused, waitMs } = queue
  const finding = summary?.finding
  const tone = finding?.level === 'error' ? 'dead' : 'retrying'
  if (isPaused) return { label: NOTE_LABELS.paused, glyph: 'paused', tone }
  if (isHeld(queue) && !hasRule(finding, 'provider-down'))
    return { label: NOTE_LABELS.held, glyph: 'scheduled', tone }
  if (waitsFor(queue, 'no-worker')) {
    const label = kinds.every(({ workers }) => workers === 0) ? 'No worker' : 'Unhandled kind'
    return { label, glyph: 'warn', tone: 'dead' }
  }
  if (finding?.isCause === true) return { label: 'Occupies slots', glyph: 'warn', tone }
  if (finding !== undefined)
    return { label: traitsOf(finding)?.label ?? 'Needs attention', glyph: 'warn', tone }
  if (waitsFor(queue, 'group-paused'))
    return { label: NOTE_LABELS['group-paused'], glyph: 'paused', tone }
  if (waitsFor(queue, 'group-held')) return { label: 'Group on hold', glyph: 'scheduled', tone }
  if (isAtLimit(queue)) return { label: NOTE_LABELS.limit, glyph: 'scheduled', tone: 'running' }
  // One finding covers all the queues that wait for the same full workers.
  if (waitMs > 60_000) return { label: 'Waiting', glyph: 'due', tone: '' }
  if (kinds.some(({ perMinute }) => perMinute.completed > 0))
    return { label: 'Active', glyph: 'completed', tone: 'completed' }
  // These are not green: no run has completed lately.
  if (kinds.some(({ running }) => running > 0))
    return { label: 'Running', glyph: 'running', tone: 'running' }
  return { label: waits.length > 0 ? 'Waiting' : 'Idle', glyph: 'due', tone: '' }
}

/** The queues with the lowest ranks are shown if there are too many. */
export function rankOf(queue: QueueFacts): number {
  const { tone, label } = statusOf(queue)
  return [
    tone === 'dead',
    tone === 'retrying',
    (queue.summary?.unusualKinds.length ?? 0) > 0,
    isAtLimit(queue) || (label === 'Waiting' && queue.oldestDueAt !== undefined),
    label !== 'Idle',
    true,
  ].indexOf(true)
}
