import { checkOptions } from '../../core/options.ts'
import { encodeJson } from '../../core/json.ts'
import { checkName } from '../../core/names.ts'
import { recordError } from '../../core/recorded-error.ts'
import type { RecordedError } from '../../core/recorded-error.ts'
import { validate } from '../../core/schema.ts'
import { InvalidOptionError } from '../../errors.ts'
import { definitionOf } from '../../jobs/define/definition.ts'
import { signalSchema } from '../../jobs/define/signals.ts'
import { documentOf } from '../../jobs/inspect/records.ts'
import { signalLabel } from '../../jobs/workflow/send-signal.ts'
import { readTimeout, tryRead } from './arguments.ts'
import type { Outcome } from './recorder.ts'
import { saveStart } from './sleeps-and-signals.ts'
import { StepFailedError, withAdvice } from './step-errors.ts'
import type { StepCall, Workflow } from './workflow.ts'

interface Received {
  readonly signal: string
  readonly data?: unknown
}

const MAX_SIGNALS = 100
const DISCARD_SIGNAL =
  'A retry of the job reads the same signal again. To skip it, retry with discardSignals, or catch StepFailedError.'

/** `run.receive(name, signals, options)`. */
export function prepareReceive(
  workflow: Workflow,
  [stepName, names, options = {}]: readonly unknown[],
): StepCall {
  const { host } = workflow
  const definition = definitionOf(host.handled.kind)
  if (!Array.isArray(names) || names.length === 0 || names.length > MAX_SIGNALS) {
    const rule = `after the step name, pass an array of 1 to ${MAX_SIGNALS} signal names, as in run.receive('next event', ['add', 'checkout']).`
    throw new InvalidOptionError('signals', names, rule)
  }
  const name = checkName('step name', stepName)
  for (const each of names) signalSchema(definition, each)
  const signals = names.map(String)
  const accepts = JSON.stringify(signals)
  const { timeout } = checkOptions('run.receive()', options, ['timeout'])
  const { value: endOf, invalid } = tryRead(() => readTimeout(timeout))

  async function parse({ value }: Outcome): Promise<Received | null> {
    if (value === null) return null
    const { signal, data } = documentOf<Received>(value)
    const schema = signalSchema(definition, signal)
    return { signal, data: await validate(schema, signalLabel(definition.name, signal), data) }
  }

  /**
   * Data that this release rejects fails the run, since the next release may accept it. At the last
   * failure of the job the handler gets the error, and can continue with the next signal.
   */
  async function accept(arrived: Outcome): Promise<Outcome> {
    try {
      await parse(arrived)
      return arrived
    } catch (error) {
      if (host.failures + 1 < host.policy.failures) throw error
      return { ...arrived, outcome: 'failed', value: encodeJson(recordError(error)) }
    }
  }

  return {
    name,
    type: 'signal',
    hasTimeout: timeout !== undefined,
    invalid,
    accepts,
    resultOf: parse,
    // A manual retry repeats a timeout, unless the handler continued past it.
    isFailure: ({ value }) => value === null,
    errorOf({ value }) {
      const cause = documentOf<RecordedError>(value)
      return withAdvice(new StepFailedError(name, cause), DISCARD_SIGNAL)
    },
    async work(step, startRow, isNew) {
      // A later release of the handler may accept other signals.
      const hasChanged = startRow.accepts !== accepts
      const end = isNew ? (endOf?.(startRow.started_at) ?? null) : startRow.until
      const row = hasChanged ? await saveStart(workflow, { ...startRow, accepts }, end) : startRow
      workflow.waits.open({ step, row, signals, accept }, hasChanged)
    },
  }
}
