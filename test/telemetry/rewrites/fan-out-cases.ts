import { defineHandlers, defineJob, typed } from '../../../src/index.ts'
import { onTestMill } from './case.ts'
import type { Case, Program } from './case.ts'

const limits = { perGroup: { rate: { limit: 1, per: '1h' } } } as const
const document = defineJob('document', { queue: 'documents', group: 'acme', limits })
const page = defineJob('page', { input: typed<unknown>(), queue: 'documents' })

/** Returns how many pages start within the hour in which the parent has used up the rate of its group. */
function pagesInFirstHour(start: 'children' | 'follow-ups'): Program {
  return onTestMill(async (mill, isRewritten) => {
    let started = 0
    const handlers = defineHandlers()
      .handle(page, () => void (started += 1))
      .handle(document, async (_, run) => {
        const options = isRewritten ? { group: run.group } : {}
        if (start === 'children') await run.callMany(page, [1, 2, 3], options)
        else for (const number of [1, 2, 3]) await run.enqueue(page, number, options)
      })
    await mill.enqueue(document)
    await mill.drain(handlers, { for: '10m' })
    return started
  })
}

export const FAN_OUT_CASES: readonly Case[] = [
  ...(['children', 'follow-ups'] as const).map((start): Case => ({
    code: 'missing-group',
    title: `${start} beyond the rate of their tenant`,
    advice: 'Pass { group: run.group }',
    program: pagesInFirstHour(start),
    wrong: 3,
    right: 0,
  })),
  ...['Pass { group: run.group }', 'allow this warning'].map((advice): Case => ({
    code: 'missing-group',
    title: 'one child whose parent may have one job at a time',
    advice,
    program: onTestMill(async (mill, isRewritten) => {
      const perGroup = { concurrency: 1 }
      const build = defineJob('build', { queue: 'documents', group: 'a', limits: { perGroup } })
      const isAllowed = isRewritten && advice === 'allow this warning'
      const handlers = defineHandlers()
        .handle(page, () => undefined)
        .handle(
          build,
          async (_, run) => {
            await run.call(page, 1, isRewritten && !isAllowed ? { group: run.group } : {})
          },
          { allow: isAllowed ? ['missing-group'] : [] },
        )
      const { id } = await mill.enqueue(build)
      await mill.drain(handlers)
      return (await mill.jobs.get(id))?.state
    }),
    right: 'completed',
  })),
]
