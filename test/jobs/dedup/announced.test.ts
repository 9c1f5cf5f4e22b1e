import { expect, test } from 'vitest'
import { typed } from '../../../src/core/schema.ts'
import { parseHint } from '../../../src/database/notifier/hint.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { defineJob } from '../../../src/jobs/define/kind.ts'
import { listen } from '../../support/hints.ts'
import { setup } from '../../support/mill.ts'
import { claimWithSql } from '../../support/transitions.ts'
import { storedText } from '../../../src/core/stored-queue.ts'

const greet = defineJob('greet', { input: typed<{ n: number }>() })

test('the notification of a job that is due now has its queue and its due time', async () => {
  await using t = await setup()
  const received = await listen(t)
  const { id } = await t.mill.enqueue(greet, { n: 1 }, { queue: 'two words' })
  const job = await t.mill.jobs.get(id)
  const hints = (await received()).map(parseHint)
  expect(hints).toEqual([{ type: 'due', queue: 'two words', dueAt: job?.createdAt.getTime() }])
})

test('a job due within the poll interval is announced with its due time, one due later is not announced', async () => {
  await using t = await setup()
  const received = await listen(t)
  const { id } = await t.mill.enqueue(greet, { n: 1 }, { delay: '20s' })
  await t.mill.enqueue(greet, { n: 2 }, { delay: '5m' })
  await t.mill.enqueue(greet, { n: 3 }, { at: new Date('2100-01-01T00:00:00Z') })
  const job = await t.mill.jobs.get(id)
  if (job?.state !== 'pending') throw new Error('the job does not wait')
  const hints = (await received()).map(parseHint)
  expect(hints).toEqual([{ type: 'due', queue: 'default', dueAt: job.dueAt.getTime() }])
  expect(job.dueAt.getTime() - job.createdAt.getTime()).toBe(20_000)
})

test('a statement with many jobs announces each queue once, with its earliest due time', async () => {
  await using t = await setup()
  const received = await listen(t)
  const inputs = Array.from({ length: 100 }, (_, n) => ({ n }))
  await t.mill.enqueueMany(greet, inputs, ({ n }) => ({
    queue: n % 2 === 0 ? 'even' : 'odd',
    delay: 1_000 + n,
  }))
  const hints = (await received()).map(parseHint).filter((hint) => hint?.type === 'due')
  expect(hints.map((hint) => storedText(hint?.queue ?? '')).toSorted()).toEqual(['even', 'odd'])
  const [even = 0, odd = 0] = ['even', 'odd'].map((queue) =>
    Number(hints.find((hint) => hint?.queue === queue)?.dueAt),
  )
  expect(odd - even).toBe(1)
})

test('a bulk enqueue of one kind announces its queue once, or not at all where polling is in time', async () => {
  await using t = await setup()
  const received = await listen(t)
  await t.mill.enqueueMany(greet, [{ n: 1 }, { n: 2 }], { delay: '5m' })
  const [first] = await t.mill.enqueueMany(greet, [{ n: 3 }, { n: 4 }], { delay: '20s' })
  const job = await t.mill.jobs.get(first?.id ?? '')
  if (job?.state !== 'pending') throw new Error('the job does not wait')
  const hints = (await received()).map(parseHint)
  expect(hints).toEqual([{ type: 'due', queue: 'default', dueAt: job.dueAt.getTime() }])
})

test('an enqueue that returned kept sends no notification', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(greet, { n: 1 })
  const received = await listen(t)
  await t.mill.enqueue(greet, { n: 1 }, { id })
  expect(await received()).toEqual([])
})

test("with wake: 'poll' an enqueue sends no notification", async () => {
  await using t = await setup({ wake: 'poll' })
  const received = await listen(t)
  await t.mill.enqueue(greet, { n: 1 })
  await t.mill.enqueueMany(greet, [{ n: 1 }, { n: 2 }])
  expect(await received()).toEqual([])
})

test("cancels and pauses are announced, also by a client with wake: 'poll'", async () => {
  await using t = await setup({ wake: 'poll' })
  const [plain, forced] = await t.mill.enqueueMany(greet, [{ n: 1 }, { n: 2 }])
  for (const job of [plain, forced]) await claimWithSql(t.sql, job?.id ?? '')
  const received = await listen(t)
  await t.mill.queues.pause('mail')
  await t.mill.queues.set('mail', { priority: 'low' })
  await t.mill.queues.resume('mail')
  await t.mill.jobs.cancel(plain?.id ?? '')
  await t.mill.jobs.cancel(forced?.id ?? '', { force: true })
  expect(await received()).toEqual([
    'queues',
    'queues',
    'queues',
    'cancel stranger',
    'cancel stranger',
  ])
})

test(
  'two schemas in one database do not receive the notifications of each other',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    await using other = await setup({ schema: t.schema, prefix: 'other_' })
    const received = await listen(t)
    await other.mill.enqueue(greet, { n: 1 })
    expect(await received()).toEqual([])
    expect(createNamespace(t.schema, 'other_').channel).not.toBe(createNamespace(t.schema).channel)
  },
)
