import postgres from 'postgres'
import { expect, test } from 'vitest'
import { setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { handleChats, loadPost } from './chats.ts'

test('the chat reads a message that arrives while it closes or completes, and starts again after its end', async () => {
  await using t = await setup()
  const sql = postgres(t.url, { max: 1 })
  await using _ = { [Symbol.asyncDispose]: () => sql.end() }
  const post = loadPost(t.mill, sql)
  const answered: string[] = []
  const isIdle = async () =>
    (await t.mill.jobs.count({ state: ['pending', 'running'] })).value === 0
  const whileClosing = ['while it closes']
  const whileCompleting = ['while it completes']
  const worker = t.mill.worker({
    middleware: [
      async (_job, next) => {
        const result = await next()
        if (result === undefined)
          for (const text of whileCompleting.splice(0)) await post('lobby', text)
        return result
      },
    ],
  })
  handleChats(worker, {
    idleMs: 0,
    answer: ({ text }) => void answered.push(text),
    close: async (room) => {
      for (const text of whileClosing.splice(0)) await post(room, text)
    },
  })
  await worker.start()

  await post('lobby', 'first')
  await until(isIdle)
  await post('lobby', 'after its end')
  await until(isIdle)

  expect(answered).toEqual(['first', 'while it closes', 'while it completes', 'after its end'])
  expect((await t.mill.jobs.count({ state: 'completed' })).value).toBe(2)
})
