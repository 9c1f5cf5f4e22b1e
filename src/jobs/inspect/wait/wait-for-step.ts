import { JsonText } from '../../../core/json-text.ts'
import type { Documents } from '../../../core/json-text.ts'
import { checkName } from '../../../core/names.ts'
import { checkOptions } from '../../../core/options.ts'
import { createBatcher } from '../../../database/connections/batcher.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import { ResultNotStoredError, UnknownJobError } from '../../../errors.ts'
import { readAwaitedSteps, waitUntil } from './wait.ts'
import type { AwaitedStep, WaitContext, WaitOptions } from './wait.ts'
import { documentOf } from '../records.ts'
import { StepNotReachedError } from './wait-errors.ts'
import type { AwaitedStepRow } from './wait-statements.ts'
import { unstoredReason } from '../../../core/unstored-result.ts'

/** Options for `mill.jobs.waitForStep`. */
export interface WaitForStepOptions extends WaitOptions {
  /**
   * An earlier name of the step, as in `run.step`. Jobs that recorded the step under that name
   * match too. Default: none.
   */
  renamedFrom?: string | undefined
}

/** The error for a step that failed or timed out. Its classes belong to the worker, which is a higher layer. */
export type StepErrorFactory = (name: string, row: AwaitedStepRow) => Error

interface StepWaitContext extends Omit<WaitContext, 'get'> {
  readonly runner: () => Runner
  /** Whether a job that a read has missed exists now. */
  readonly appearsLate: (id: string) => Promise<boolean>
  readonly documents: Documents
  readonly stepError: StepErrorFactory
}

const WAIT_BYTES = 500

/** `jobs.waitForStep`. */
export function createWaitForStep(
  context: StepWaitContext,
): (id: string, name: string, options?: WaitForStepOptions) => Promise<unknown> {
  const reads = createBatcher<AwaitedStep, AwaitedStepRow | undefined>({
    flush: (steps) => readAwaitedSteps(context.runner(), steps),
    bytes: () => WAIT_BYTES,
  })

  async function read(step: AwaitedStep): Promise<AwaitedStepRow | undefined> {
    const row = await reads.add(step)
    return row?.has_job === false && (await context.appearsLate(step.id)) ? reads.add(step) : row
  }

  return async (id, name, options = {}) => {
    const { renamedFrom } = checkOptions('waitForStep()', options, OPTIONS)
    const step = {
      id,
      name: checkName('step name', name),
      oldName: renamedFrom === undefined ? null : checkName('step name', renamedFrom),
    }
    const row = await waitUntil({ id, step, read: () => read(step) }, options, context)
    if (!row.has_job) throw new UnknownJobError(id)
    if (row.outcome === 'completed') {
      const reason = unstoredReason(row.value)
      if (reason !== undefined) throw new ResultNotStoredError(`the call "${name}"`, reason)
      const isText = context.documents === 'text'
      return isText && row.value !== null ? new JsonText(row.value) : documentOf(row.value)
    }
    if (row.outcome !== null || row.state === null) throw context.stepError(name, row)
    throw new StepNotReachedError(name, { id, state: row.state, steps: documentOf(row.names) })
  }
}

const OPTIONS = ['timeout', 'signal', 'renamedFrom']
