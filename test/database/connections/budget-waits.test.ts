import { expect, test } from 'vitest'
import { defineJob, defineStream, typed } from '../../../src/index.ts'
import type { Run, Transaction } from '../../../src/index.ts'
import { testMill } from '../../../src/testing/index.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { slowUnless } from '../../support/tags.ts'
import { until } from '../../support/until.ts'
import { endOf } from '../../workflows/flows.ts'

const holder = defineJob('holder', { retry: { backoff: { type: 'fixed', base: 1 } } })
const book = defineJob('book', { timeout: '5s', lease: '1h', retry: { failures: 1 } })
const orders = defineStream('orders', { data: typed<number>() })

test.each<[string, (run: Run, work: () => Promise<void>) => Promise<void>]>([
  ['a job', (run, work) => run.transaction(work)],
  ['a step', (run, work) => run.transaction('book', work, { timeout: '4s' })],
])('the timeout of %s stands still while it waits for a connection', async (_, transact) => {
  await using t = await manualSetup({ connections: 4 })
  using log = notices(t.schema)
  using first = gate()
  using second = gate()
  let waiter: Run | undefined
  await t.mill
    .worker()
    .handle(holder, (_input, run) => run.transaction(() => first.enter('')))
    .handle(book, (_input, run) => transact((waiter = run), () => second.enter('')))
    .start()
  await t.mill.enqueue(holder)
  await until(() => first.now === 1)
  const { id } = await t.mill.enqueue(book)
  await until(() => waiter)
  const deadline = Number(waiter?.deadline)
  await until(() => (t.clock.advance(1), Number(waiter?.deadline) > deadline))
  t.clock.advance(10_000)
  expect(log.messages.join()).toContain('has waited a second')

  first.open()
  await until(() => second.now === 1)
  expect(Number(waiter?.deadline)).toBe(deadline + 10_001)
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'running', run: 1 })
  t.clock.advance(4_000)
  expect(await endOf(t, id)).toMatch(/^dead: .*timeout/i)
})

test('a run whose own transaction blocks its next one still times out', async () => {
  await using t = await manualSetup({ connections: 4 })
  using work = gate()
  let signal: AbortSignal | undefined
  const worker = t.mill.worker({ grace: 0 }).handle(holder, async (_, run) => {
    signal ??= run.signal
    await Promise.all(['a', 'b'].map((name) => run.transaction(name, () => work.enter(name))))
  })
  await worker.start()
  await t.mill.enqueue(holder, undefined, { timeout: '5s' })
  await until(() => work.now === 1)
  t.clock.advance(5_000)
  expect(signal?.reason).toMatchObject({ name: 'RunTimeoutError' })
})

test(
  'a wait for the connection of an embedded database does not count towards a timeout',
  { tags: ['slow'] },
  async () => {
    await using mill = await testMill()
    await mill.enqueueMany(book, [undefined, undefined, undefined])
    const worker = mill
      .worker()
      .handle(book, (_, run) => run.transaction(async () => mill.advance('3s')))
    await worker.run({ until: 'idle' })
    expect(await mill.jobs.count({ state: 'completed' })).toMatchObject({ value: 3 })
  },
)

for (const user of ['handler', 'consumer']) {
  test(
    `a session that the server has ended returns its permit, although its ${user} hangs`,
    slowUnless(user === 'handler'),
    async () => {
      await using t = await manualSetup({ connections: 4 })
      using hung = gate()
      const stop = new AbortController()
      const hang = async (tx: Transaction): Promise<void> => {
        const { rows } = await tx.query<{ pid: string }>('select pg_backend_pid()::text as pid')
        await hung.enter(rows[0]?.pid ?? '')
      }
      await t.mill
        .worker()
        .handle(holder, (_, run) => run.transaction(hang))
        .handle(book, (_, run) => run.transaction(async () => undefined))
        .start()
      await (user === 'handler' ? t.mill.enqueue(holder) : t.mill.publish(orders, 1))
      const consuming = t.mill.consume(orders, { as: 'books', signal: stop.signal }, (_, tx) =>
        hang(tx),
      )
      await until(() => hung.now === 1)
      const { id } = await t.mill.enqueue(book)
      await t.sql.query('select pg_terminate_backend($1)', [hung.names[0]])

      await endOf(t, id)
      expect([(await t.mill.jobs.get(id))?.state, hung.now]).toEqual(['completed', 1])
      stop.abort()
      hung.open()
      await Promise.allSettled([consuming])
    },
  )
}

test('a deadlock of a lock and the only connection costs one failure', async () => {
  await using t = await setup({ connections: 4 })
  const { mill } = t
  using locked = gate()
  const withLock = (work: () => Promise<void>) => mill.withLock('account', { ttl: '1m' }, work)
  const worker = mill
    .worker()
    .handle(holder, (_, run) => run.transaction(() => withLock(async () => undefined)))
    .handle(book, (_, run) =>
      withLock(() => locked.enter('').then(() => run.transaction(async () => undefined))),
    )
  await worker.start()
  const outer = await mill.enqueue(book, undefined, { timeout: '1m' })
  await until(() => locked.now === 1)
  const inner = await mill.enqueueMany(holder, [undefined, undefined, undefined], { lease: '3s' })
  await until(async () => (await mill.locks.list())[0]?.waiting)
  locked.open()

  const jobs = await Promise.all([outer, ...inner].map(({ id }) => mill.jobs.wait(id)))
  expect(jobs.map(({ state, run }) => `${state} ${run}`).toSorted()).toEqual([
    'completed 1',
    'completed 1',
    'completed 1',
    'completed 2',
  ])
})

test('jobs that take a lock before the only connection do not deadlock', async () => {
  await using t = await setup({ connections: 4 })
  const { mill } = t
  const enqueued = await mill.enqueueMany(holder, [undefined, undefined, undefined])
  await mill
    .worker()
    .handle(holder, (_, run) =>
      mill.withLock('account', { ttl: '1m' }, () => run.transaction(async () => undefined)),
    )
    .start()
  for (const { id } of enqueued)
    expect(await mill.jobs.wait(id)).toMatchObject({ state: 'completed', run: 1 })
})
