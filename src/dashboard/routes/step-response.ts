import { JsonText } from '../../index.ts'
import type { CallCounts, JobStep, ListOptions, Mill } from '../../index.ts'
import type { DocumentResponse, StepResponse } from '../api-types/jobs.ts'
import type { PageResponse, Redacted } from '../api-types/values.ts'
import type { RouteContext, Call } from '../route.ts'
import type { EntryContext } from './entry-response.ts'
import { timeOrNull } from './job-response.ts'

const STEPS_PAGE_SIZE = 50
// Larger values are sent only on demand.
const MAX_INLINE_VALUE_BYTES = 2_000

interface StepsQuery extends ListOptions {
  readonly kind: string
  readonly isFull?: boolean
  /** Receives each step before it is redacted. */
  readonly onStep?: (step: JobStep) => void
}

/** A page of steps, by default the newest. */
export async function readSteps(
  { id, seesPayloads }: Call,
  { mill, redaction }: RouteContext,
  { kind, isFull = false, order = 'newest', limit = STEPS_PAGE_SIZE, cursor, onStep }: StepsQuery,
): Promise<PageResponse<StepResponse>> {
  const options = { order, limit: Math.max(1, limit), cursor, text: true }
  const { items, next } = await mill.jobs.steps(id, options).page()
  if (onStep !== undefined) items.forEach(onStep)
  const context = { kind, seesPayloads, redaction, isFull }
  const completed = await completedChildren(mill, items)
  const responses = items.map((step): StepResponse => ({
    ...toStepResponse(step, context),
    ...(completed.has(step.child) && { hasChildCompleted: true }),
  }))
  return { items: responses, next, looked: null }
}

/** The children of failed calls that have completed after a retry of their own. */
async function completedChildren(
  mill: Mill,
  steps: readonly JobStep[],
): Promise<ReadonlySet<string | null>> {
  const id = steps.flatMap(({ outcome, child }) => (outcome === 'failed' ? (child ?? []) : []))
  if (id.length === 0) return new Set()
  const options = { bodies: false, limit: id.length } as const
  const { items } = await mill.jobs.list({ id, state: 'completed' }, options).page()
  return new Set(items.map((job) => job.id))
}

interface StepContext extends EntryContext {
  readonly seesPayloads: boolean
  readonly isFull: boolean
}

function toStepResponse(step: JobStep, context: StepContext): StepResponse {
  const { entry, type, outcome, child, children } = step
  const redacted = (text: string): Redacted =>
    context.redaction.text(text, { kind: context.kind, part: 'step' })
  const name = redacted(step.name)
  const signals = step.signals?.map(redacted)
  // What a child returned or threw must pass `redact` with the child's kind, so only its own page has it.
  const isOwn = type === 'step' || type === 'signal'
  return {
    entry,
    name,
    type,
    outcome,
    ...(step.failures !== undefined && { failures: step.failures }),
    ...(signals !== undefined && { signals }),
    ...(signals?.some((each, at) => each !== step.signals?.[at]) && { hasHiddenSignals: true }),
    failedAttempts: step.failedAttempts?.map(({ attempt, startedAt, finishedAt, error }) => ({
      attempt,
      startedAt: timeOrNull(startedAt),
      finishedAt: finishedAt.toISOString(),
      error: context.redaction.runError(error, context.kind),
    })),
    startedAt: step.startedAt.toISOString(),
    finishedAt: timeOrNull(step.finishedAt),
    until: timeOrNull(step.until),
    signal:
      type === 'signal' && outcome === 'waiting' && name === step.name && signals === undefined
        ? name
        : null,
    value: isOwn && context.seesPayloads ? valueOf(step, context) : null,
    error: isOwn ? context.redaction.runError(step.error, context.kind) : null,
    child,
    children: children === null ? null : { ...children, ended: countsOf(step) },
  }
}

function valueOf(
  { type, value }: JobStep,
  { kind, redaction, isFull }: StepContext,
): DocumentResponse | null {
  if (!(value instanceof JsonText)) return null
  const bytes = Buffer.byteLength(value.text)
  if (bytes > MAX_INLINE_VALUE_BYTES && !isFull) return { text: null, bytes }
  return redaction.document(value, { kind, part: type === 'signal' ? 'input' : 'result' }, true)
}

function countsOf({ value }: JobStep): CallCounts | null {
  if (!(value instanceof JsonText)) return null
  // Beside the counts, the value has a flag for the worker.
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- callMany records its counts
  const { completed, dead, cancelled } = value.toJSON() as CallCounts
  return { completed, dead, cancelled }
}
