import { expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from 'millrace'
import type { MistakeCode, Run } from 'millrace'
import { testMill } from 'millrace/testing'
import { poolOfFile } from '../support/file-database.ts'

const book = defineJob('book', { carry: 0, output: typed<number>() })
const CODE = 'checkpoint-in-emitting-step'

type Handler = (run: Run<typeof book>) => Promise<unknown>

async function startBook() {
  const mill = await testMill({ database: await poolOfFile() })
  const { id } = await mill.enqueue(book)
  /** Resolves to the chunks that a reader keeps. */
  async function complete(handler: Handler, allow: MistakeCode[] = []): Promise<number[]> {
    const handlers = defineHandlers({ allow }).handle(
      book,
      async (_, run) => void (await handler(run)),
    )
    await mill.drain(handlers, { for: '1h' })
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed' })
    let kept: { segment: string; index: number; data: number }[] = []
    for await (const event of mill.jobs.follow(book, id)) {
      if (event.type === 'data') kept.push(event)
      if (event.type === 'reset')
        kept = kept.filter(({ segment, index }) => segment !== event.segment || index < event.from)
    }
    return kept.map(({ data }) => data)
  }
  return Object.assign(mill, { id, complete })
}

const emitPages: Handler = async (run) => {
  while (run.carry < 2) {
    if (run.carry === 1 && run.number === 1) throw new Error('503')
    run.emit(run.carry)
    run.carry += 1
    await run.checkpoint()
  }
}

test('a checkpoint in a step that has emitted is refused, and corrected code loses no chunk', async () => {
  await using mill = await startBook()
  const inStep: Handler = (run) => run.step('pages', () => emitPages(run).catch(() => null))
  await expect(mill.complete(inStep)).rejects.toThrow(`Refused '${CODE}'`)
  await mill.jobs.reschedule(mill.id, { delay: 0 })
  expect(await mill.complete(emitPages)).toEqual([0, 1])
})

const resumed: Handler = (run) =>
  run.step('pages', async () => {
    for (let page = 0; page < run.carry; page += 1) run.emit(page)
    await emitPages(run)
  })

test('a step that emits the earlier parts again can allow its checkpoints', async () => {
  await using mill = await startBook()
  expect(await mill.complete(resumed, [CODE])).toEqual([0, 1])
})

const savePage: Handler = (run) => {
  run.carry += 1
  return run.checkpoint()
}

test.each<[string, Handler, number[]]>([
  ['outside steps', emitPages, [0, 1]],
  [
    'in a step without chunks',
    (run) => run.step('save', async () => void (await savePage(run))),
    [],
  ],
  [
    'in a step that is never repeated',
    (run) =>
      run.step('page', async (_key, { emit }) => void [emit(0), await savePage(run)], {
        atMostOnce: true,
      }),
    [0],
  ],
])('a checkpoint is accepted %s', async (_title, handler, chunks) => {
  await using mill = await startBook()
  expect(await mill.complete(handler)).toEqual(chunks)
})
