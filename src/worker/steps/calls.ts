import { isIterable } from '../../core/async/iterable.ts'
import { checkName } from '../../core/names.ts'
import { checkOptions } from '../../core/options.ts'
import type { RawOptions } from '../../core/options.ts'
import { inSection } from '../../core/run-scope.ts'
import { wait } from '../../core/async/wait.ts'
import { InvalidOptionError, describeValue } from '../../errors.ts'
import { definitionOf } from '../../jobs/define/definition.ts'
import type { JobKind } from '../../jobs/define/kind.ts'
import { STAMPED_OPTIONS } from '../../jobs/define/stamped-options.ts'
import { enqueueError, isFinal } from '../final-errors.ts'
import { childChunks, createChildFactory } from './child-jobs.ts'
import type { ChildChunk, Inputs, ChildFactory } from './child-jobs.ts'
import type { Step } from './recorder.ts'
import { CallFailedError } from './step-errors.ts'
import type { StepRow } from './step-statements.ts'
import { decodeValue } from './step-values.ts'
import type { CallCounts } from './workflow-run.ts'
import type { StepCall, Workflow } from './workflow.ts'

interface Call {
  readonly type: 'call' | 'call-many'
  readonly kind: JobKind
  readonly options: unknown
  /** The children that come after the first `started`. */
  readonly chunks: (createChild: ChildFactory, started: number) => AsyncGenerator<ChildChunk, void>
}

/** `run.call(kind, input, options)`. */
export function prepareCall(
  workflow: Workflow,
  kind: JobKind,
  [input, options]: readonly unknown[],
): StepCall {
  async function* chunks(createChild: ChildFactory): AsyncGenerator<ChildChunk, void> {
    yield { children: [{ position: 0, job: await createChild(input) }], total: 1, isLast: true }
  }
  return createStepCall(workflow, { type: 'call', kind, options, chunks })
}

/** `run.callMany(kind, inputs, options)`. */
export function prepareCallMany(
  workflow: Workflow,
  kind: JobKind,
  [inputs, options]: readonly unknown[],
): StepCall {
  if (!isInputs(inputs)) throw new InvalidOptionError('inputs', inputs, NOT_ITERABLE)
  const chunks: Call['chunks'] = (createChild, started) => childChunks(inputs, createChild, started)
  return createStepCall(workflow, { type: 'call-many', kind, options, chunks })
}

const OPTIONS = ['name', 'delay', 'at', ...STAMPED_OPTIONS]
const NOT_ITERABLE =
  'pass an array of inputs, or another iterable. To start one job, use run.call().'
const NO_CHILDREN: CallCounts = { completed: 0, dead: 0, cancelled: 0 }
const CHILD_POLL_INTERVAL_MS = 250

function createStepCall(workflow: Workflow, { type, kind, options = {}, chunks }: Call): StepCall {
  const method = type === 'call' ? 'run.call()' : 'run.callMany()'
  const definition = definitionOf(kind)
  const { name = definition.name, ...settings } = checkCallOptions(method, options)
  const createChild = createChildFactory(workflow.host, kind, settings)
  return {
    name: checkName('step name', name),
    type,
    resultOf: ({ value }) => decodeValue(value),
    errorOf: ({ value }) => new CallFailedError(kind.name, decodeValue(value)),
    isFailure: ({ value, children }) =>
      type === 'call-many' && decodeValue<CallCounts>(value).completed < (children ?? 0),
    async work(step, row, isNew) {
      if (!row.is_starting) return workflow.waits.open({ step, row }, false)
      const oldIds = await retryChildren(workflow, row)
      // After a retry any child may be missing, because its record was deleted.
      const source = chunks(createChild, row.retried_after === null ? (row.children ?? 0) : 0)
      try {
        await start(workflow, { step, row, isNew, oldIds }, source)
      } finally {
        await source.return()
      }
    },
  }
}

function checkCallOptions(method: string, options: unknown): RawOptions {
  if (typeof options !== 'object' || options === null || !('dedup' in options))
    return checkOptions(method, options, OPTIONS)
  const rule = `${method} has no such option. A child belongs to one parent and starts only once. For a job that others share, use run.enqueue().`
  throw new InvalidOptionError('dedup', options.dedup, rule)
}

interface Start {
  readonly step: Step
  readonly row: StepRow
  readonly isNew: boolean
  /** By position, of children whose records were deleted. With the same ids their steps have the same keys. */
  readonly oldIds: ReadonlyMap<number, string>
}

/** Writes the children chunk by chunk, each together with their number so far, and opens the wait. */
async function start(
  workflow: Workflow,
  { step, row: startRow, isNew, oldIds }: Start,
  source: AsyncGenerator<ChildChunk, void>,
): Promise<void> {
  const { host, recorder, waits } = workflow
  let row = startRow
  while (row.is_starting) {
    const chunk = await nextChunk(workflow, step, source)
    if (chunk === undefined) return waits.dismiss()
    recorder.throwIfStopped()
    if (chunk.total === 0 && isNew) {
      waits.dismiss()
      return recorder.record(step, row, {
        outcome: 'completed',
        value: JSON.stringify(NO_CHILDREN),
      })
    }
    row = { ...startRow, children: chunk.total, is_starting: !chunk.isLast }
    const children = chunk.children.map(({ position, job }) => {
      const id = oldIds.get(position)
      return { position, job: id === undefined ? job : { ...job, id } }
    })
    await recorder.assertApplied(host.services.steps.call(host, row, children))
    recorder.log.lastRun = host.run
  }
  // Children of an earlier chunk or run may all have ended before the last one was written.
  waits.open({ step, row }, !isNew || row.type === 'call-many')
}

/** Undefined: an input was invalid, and the handler has received the error. Any other error fails the run. */
async function nextChunk(
  workflow: Workflow,
  step: Step,
  source: AsyncGenerator<ChildChunk, void>,
): Promise<ChildChunk | undefined> {
  try {
    const next = await inSection(
      `the inputs of ${describeValue(step.name)}`,
      () => source.next(),
      workflow,
    )
    return next.value ?? undefined
  } catch (error) {
    if (!isFinal(enqueueError(error))) throw error
    workflow.recorder.rejectCall(step, error)
    return undefined
  }
}

async function retryChildren(
  { host, recorder }: Workflow,
  { name, retried_after }: StepRow,
): Promise<Start['oldIds']> {
  const oldIds = new Map<number, string>()
  if (retried_after === null) return oldIds
  const { clock, steps } = host.services
  for (let after: number | null = -1; after !== null;) {
    recorder.throwIfStopped()
    const retried = await steps.retryChildren(host, { name, retried_after, after })
    if (retried.mustWait) await wait(clock, CHILD_POLL_INTERVAL_MS, host.stop.signal)
    for (const { position, child_id } of retried.deleted) oldIds.set(position, child_id)
    after = retried.next
  }
  return oldIds
}

function isInputs(value: unknown): value is Inputs {
  return isIterable(value)
}
