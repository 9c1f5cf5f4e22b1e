import { checkName, checkOptions } from '../../core/names.ts'
import { inSection } from '../../core/run-scope.ts'
import { InvalidOptionError, LeaseLostError, shown, ShutdownError } from '../../errors.ts'
import { isFinal } from '../run/final-errors.ts'
import { isOne } from '../run/run-values.ts'
import { controlErrorOf, GiveUp } from '../settle/control-errors.ts'
import { isShutdown } from '../settle/interruptions.ts'
import { encodedError } from '../settle/outcome.ts'
import type { Slot } from './outcome-queue.ts'
import type { Outcome, Step, StepRequest } from './recorder.ts'
import { StepFailedError } from './step-errors.ts'
import type { StepRow } from './step-statements.ts'
import { decodeValue, encodeResult } from './step-values.ts'
import type { Request, Workflow } from './workflow.ts'
import { isTableError } from '../settle/table-errors.ts'

/** `run.step(name, fn, options)`. */
export function stepRequest(workflow: Workflow, [name, fn, options]: readonly unknown[]): Request {
  const { host, recorder } = workflow
  const request = requestOf('run.step()', name, options)
  const call = guarded(workflow, request.name, fn)
  return {
    ...request,
    async work(step, row) {
      recorder.mustGoOn()
      let result: unknown
      try {
        result = await call(recorder.log.keyOf(host.id, step))
      } catch (error) {
        return recorder.record(step, row, failedForGood(workflow, error))
      }
      // If the result cannot be stored, the job is dead. The handler must not compensate a step that succeeded.
      return recorder.record(step, row, completed(workflow, step, result))
    },
  }
}

/** `run.transaction(name, fn, options)` and `run.transaction(name, db, fn, options)`. */
export function transactionRequest(
  workflow: Workflow,
  [name, ...rest]: readonly unknown[],
): Request {
  // A postgres.js `sql` is a function too. So the second argument decides.
  const db = rest.slice(0, typeof rest[1] === 'function' ? 1 : 0)
  const [fn, options] = rest.slice(db.length)
  const request = requestOf('run.transaction()', name, options)
  const given = [...db, guarded(workflow, request.name, fn)]
  return {
    ...request,
    async work(step, row) {
      workflow.recorder.mustGoOn()
      const transaction = transact(workflow, { step, row }, given)
      workflow.transactions.add(transaction)
      await transaction.finally(() => workflow.transactions.delete(transaction))
    },
  }
}

/** The writes of the step and its record are one commit. */
async function transact(
  workflow: Workflow,
  { step, row: begun }: { readonly step: Step; readonly row: StepRow },
  given: readonly unknown[],
): Promise<void> {
  const { host, recorder } = workflow
  const { id, run, leaseMs, services } = host
  let row = begun
  let slot: Slot = skip
  let isInDoubt = false
  try {
    await services.transact(
      {
        id,
        run,
        leaseMs,
        rollbackSignal: workflow.rollback.signal,
        record(runner, value) {
          const end_order = recorder.log.nextEnd()
          row = { ...begun, ...completed(workflow, step, value), end_order }
          // Some libraries repeat a transaction.
          slot(skip)
          slot = recorder.queue.reserve(end_order)
          return recorder.applied(services.steps.saveOn(runner, host, row))
        },
        async isRecorded() {
          isInDoubt = true
          const isCommitted = await services.steps.isCommitted(host, row)
          isInDoubt = false
          return isCommitted
        },
      },
      given,
    )
  } catch (error) {
    // The next run finds in the log whether it was committed.
    if (isInDoubt) throw error
    const outcome = failedForGood(workflow, error)
    slot(skip)
    return recorder.record(step, begun, outcome)
  }
  return recorder.recorded(step, row, slot)
}

function skip(): void {}

function requestOf(method: string, name: unknown, options: unknown = {}): StepRequest {
  const checked = checkName('step name', name)
  const { renamedFrom } = checkOptions(method, options, ['renamedFrom'])
  return {
    name: checked,
    type: 'step',
    renamedFrom: renamedFrom === undefined ? undefined : checkName('step name', renamedFrom),
    resultOf: ({ value }) => decodeValue(value),
    errorOf: ({ value }) => new StepFailedError(checked, decodeValue(value)),
  }
}

/** The function of a step. A workflow method inside of it would be left out in later runs, so it is refused. */
function guarded(
  { scope }: Workflow,
  name: string,
  fn: unknown,
): (argument: unknown) => Promise<unknown> {
  const section = `the step ${shown(name)}`
  if (typeof fn !== 'function') {
    throw new InvalidOptionError('fn', fn, `pass a function that does the work of ${section}.`)
  }
  return (argument) => inSection(section, (): unknown => fn(argument), scope)
}

function completed({ host }: Workflow, { name }: Step, result: unknown): Outcome {
  return { outcome: 'completed', value: encodeResult(name, result, host.services.maxPayload) }
}

/** The outcome of a step that gets no further attempt. Otherwise throws the error, so that the run fails. */
function failedForGood({ host }: Workflow, error: unknown): Outcome {
  const { reason } = host.stop
  const isStopped =
    reason instanceof ShutdownError ? isShutdown(error, host.stop) : reason !== undefined
  if (isStopped || isOne(error, LeaseLostError) || isTableError(error)) throw error
  const isLast = host.failures + 1 >= host.policy.failures
  if (!isLast && !isFinal(error) && !(controlErrorOf(error) instanceof GiveUp)) throw error
  return { outcome: 'failed', value: encodedError(error) }
}
