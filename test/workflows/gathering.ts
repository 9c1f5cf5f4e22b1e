import { expect } from 'vitest'
import { defineHandlers, defineJob, GiveUp, typed } from '../../src/index.ts'
import type { Handlers, Mill } from '../../src/index.ts'
import { collect } from '../support/collect.ts'

const page = defineJob('page', { input: typed<number>(), result: typed<string>() })
const book = defineJob('book', { result: typed<readonly string[]>() })

/** Page 2 gives up in its first run. */
export const GATHERING: Handlers<string> = defineHandlers()
  .handle(page, (number, run) => {
    if (number === 2 && run.number === 1) throw new GiveUp('torn')
    return `${run.member ?? 'page'} ${number}`
  })
  .handle(book, async (_input, run) => {
    const pages = await run.gather(page, [3, 2, 1])
    return run.step('join', () => collect(pages))
  })

/** Runs a fan-out on a worker with `GATHERING`, through a dead child, the deletion of the others, and a retry. */
export async function gatherWithRetry(mill: Mill): Promise<unknown> {
  const { id } = await mill.enqueue(book)
  expect(await mill.jobs.wait(id)).toMatchObject({ state: 'dead', error: { name: 'GiveUp' } })
  const completed = await collect(mill.jobs.list({ parent: id, state: 'completed' }))
  expect(await mill.jobs.remove(completed.map((job) => job.id))).toMatchObject({ applied: 2 })
  await mill.jobs.retry(id)
  const job = await mill.jobs.wait(id)
  return job.state === 'completed' ? job.result : job
}
