import { AsyncLocalStorage } from 'node:async_hooks'
import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from 'millrace'
import type { Run } from 'millrace'
import { testMill } from 'millrace/testing'
import { collect } from '../support/collect.ts'
import { poolOfFile } from '../support/file-database.ts'

const page = defineJob('page', { input: typed<number>(), result: typed<unknown>() })
const book = defineJob('book', { result: typed<unknown>() })

type BookRun = Run<typeof book>

const NAMED = { name: 'pages' }
const SETTLED = { name: 'pages', settled: true } as const

describe('gathered results', () => {
  test('are refused if the children ran without a declared result, until a retry runs them again', async () => {
    const undeclared = defineJob('page', { input: typed<number>() })
    await using mill = await testMill({ database: await poolOfFile() })
    const release = (kind: typeof undeclared | typeof page) =>
      defineHandlers()
        .handle(kind, (number) => `p${number}`)
        .handle(book, async (_input, run) => {
          const pages = await run.gather(kind, [1], NAMED)
          return run.step('read', () => collect<unknown>(pages).catch(() => 'caught'))
        })
    const { id } = await mill.enqueue(book)

    for (const kind of [undeclared, page]) {
      await expect(mill.drain(release(kind))).rejects.toThrow("Refused 'missing-result'")
      expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
      await mill.jobs.reschedule(id, { delay: 0 })
    }
    await mill.jobs.cancel(id)
    await mill.jobs.retry(id, { from: 'pages' })
    await mill.drain(release(page))
    expect(await mill.jobs.get(id)).toMatchObject({ result: ['p1'] })
  })

  test('are not needed to read the outcomes of a kind without a result, also after its jobs are deleted', async () => {
    const silent = defineJob('silent')
    await using mill = await testMill({ database: await poolOfFile() })
    const handlers = defineHandlers()
      .handle(silent, () => 'not stored')
      .handle(book, async (_input, run) => {
        const outcomes = await run.gather(silent, [undefined], SETTLED)
        return run.step('read', async () => {
          await mill.jobs.remove(
            (await collect(mill.jobs.list({ parent: run.id }))).map(({ id }) => id),
          )
          return JSON.stringify(await collect(outcomes), ['index', 'state'])
        })
      })
    const { id } = await mill.enqueue(book)
    await mill.drain(handlers)

    expect(await mill.jobs.get(id)).toMatchObject({ result: '[{"index":0,"state":"completed"}]' })
  })

  // As a shared limiter does, it calls a task in an async context that is not that of its step.
  const inOtherContext = AsyncLocalStorage.snapshot()

  test.each<[string, (run: BookRun, read: () => Promise<string>) => Promise<unknown>]>([
    ['behind a shared limiter', (run, read) => run.step('read', () => inOtherContext(read))],
    ['in a transaction', (run, read) => run.transaction('read', read)],
    [
      'in a transaction behind a shared limiter',
      (run, read) => run.transaction('read', () => inOtherContext(read)),
    ],
  ])('can be read %s, with a single connection', async (_title, inStep) => {
    await using mill = await testMill()
    const handlers = defineHandlers()
      .handle(page, (number) => `p${number}`)
      .handle(book, async (_input, run) => {
        const pages = await run.gather(page, [2, 1])
        return inStep(run, async () => (await collect(pages)).join())
      })
    const { id } = await mill.enqueue(book)
    await mill.drain(handlers)

    expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', result: 'p2,p1' })
  })
})
