import { expect, test } from 'vitest'
import { defineJob, defineOutbox, GiveUp, typed } from '../../../src/index.ts'
import type { QueueStats, Stats } from '../../../src/index.ts'
import { assertEachJobInOneTable, manualSetup, setup } from '../../support/mill.ts'
import { repeatUntilStopped } from '../../support/repeat.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit')
const guest = defineJob('guest', { queue: 'mail' })

const NONE = { value: 0, exact: true }

test('in an empty database all statistics are zero', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  expect(await t.mill.jobs.stats()).toEqual({
    at: new Date(t.clock.now()),
    total: {
      due: NONE,
      scheduled: NONE,
      retrying: NONE,
      paused: NONE,
      suspended: NONE,
      running: 0,
      dead: NONE,
      oldestDueAt: null,
      nextRetryAt: null,
      nextScheduledAt: null,
      perMinute: { completed: 0, failed: 0, enqueued: 0 },
    },
    queues: [],
    workers: { alive: 0, slots: 0, busy: 0 },
  })
})

test('each job counts once, in its state, by queue and kind', async () => {
  await using t = await manualSetup()
  const { mill, clock, sql } = t
  const since = new Date(clock.now())
  const inAnHour = new Date(clock.now() + 3_600_000)
  await mill.enqueue(visit)
  await mill.enqueue(visit, undefined, { priority: 'high' })
  for (const reason of [null, 'retry', 'recover', 'pause', 'release']) {
    const { id } = await mill.enqueue(visit, undefined, { delay: '1h' })
    await sql.query('update ready set reason = $2 where job_id = $1', [id, reason])
  }
  // Due again: it waits for nothing but a worker, whatever brought it back.
  const { id } = await mill.enqueue(visit)
  await sql.query(`update ready set reason = 'retry' where job_id = $1`, [id])
  await mill.enqueue(visit, undefined, { expires: '1s' })
  await mill.enqueue(guest)
  await mill.enqueue(guest)
  await mill.enqueue(guest)
  const [running, dead] = await mill.claim({ kinds: [guest], queues: ['mail'], limit: 2 })
  expect(running).toBeDefined()
  // After the claim, which would make the expired job dead.
  clock.advance(1_000)
  await dead?.fail(new Error('no'))

  const { total, queues } = await mill.jobs.stats()

  expect(queues).toEqual([
    {
      queue: 'default',
      kind: 'visit',
      due: { value: 3, exact: true },
      scheduled: { value: 2, exact: true },
      retrying: { value: 2, exact: true },
      paused: { value: 1, exact: true },
      suspended: NONE,
      running: 0,
      dead: NONE,
      oldestDueAt: since,
      nextRetryAt: inAnHour,
      nextScheduledAt: inAnHour,
      perMinute: { completed: 0, failed: 0, enqueued: 0 },
    },
    {
      queue: 'mail',
      kind: 'guest',
      due: { value: 1, exact: true },
      scheduled: NONE,
      retrying: NONE,
      paused: NONE,
      suspended: NONE,
      running: 1,
      dead: { value: 1, exact: true },
      oldestDueAt: since,
      nextRetryAt: null,
      nextScheduledAt: null,
      perMinute: { completed: 0, failed: 0, enqueued: 0 },
    },
  ])
  expect(total).toMatchObject({ due: { value: 4, exact: true }, running: 1, oldestDueAt: since })
})

test(
  'the next retry and the next scheduled job are the earliest of all queues',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const { mill, clock, sql } = t
    const start = clock.now()
    for (const [job, delay, reason] of [
      [visit, '20s', 'retry'],
      [visit, '40s', null],
      [guest, '30s', null],
      [guest, '50s', 'recover'],
      [guest, '10s', 'pause'],
    ] as const) {
      const { id } = await mill.enqueue(job, undefined, { delay })
      await sql.query('update ready set reason = $2 where job_id = $1', [id, reason])
    }
    // It waits for another message of its key.
    const webhooks = defineOutbox('webhooks', { message: typed<null>() })
    await mill.send(webhooks, null, { key: 'k' })
    const { total, queues } = await mill.jobs.stats()
    const at = (seconds: number) => new Date(start + seconds * 1_000)
    expect(total).toMatchObject({ nextRetryAt: at(20), nextScheduledAt: at(30) })
    expect(queues).toMatchObject([
      { kind: 'visit', nextRetryAt: at(20), nextScheduledAt: at(40) },
      { kind: 'webhooks', scheduled: { value: 1 }, nextRetryAt: null, nextScheduledAt: null },
      { kind: 'guest', nextRetryAt: at(50), nextScheduledAt: at(30) },
    ])
  },
)

test('a backlog is exact up to 100 000, and a lower bound beyond', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  const fill = (count: number) =>
    t.sql.query(
      `insert into ready (job_id, queue, kind, due_at, lease_ms, run, failures, priority)
       select gen_random_uuid()::text, 'default', 'visit', $1, 1, 0, 0, i % 10
       from generate_series(1, $2::int) i`,
      [new Date(t.clock.now()), count],
    )
  await t.mill.enqueue(visit, undefined, { delay: '1h' })
  await fill(100_000)
  expect(await only(t.mill.jobs.stats())).toMatchObject({
    due: { value: 100_000, exact: true },
    scheduled: { value: 1, exact: true },
  })
  await fill(1)
  expect(await only(t.mill.jobs.stats())).toMatchObject({
    due: { value: 100_001, exact: false },
    scheduled: { value: 1, exact: true },
  })
})

test(
  'all statistics are of one snapshot: while jobs move none is counted twice or left out',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { mill } = t
    const seen = new Set<number>()
    await mill.enqueueMany(
      visit,
      Array.from({ length: 50 }, () => undefined),
    )
    const moving = repeatUntilStopped(async () => {
      const claimed = await mill.claim({ kinds: [visit], limit: 20 })
      await Promise.all(claimed.map((each) => each.release()))
    })
    for (let read = 0; read < 100; read += 1) {
      const { total } = await mill.jobs.stats()
      seen.add(total.due.value + total.running)
    }
    await moving.stop()
    expect([...seen]).toEqual([50])
    await assertEachJobInOneTable(t.sql, t.schema)
  },
)

test(
  'throughput is what clients counted in the last minute, written every ten seconds',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const { mill, clock, sql } = t
    const flaky = defineJob('flaky', { input: typed<number>() })
    for (const n of [1, 2, 3]) await mill.enqueue(flaky, n)
    const handles = await mill.claim({ kinds: [flaky], limit: 3 })
    const rows = async () => (await sql.query('select * from rollups')).rows
    await handles[0]?.complete()
    await handles[1]?.retry({ error: new Error('again') })
    await handles[2]?.fail(new Error('never'))
    clock.advance(9_999)
    expect(await rows()).toEqual([])
    clock.advance(1)
    await until(async () => (await rows()).length === 1)
    const perMinute = { enqueued: 3, completed: 1, failed: 2 }
    expect(await rows()).toMatchObject([{ queue: 'default', kind: 'flaky', ...perMinute }])
    expect(await only(mill.jobs.stats())).toMatchObject({ perMinute })
    clock.advance(60_000)
    expect((await mill.jobs.stats()).total.perMinute).toEqual({
      enqueued: 0,
      completed: 0,
      failed: 0,
    })
  },
)

test(
  'a client writes its counts when it closes, for every way to enqueue and run',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const other = await setup({ schema: t.schema })
    const chain = defineJob('chain', { input: typed<number>() })
    const worker = other.mill.worker().handle(chain, async (left, run) => {
      if (left === 0) throw new GiveUp('no more')
      if (left > 1) await run.enqueue(chain, left - 1)
      else await run.transaction(async (tx) => tx.enqueue(chain, 0))
    })
    await worker.start()
    await other.mill.enqueueMany(chain, [3])
    await until(async () => (await t.mill.jobs.stats()).total.dead.value === 1)
    expect((await t.mill.jobs.stats()).total.perMinute.enqueued).toBe(0)
    await other.close()
    expect((await t.mill.jobs.stats()).total.perMinute).toEqual({
      enqueued: 4,
      completed: 3,
      failed: 1,
    })
  },
)

test(
  'an idle client writes no counts, and a repeated enqueue counts once',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const idle = await setup({ schema: t.schema })
    await idle.mill.jobs.stats()
    await idle.close()
    const producer = await setup({ schema: t.schema })
    const { id } = await producer.mill.enqueue(visit)
    await producer.mill.enqueue(visit, undefined, { id })
    await producer.close()
    const { rows } = await t.sql.query('select enqueued from rollups')
    expect(rows).toEqual([{ enqueued: 1 }])
  },
)

test('counts that could not be written are written later', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  const { mill, clock, sql } = t
  await mill.enqueue(visit)
  await sql.query('alter table rollups rename to hidden')
  clock.advance(10_000)
  await until(() => clock.timers === 1)
  await sql.query('alter table hidden rename to rollups')
  await mill.enqueue(visit)
  clock.advance(10_000)
  await until(async () => {
    const { rows } = await sql.query('select enqueued from rollups')
    return rows[0]?.enqueued === 2
  })
})

test(
  'workers with a heartbeat in the last two minutes count, with their slots',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const row = (worker: string, ago: number) =>
      t.sql.query(
        `insert into workers (worker, started_at, seen_at, concurrency, busy, queues, kinds)
       values ($1, $2, $2, 5, 2, '{}', '{}')`,
        [worker, new Date(t.clock.now() - ago)],
      )
    await row('lost', 120_000)
    await row('one', 119_999)
    await row('two', 0)
    const { workers } = await t.mill.jobs.stats()
    expect(workers).toEqual({ alive: 2, slots: 10, busy: 0 })

    // Busy slots follow the jobs at once, although the reports are older.
    for (let count = 0; count < 3; count += 1) await t.mill.enqueue(visit)
    await t.mill.claim({ kinds: [visit], limit: 3 })
    await t.sql.query(`update leases set worker = 'two'`)
    expect((await t.mill.jobs.stats()).workers.busy).toBe(3)

    await t.sql.query(`update workers set concurrency = 1 where worker = 'two'`)
    expect((await t.mill.jobs.stats()).workers).toEqual({ alive: 2, slots: 6, busy: 1 })
  },
)

/** The statistics of the only queue and kind. */
async function only(stats: Promise<Stats>): Promise<QueueStats | undefined> {
  const { queues } = await stats
  expect(queues).toHaveLength(1)
  return queues[0]
}
