import { expect, test } from 'vitest'
import { createConnectionBudget } from '../../../src/database/connections/connection-budget.ts'
import { IDLE_SWEEPS, LONG_IDLE_SWEEPS } from '../../../src/database/connections/idle-lanes.ts'
import type { Purpose } from '../../../src/database/connections/lane-traits.ts'
import { defineJob, defineStream, diagnose, open, typed } from '../../../src/index.ts'
import { boundTransaction } from '../../../src/worker/transaction/transaction-statements.ts'
import { executorOn } from '../../support/executor.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { createSmallRole } from '../../support/small-role.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const pay = defineJob('pay', { input: typed<number>() })
const keyed = defineJob('keyed', { input: typed<number>(), dedup: String })
const note = defineJob('note', { input: typed<number>() })
const orders = defineStream('orders', { data: typed<number>() })
const WAITED = 'has waited a second for a connection'
const range = (length: number): number[] => Array.from({ length }, (_, index) => index)

test.each([3, 0, 4.5, Infinity])(
  'a budget of %d is rejected with the minimum',
  async (connections) => {
    await expect(open('postgres://127.0.0.1:1/none', { connections })).rejects.toThrow('from 4 to')
  },
)

test.each([4, 7])(
  'with a budget of %d the server never refuses a connection, and calls from inside transactions get through',
  { tags: ['slow'] },
  async (connections) => {
    await using fixture = await setup()
    await using role = await createSmallRole(fixture, connections)
    using log = notices(fixture.schema)
    await using mill = await open(role.url, {
      schema: fixture.schema,
      connections,
      logger: false,
      allow: ['enqueue-outside-transaction'],
    })
    let [inside, maxInside, consumed] = [0, 0, 0]
    const worker = mill.worker({ concurrency: 20 }).handle(pay, async (n, run) => {
      await run.step('first', () => n)
      await run.transaction('second', async () => {
        maxInside = Math.max(maxInside, (inside += 1))
        await mill.enqueue(keyed, n % 3)
        await mill.publish(orders, n)
        await mill.jobs.get(run.id)
        await mill.jobs.stats()
        // More than one statement takes, so it would get a connection of its own.
        if (n === 0) await mill.enqueueMany(note, range(5_001))
        inside -= 1
      })
    })
    const stop = new AbortController()
    const consuming = mill.consume(
      orders,
      { as: 'books', signal: stop.signal },
      async (events) => void (consumed += events.length),
    )
    await worker.start()
    const jobs = await mill.enqueueMany(pay, range(20))
    await using _lock = await mill.lock('report', { ttl: '1m' })

    for (const { id } of jobs)
      expect(await mill.jobs.wait(id)).toMatchObject({ state: 'completed', run: 1 })
    await until(() => consumed === 20)
    stop.abort()
    await consuming
    expect(maxInside).toBeLessThanOrEqual(connections - 3)
    expect(log.messages.filter((message) => !message.includes(WAITED))).toEqual([])
    expect(JSON.stringify(await diagnose(fixture.url, { schema: fixture.schema }))).toContain(
      `1 worker may open ${connections}`,
    )
  },
)

test('leases are renewed while their runs wait for the only transaction connection', async () => {
  await using fixture = await manualSetup({ connections: 4 })
  const { mill, clock, sql } = fixture
  using runs = gate()
  using log = notices(fixture.schema)
  const jobs = await mill.enqueueMany(pay, range(3))
  const worker = mill.worker().handle(pay, (n, run) => run.transaction(() => runs.enter(String(n))))
  await worker.start()
  await until(() => runs.now === 1 && worker.running.length === 3)

  clock.advance(25_000)
  await until(
    async () =>
      (await sql.query(`select from leases where lease_ends_at > started_at + interval '80 s'`))
        .rowCount === 3,
  )

  runs.open()
  await until(
    async () => (await sql.query(`select from finished where run = 1`)).rowCount === jobs.length,
  )
  expect(runs.peak).toBe(1)
  expect(log.messages.filter((message) => message.includes(WAITED))).toHaveLength(1)
})

test(
  'a large enqueueMany waits for a locked key while a handler has the last connection',
  { tags: ['slow'] },
  async () => {
    await using t = await setup({ connections: 4 })
    using sent = watchStatements(t.schema)
    using runs = gate()
    const worker = t.mill
      .worker()
      .handle(pay, (_n, run) => run.transaction(() => runs.enter('pay')))
    await worker.start()
    await t.mill.enqueue(pay, 0)
    await until(() => runs.now === 1)
    await t.sql.query('begin')
    await t.mill.in(t.sql).enqueue(keyed, 0)
    const before = sent.count('place_keyed')
    const results = t.mill.enqueueMany(keyed, range(5_001))
    await Promise.race([results, until(() => sent.count('place_keyed') > before + 1)])
    await t.sql.query('commit')
    expect(await results).toHaveLength(5_001)
  },
)

test('a waiter evicts one holder, gets its permit in turn, and can give up', async () => {
  const budget = createConnectionBudget(5)
  const permits = [budget.tryAcquire(), budget.tryAcquire()]
  const evicted: number[] = []
  for (const [index, permit] of permits.entries()) permit?.offer(() => evicted.push(index))
  expect(budget.tryAcquire()).toBeUndefined()

  const first = new AbortController()
  const acquiring = budget.acquire(first.signal)
  expect(evicted).toEqual([0])
  first.abort(new Error('gave up'))
  await expect(acquiring).rejects.toThrow('gave up')
  const second = budget.acquire(new AbortController().signal)
  permits[0]?.release()
  permits[0]?.release()
  await second
  expect([evicted, budget.tryAcquire()]).toEqual([[0], undefined])
})

test.each([
  ['a producer', ['enqueue', 'read', 'enqueue many'], 1],
  ['a worker', ['enqueue', 'claim', 'maintenance', 'settle', 'renew', 'steps'], 2],
] as const)(
  '%s closes its idle connections, and the next enqueue needs no new one',
  async (_who, purposes, kept) => {
    await using fixture = await setup()
    await using executor = await executorOn(fixture)
    const pidOf = async (purpose: Purpose) =>
      (await executor.lane(purpose).run(boundTransaction, { idle_ms: '0' }))[0]?.pid
    const pids: unknown[] = []
    for (const purpose of purposes) pids.push(await pidOf(purpose))
    const session = await executor.sharedSessions.acquire(new AbortController().signal)
    executor.sharedSessions.release(session, true)
    const alive = async () =>
      (
        await fixture.sql.query('select pid from pg_stat_activity where pid = any ($1)', [pids])
      ).rows.map(({ pid }) => pid)

    for (let sweep = 0; sweep < IDLE_SWEEPS; sweep += 1) executor.sweep()

    await until(async () => session.isLost && (await alive()).length === kept)
    expect(await alive()).toContain(await pidOf('enqueue'))
    expect(await pidOf(purposes.at(-1) ?? 'enqueue')).toBeGreaterThan(0)
  },
)

test('an idle producer closes its last connection too, and the next call opens one', async () => {
  await using fixture = await setup()
  await using executor = await executorOn(fixture)
  async function pidAfter(sweeps: number) {
    for (let sweep = 0; sweep < sweeps; sweep += 1) executor.sweep()
    return (await executor.lane('enqueue').run(boundTransaction, { idle_ms: '0' }))[0]?.pid
  }
  const pid = await pidAfter(0)
  expect(await pidAfter(LONG_IDLE_SWEEPS - 1)).toBe(pid)
  expect(await pidAfter(LONG_IDLE_SWEEPS)).not.toBe(pid)
  const alive = 'select from pg_stat_activity where pid = $1'
  await until(async () => (await fixture.sql.query(alive, [pid])).rowCount === 0)
})
