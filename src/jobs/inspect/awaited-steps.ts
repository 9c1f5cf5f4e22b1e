import type { Runner } from '../../database/connections/executor.ts'
import { MAX_SHOWN_STEPS } from './wait-errors.ts'
import { awaitedSteps } from './wait-statements.ts'
import type { AwaitedStepRow } from './wait-statements.ts'

/** What a call of `jobs.waitForStep` waits for. */
export interface AwaitedStep {
  readonly id: string
  readonly name: string
  readonly oldName: string | null
}

/** Reads all steps with one statement. The result has their order, with undefined for a wait that is not over. */
export async function readAwaitedSteps(
  runner: Runner,
  steps: readonly AwaitedStep[],
): Promise<readonly (AwaitedStepRow | undefined)[]> {
  const waits = steps.map(({ id, name, oldName }, index) => ({
    index,
    id,
    name,
    old_name: oldName,
  }))
  const rows = await runner.run(awaitedSteps, {
    waits: JSON.stringify(waits),
    // The extra name tells the error that its list is incomplete.
    max_names: MAX_SHOWN_STEPS + 1,
  })
  const rowAt = new Map(rows.map((row) => [row.index, row]))
  return steps.map((_step, index) => rowAt.get(index))
}
