import { defineJob, typed } from 'millrace'
import type { Scenario } from '../scenario.ts'
import type { Untyped } from '../values.ts'

export interface InngestSide {
  /** Runs a function to its end with Inngest's test engine, and returns its result. */
  execute(handler: (context: Untyped) => Promise<unknown>): Promise<unknown>
}

const job = defineJob('job', { result: typed<unknown>(), retry: { failures: 1 } })

export const inngestScenarios: readonly Scenario<InngestSide>[] = [
  {
    title: 'each step runs once, and returns its result',
    rows: ['`step.run`'],
    async peer({ execute, log, logged }) {
      const result = await execute(async ({ step }) => {
        const first = await step.run('first', () => (log('first'), 2))
        return step.run('second', () => (log('second'), first * 3))
      })
      return [result, await logged(2)]
    },
    async millrace({ mill, work, log, logged }) {
      await work(job, async (_, run) => {
        const first = await run.step('first', () => (log('first'), 2))
        return run.step('second', () => (log('second'), first * 3))
      })
      const done = await mill.jobs.wait((await mill.enqueue(job)).id)
      return [done.state === 'completed' && done.result, await logged(2)]
    },
    same: [6, ['first', 'second']],
  },
  {
    title: 'steps may share a name, whereas Millrace refuses the second',
    rows: ['`step.run`'],
    async peer({ execute, log, logged }) {
      await execute(async ({ step }) => {
        for (const page of [1, 2]) await step.run('page', () => log(page))
      })
      return logged(2)
    },
    async millrace({ mill, work, log, logged }) {
      await work(job, async (_, run) => {
        for (const page of [1, 2]) await run.step('page', () => log(page))
      })
      await mill.jobs.wait((await mill.enqueue(job)).id)
      return logged(1)
    },
    differs: { stated: 'Each step needs a unique name', peer: [1, 2], millrace: [1] },
  },
]
