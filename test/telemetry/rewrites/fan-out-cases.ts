import { defineHandlers, defineJob, typed } from '../../../src/index.ts'
import { onTestMill } from './case.ts'
import type { Case, Program } from './case.ts'

const document = defineJob('document', { queue: 'documents', group: 'acme' })
const page = defineJob('page', { input: typed<unknown>(), queue: 'documents' })

/** Returns how many pages start within the hour in which the parent has used up the rate of its group. */
function pagesInFirstHour(isLimited: boolean): Program {
  return onTestMill(async (mill, isRewritten) => {
    let started = 0
    const handlers = defineHandlers()
      .handle(page, () => void (started += 1))
      .handle(document, async (_, run) => {
        const options = isRewritten ? { group: isLimited ? run.group : null } : {}
        for (const number of [1, 2, 3]) await run.enqueue(page, number, options)
      })
    await mill.queues.limit('documents', { perGroup: { rate: { limit: 1, per: '1h' } } })
    await mill.enqueue(document)
    await mill.drain(handlers, { for: '10m' })
    return started
  })
}

export const FAN_OUT_CASES: readonly Case[] = [
  {
    code: 'missing-group',
    title: 'follow-ups beyond the rate of their tenant',
    advice: 'Pass { group: run.group }',
    program: pagesInFirstHour(true),
    wrong: 3,
    right: 0,
  },
  {
    code: 'missing-group',
    title: 'follow-ups that the rate must not delay',
    advice: 'pass { group: null }',
    program: pagesInFirstHour(false),
    right: 3,
  },
]
