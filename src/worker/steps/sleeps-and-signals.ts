import ms from 'ms'
import { checkOptions } from '../../core/options.ts'
import { checkInstant, isTime } from '../../core/time/instant.ts'
import { checkName } from '../../core/names.ts'
import { validate } from '../../core/schema.ts'
import { InvalidOptionError, describeValue, WaitTimeoutError } from '../../errors.ts'
import { definitionOf } from '../../jobs/define/definition.ts'
import { signalSchema } from '../../jobs/define/signals.ts'
import { documentOf } from '../../jobs/inspect/records.ts'
import { signalLabel } from '../../jobs/workflow/send-signal.ts'
import { checkWaitDuration, tryRead } from './arguments.ts'
import type { Outcome } from './recorder.ts'
import type { StepRow } from './step-statements.ts'
import type { StepCall, Workflow } from './workflow.ts'

// The end of a sleep or a timeout is recorded when it starts, so a release with another duration does
// not change it.

const NAME_FIRST = "pass a name and then the time, as in run.sleep('before the reminder', '1d')."

/** `run.sleep(name, until)`. */
export function prepareSleep(workflow: Workflow, [name, until]: readonly unknown[]): StepCall {
  if (until === undefined) throw new InvalidOptionError('until', until, NAME_FIRST)
  const checked = checkName('step name', name)
  const { value: end = null, invalid } = tryRead(() =>
    isTime(until)
      ? checkInstant('until', until)
      : workflow.host.services.clock.now() + checkWaitDuration('until', until),
  )
  return {
    name: checked,
    invalid,
    type: 'sleep',
    resultOf: () => undefined,
    errorOf: (row) => timeoutError(workflow, row),
    async work(step, startRow, isNew) {
      const row = isNew ? await saveStart(workflow, startRow, end) : startRow
      workflow.waits.open({ step, row }, false)
    },
  }
}

/** `run.waitFor(name, options)`. */
export function prepareWaitFor(
  workflow: Workflow,
  [args, options = {}]: readonly unknown[],
): StepCall {
  const { host } = workflow
  const { kind } = host.handled
  const schema = signalSchema(definitionOf(kind), args)
  const name = String(args)
  const { timeout } = checkOptions('run.waitFor()', options, ['timeout'])
  const { value: timeoutMs = null, invalid } = tryRead(() =>
    timeout === undefined ? null : checkWaitDuration('timeout', timeout),
  )
  function parse({ value }: Outcome): unknown {
    return validate(schema, signalLabel(kind.name, name), documentOf(value))
  }

  /** Data that this release rejects is not recorded, and the run fails. A later signal of the name can correct it. */
  async function accept(first: Outcome): Promise<Outcome> {
    try {
      await parse(first)
      return first
    } catch {
      const latest = { ...first, ...(await host.services.steps.latestSignal(host, name)) }
      await parse(latest)
      return latest
    }
  }

  return {
    name,
    type: 'signal',
    hasTimeout: timeout !== undefined,
    invalid,
    resultOf: parse,
    errorOf: (row) => timeoutError(workflow, row),
    async work(step, startRow, isNew) {
      const end = timeoutMs === null ? null : startRow.started_at + timeoutMs
      const row = isNew ? await saveStart(workflow, startRow, end) : startRow
      workflow.waits.open({ step, row, accept }, isNew)
    },
  }
}

export async function saveStart(
  { recorder }: Workflow,
  startRow: StepRow,
  end: number | null,
): Promise<StepRow> {
  const row = { ...startRow, until: end === null ? null : Math.round(end) }
  await recorder.save(row)
  return row
}

function timeoutError({ host }: Workflow, { name, started_at, until }: StepRow): WaitTimeoutError {
  const timeoutMs = Math.round((until ?? started_at) - started_at)
  return new WaitTimeoutError(
    host.id,
    timeoutMs,
    `the signal ${describeValue(name)} did not arrive within ${ms(timeoutMs, { long: true })}. Catch this in the handler, or retry the job to wait again.`,
  )
}
