import { checkBoolean } from '../../core/options.ts'
import type { RecordedError } from '../../core/recorded-error.ts'
import { asRefusal } from '../../core/refusal.ts'
import { sectionOf } from '../../core/run-scope.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { InvalidOptionError, describeValue } from '../../errors.ts'
import type { JobKind } from '../../jobs/define/kind.ts'
import { asFinal } from '../final-errors.ts'
import { GiveUp } from '../settle/control-errors.ts'
import { prepareCallMany } from './calls.ts'
import type { StepRow } from './step-statements.ts'
import type { ChildOutcome } from './workflow-run.ts'
import type { StepCall, Workflow } from './workflow.ts'
import { childResultOf, repeatChildrenAdvice } from './child-result.ts'

const PAGE_ROWS = { first: 50, max: 500 }

/** `run.gather(kind, inputs, options)`. It is recorded as a `callMany` (ADR 75). */
export function prepareGather(
  workflow: Workflow,
  kind: JobKind,
  [inputs, options]: readonly unknown[],
): StepCall {
  const call = prepareCallMany(workflow, { method: 'gather', kind }, [inputs, options])
  const hasSettled = typeof options === 'object' && options !== null && 'settled' in options
  const isSettled = hasSettled && checkBoolean('settled', options.settled)
  const read = isSettled ? readOutcomes : readResults
  return {
    ...call,
    resultOf: (row) => ({
      [Symbol.asyncIterator]: () => read(workflow, row),
      // Otherwise a handler or step that returns it would store an empty object.
      toJSON(): never {
        throw outsideStepError(row)
      },
    }),
  }
}

async function* readResults(workflow: Workflow, row: StepRow): AsyncGenerator<unknown, void> {
  for await (const child of readOutcomes(workflow, row)) {
    if (child.state !== 'completed') throw missingResultError(row, child.index)
    yield child.result
  }
}

async function* readOutcomes(workflow: Workflow, row: StepRow): AsyncGenerator<ChildOutcome, void> {
  const { host } = workflow
  // Every replay would repeat a read outside a step. The async context cannot tell: a shared limiter calls a task in
  // the context of another.
  if (workflow.recorder.attempts.size === 0) throw outsideStepError(row)
  let index = 0
  let max = PAGE_ROWS.first
  while (index < (row.children ?? 0)) {
    const page = await host.services.steps.readOutcomes(
      host,
      { name: row.name, after: index, max },
      transactionOf(workflow),
    )
    if (page.length === 0) throw missingResultError(row, index)
    for (const { child_id: id, position, state, value } of page) {
      if (position !== index + 1 || (state === 'completed' && value === null))
        throw missingResultError(row, index)
      const [copy] = childResultOf<readonly [RecordedError?]>(host, row.name, value ?? '[]')
      if (state !== 'completed') yield { index, id, state, error: copy ?? null }
      else if (copy === undefined)
        yield withoutResult(workflow, row, { index, id, state, result: copy })
      else yield { index, id, state, result: copy }
      index += 1
    }
    // The server reads `max` results even if it returns only a few large ones.
    max = Math.min(PAGE_ROWS.max, 2 * page.length)
  }
}

/**
 * The transaction in which to read, because a wait for a second connection could block it. If a limiter hides the
 * step, any open transaction of the run may be waiting for the read.
 */
function transactionOf({ scope, runners }: Workflow): Runner | undefined {
  const section = sectionOf(scope)
  return section === null ? [...runners.values()][0] : runners.get(section)
}

/**
 * A kind with a `result` stores at least null. So the child decides, not its kind: declaring `result` later gives it
 * none. Only reading `result` is refused, because a handler may need just the states and errors.
 */
function withoutResult({ host }: Workflow, { name }: StepRow, child: ChildOutcome): ChildOutcome {
  return Object.defineProperty(child, 'result', {
    enumerable: false,
    get() {
      const rule = `the child at index ${child.index} has no result, because its kind declared none when it ran. If you only wait for the children, do not read their results. Otherwise declare result in the kind. ${repeatChildrenAdvice(name)}`
      const error = asRefusal('missing-result', new InvalidOptionError('gather', name, rule))
      void host.refuse(error)
      throw error
    },
  })
}

function outsideStepError({ name }: StepRow): Error {
  const rule =
    'the results of run.gather() can be read only inside run.step() or run.transaction(name, fn). Move the loop into a step.'
  return asFinal(new InvalidOptionError('gather', name, rule))
}

function missingResultError({ name }: StepRow, index: number): GiveUp {
  return new GiveUp(
    `the result at index ${index} of ${describeValue(name)} was deleted with its job. It had no copy, because run.callMany() or a process of an earlier release handled that job. To run the children again, retry with { from: ${describeValue(name)} }.`,
  )
}
