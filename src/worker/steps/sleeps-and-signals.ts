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
import { checkWaitDuration, readTimeout, tryRead } from './arguments.ts'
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
    errorOf: (row) => timeoutError(workflow, row, until),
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
  const { value: endOf, invalid } = tryRead(() => readTimeout(timeout))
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
    errorOf: (row) => timeoutError(workflow, row, timeout),
    async work(step, startRow, isNew) {
      const end = endOf?.(startRow.started_at) ?? null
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

function timeoutError({ host }: Workflow, row: StepRow, timeout: unknown): WaitTimeoutError {
  const end = row.until ?? row.started_at
  const timeoutMs = Math.round(end - row.started_at)
  const text = isTime(timeout)
    ? `by ${new Date(end).toISOString()}. Catch this in the handler. A retry of the job waits again only if the handler passes a later time.`
    : `within ${ms(timeoutMs, { long: true })}. Catch this in the handler, or retry the job to wait again.`
  return new WaitTimeoutError(
    host.id,
    timeoutMs,
    `the signal ${describeValue(row.name)} did not arrive ${text}`,
  )
}
