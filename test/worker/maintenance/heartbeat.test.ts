import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit')
const guest = defineJob('guest')

test('a worker sends a heartbeat at its start and every minute, and none after its stop', async () => {
  await using t = await manualSetup()
  const { mill, sql, clock } = t
  const runs = gate()
  const readWorkers = async () => (await sql.query('select * from workers')).rows
  const worker = mill
    .worker({ queues: { mail: 3, rest: 9 }, concurrency: 12 })
    .handle(visit, (_, run) => runs.enter(run.id), { concurrency: 2 })
    .handle(guest, () => undefined)
  await worker.start()
  await until(async () => (await readWorkers()).length === 1)
  const startedAt = new Date(clock.now())
  expect(await readWorkers()).toEqual([
    {
      worker: worker.id,
      client: worker.id,
      login_refused_at: null,
      schema_version: expect.any(Number),
      stall: null,
      connections: null,
      started_at: startedAt,
      seen_at: startedAt,
      concurrency: 12,
      busy: 0,
      queues: { mail: 3, rest: 9 },
      kinds: { visit: 2, guest: null },
    },
  ])
  await mill.enqueue(visit, undefined, { queue: 'mail' })
  await until(() => runs.now === 1)
  clock.advance(60_000)
  await until(async () => (await readWorkers())[0].busy === 1)
  expect(await readWorkers()).toMatchObject([
    { started_at: startedAt, seen_at: new Date(clock.now()) },
  ])
  runs.open()
  await worker.stop()
  expect(await readWorkers()).toEqual([])
})

test('a slow heartbeat does not delay the next one', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  const { mill, sql, clock } = t
  const isReported = async () => (await mill.workers.list())[0]?.seenAt.getTime() === clock.now()
  await mill
    .worker()
    .handle(visit, () => undefined)
    .start()
  await until(isReported)
  const blocker = await t.session()
  await blocker.query('begin; select from workers for update')
  clock.advance(60_000)
  const { rows } = await blocker.query('select pg_backend_pid() as pid')
  await until(async () => {
    const blocked = 'select from pg_stat_activity where $1 = any (pg_blocking_pids(pid))'
    return (await sql.query(blocked, [rows[0].pid])).rowCount
  })
  clock.advance(2_000)
  await blocker.query('commit')
  await until(async () => (await mill.workers.list())[0]?.seenAt.getTime() === clock.now() - 2_000)

  clock.advance(58_000)
  expect(await until(isReported)).toBe(true)
})

test('the row of a worker that died stays for a day', async () => {
  await using t = await manualSetup()
  const { mill, sql, clock } = t
  await sql.query(
    `insert into workers (worker, started_at, seen_at, concurrency, busy, queues, kinds)
     values ('gone', $1, $1, 1, 1, '{}', '{}'), ('missed', $2, $2, 1, 1, '{}', '{}')`,
    [new Date(clock.now() - 86_400_001), new Date(clock.now() - 86_399_999)],
  )
  const names = async () => (await sql.query('select worker from workers order by 1')).rows
  const worker = mill.worker().handle(visit, () => undefined)
  await worker.start()
  await until(async () => (await names()).length === 2)
  expect(await names()).toEqual(expect.arrayContaining([{ worker: 'missed' }]))
  await worker.stop()
  expect(await names()).toEqual([{ worker: 'missed' }])
})

test('a heartbeat has the names of kinds and queues as they are', { tags: ['slow'] }, async () => {
  await using t = await setup()
  const queue = `a "queue", {} \\ é __proto__`
  const odd = defineJob('__proto__')
  const worker = t.mill.worker({ queues: [queue] }).handle(odd, () => undefined)
  await worker.start()
  await until(async () => {
    const { rows } = await t.sql.query('select queues::text, kinds::text from workers')
    expect(rows).toEqual([
      { queues: JSON.stringify({ [queue]: null }), kinds: '{"__proto__":null}' },
    ])
    return true
  })
})

test(
  'an idle worker with a listener sends its heartbeat and nothing else within a second',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const worker = t.mill.worker().handle(visit, () => undefined)
    await worker.start()
    using statements = watchStatements(t.schema)
    await statements.quiet(1_500)
    expect(statements.count('tell_worker')).toBeLessThanOrEqual(1)
    expect(statements.count('read_queues')).toBeLessThanOrEqual(3)
  },
)

test(
  'a worker that has stopped is visible for a day, and counts as alive nowhere',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const { mill, clock } = t
    const worker = await startAndStop(t)
    const stoppedAt = new Date(clock.now())
    const { id } = await mill.enqueue(visit)

    expect(await mill.workers.list()).toMatchObject([
      {
        id: worker,
        isAlive: false,
        isStopped: true,
        seenAt: stoppedAt,
        kinds: [{ name: 'visit' }],
      },
    ])
    expect((await mill.jobs.stats()).workers).toEqual({ alive: 0, slots: 0, busy: 0 })
    expect((await mill.jobs.explain(id)).reasons).toMatchObject([
      { code: 'no-worker', lastSeenAt: stoppedAt },
    ])
    clock.advance(60_000)
    expect(await mill.health.attention()).toMatchObject([
      { code: 'no-worker', message: expect.stringContaining('the last was seen 1 min ago') },
    ])
    clock.advance(86_400_000)
    expect(await mill.workers.list()).toEqual([])
  },
)

test(
  'a stop deletes stopped workers after a day, and keeps 1 000 of its replicas',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await startAndStop(t)
    await t.sql.query(`
    insert into stopped_workers (worker, started_at, stopped_at, concurrency, queues, kinds)
    select 'replica-' || n, started_at, stopped_at, 1, queues, kinds from stopped_workers, generate_series(1, 1100) n
    union all
    select age::text, started_at, stopped_at - age, 1, '{}', '{}'
    from stopped_workers, unnest(array[interval '23 hours', interval '25 hours']) age`)
    await startAndStop(t)

    const { rows } = await t.sql.query(
      `select count(*)::int, array_agg(worker) filter (where kinds::text = '{}') as others from stopped_workers`,
    )
    expect(rows).toEqual([{ count: 1_001, others: ['23:00:00'] }])
  },
)

async function startAndStop({ mill, sql }: ManualSetup): Promise<string> {
  const worker = mill.worker().handle(visit, () => undefined)
  await worker.start()
  await until(async () => (await sql.query('select from workers')).rowCount)
  await worker.stop()
  return worker.id
}
