import { expect, test } from 'vitest'
import { createSequencers } from '../../../src/streams/publish/sequence.ts'
import { untilBlocked } from '../../support/blocked.ts'
import { executorOn } from '../../support/executor.ts'
import { gate } from '../../support/gate.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { beforeEach } from '../../support/lane.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import { proxyTo } from '../../support/proxy.ts'
import { numbered, orders, publishOn, range } from '../../support/streams.ts'
import { until } from '../../support/until.ts'

test('an event that was written first and committed last is read after those that were read before it', async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  await sql.query('begin')
  await publishOn(mill, sql, 1)
  await mill.publish(orders, { n: 2 })
  expect((await mill.streams.read(orders)).map(({ data }) => data.n)).toEqual([2])
  await sql.query('commit')
  await mill.publish(orders, { n: 3 })
  const read = await mill.streams.read(orders)
  expect(read.map(({ offset }) => offset)).toEqual([1, 2, 3])
  expect(read.map(({ data }) => data.n)).toEqual([2, 1, 3])
})

test('an event that was committed long after the scan position had passed it is found by a separate scan', async () => {
  await using bench = await manualSetup()
  const { mill, sql, clock } = bench
  await sql.query('begin')
  await publishOn(mill, sql, 0)
  for (const n of range(1, 4)) {
    clock.advance(300)
    await mill.publish(orders, { n })
    await mill.streams.read(orders)
  }
  await sql.query('commit')
  expect((await mill.streams.read(orders)).map(({ data }) => data.n)).toEqual([1, 2, 3, 4, 0])
})

test(
  'a read right after the commit of a long transaction finds its event, however busy the stream is',
  { tags: ['slow'] },
  async () => {
    await using bench = await setup()
    const { mill, sql } = bench
    const startedAt = performance.now()
    await sql.query('begin')
    await publishOn(mill, sql, 0)
    await until(async () => {
      await mill.publish(orders, { n: 1 })
      await mill.streams.read(orders)
      return performance.now() - startedAt > 800
    })
    for (let times = 0; times < 5; times += 1) await mill.streams.read(orders, { limit: 10_000 })
    await sql.query('commit')
    const read = await mill.streams.read(orders, { limit: 10_000 })
    expect(read.at(-1)?.data).toEqual({ n: 0 })
  },
)

test('an event published after a commit comes after the committed ones, however long their transaction took', async () => {
  await using bench = await manualSetup()
  const { mill, sql, clock } = bench
  await using executor = await executorOn(bench, clock)
  const lane = () => executor.lane('sequence')
  const sequencer = createSequencers({ clock, lane, scanLane: lane, isAnnounced: false }).of(
    orders.name,
  )
  await sql.query('begin')
  await publishOn(mill, sql, 0)
  for (const n of range(1, 4)) {
    clock.advance(300)
    await mill.publish(orders, { n })
    await sequencer.pass()
  }
  await sql.query('commit')
  await mill.publish(orders, { n: 5 })
  await sequencer.pass()
  expect((await mill.streams.read(orders)).map(({ data }) => data.n)).toEqual([1, 2, 3, 4, 0, 5])
})

test('if scans for late events had to wait for a connection, a normal pass still finds late events', async () => {
  await using bench = await manualSetup()
  const { mill, sql, clock } = bench
  await using executor = await executorOn(bench, clock)
  const lane = () => executor.lane('sequence')
  const scanLane = () => beforeEach(lane(), async () => clock.advance(900))
  const sequencer = createSequencers({ clock, lane, scanLane, isAnnounced: false }).of(orders.name)
  await sql.query('begin')
  await publishOn(mill, sql, 0)
  for (const n of range(1, 4)) {
    clock.advance(300)
    await mill.publish(orders, { n })
    await sequencer.pass()
  }
  for (let scans = 0; scans < 3; scans += 1)
    expect(await sequencer.scanForLate(true)).toBe('nothing')
  await sql.query('commit')
  expect(await sequencer.pass()).toMatchObject({ moved: 1 })
})

test('a scan for late events requested while another one is running sees events committed in between', async () => {
  await using bench = await manualSetup()
  const { mill, sql, clock } = bench
  await using executor = await executorOn(bench, clock)
  using responses = gate()
  const maintenance = executor.lane('maintenance')
  const sequencer = createSequencers({
    clock,
    lane: () => executor.lane('sequence'),
    scanLane: () => ({
      ...maintenance,
      async run(statement, params) {
        const rows = await maintenance.run(statement, params)
        await responses.enter('response')
        return rows
      },
    }),
    isAnnounced: false,
  }).of(orders.name)
  await sql.query('begin')
  await publishOn(mill, sql, 0)
  for (const n of range(1, 3)) {
    await mill.publish(orders, { n })
    await sequencer.pass()
    clock.advance(300)
  }
  const first = sequencer.scanForLate(false)
  await until(() => responses.now === 1)
  await sql.query('commit')
  const second = sequencer.scanForLate(false)
  responses.open()
  expect(await first).toBe('nothing')
  expect(await second).toBe('found')
})

test('a session that is killed while it assigns offsets leaves nothing behind, and others continue at once', async () => {
  await using bench = await setup()
  const { mill, sql, session } = bench
  await mill.publish(orders, { n: 1 })
  await mill.streams.read(orders)
  const stuck = await bench.session()
  await stuck.query('begin')
  await stuck.query(`select from sequence_events('orders', 0, 10, now(), false)`)
  await mill.publish(orders, { n: 2 })
  await stuck.query(`select from sequence_events('orders', 0, 10, now(), false)`)
  const { rows } = await stuck.query<{ pid: number }>('select pg_backend_pid() as pid')
  // A session that cannot lock the row returns and tries again; no statement waits in the database.
  const offset = mill.streams.offset(orders, await mill.publish(orders, { n: 3 }))
  await sql.query('select pg_terminate_backend($1)', [rows[0]?.pid])
  expect(await offset).toBe(3)
  expect((await mill.streams.read(orders)).map(({ data }) => data.n)).toEqual([1, 2, 3])
  expect(session).toBeTypeOf('function')
})

test('a process that stops while it assigns offsets blocks no other', async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using bench = await setup()
  await using stopped = await setup({ schema: bench.schema, database: proxy.url })
  await stopped.mill.publish(orders, { n: 1 })
  await stopped.mill.streams.read(orders)
  await bench.mill.publish(orders, { n: 2 })
  proxy.freeze()
  const never = stopped.mill.streams.read(orders).catch(() => undefined)
  const { mill } = bench
  const published = await mill.publish(orders, { n: 3 })
  expect(await mill.streams.offset(orders, published)).toBe(3)
  proxy.thaw()
  proxy.reset()
  await never
})

test("an open transaction of a stream's first publisher does not block the second", async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  await sql.query('begin')
  await publishOn(mill, sql, 1)
  const second = await mill.publish(orders, { n: 2 })
  expect(await mill.streams.offset(orders, second)).toBe(1)
  await sql.query('commit')
  expect((await mill.streams.read(orders)).map(({ data }) => data.n)).toEqual([2, 1])
})

test('two sessions that assign the first offsets of a stream at once never assign one twice', async () => {
  await using bench = await setup()
  const { mill, sql, session } = bench
  await mill.publishMany(orders, numbered(1, 10))
  const other = await session()
  await sql.query('begin')
  const sequence = `select moved, skipped from sequence_events('orders', 0, 5, now(), false)`
  expect((await sql.query(sequence)).rows).toEqual([{ moved: 5, skipped: false }])
  const waiting = other.query(sequence)
  await untilBlocked(sql)
  await sql.query('commit')
  expect((await waiting).rows).toEqual([{ moved: 0, skipped: true }])
  expect((await other.query(sequence)).rows).toEqual([{ moved: 5, skipped: false }])
  expect((await mill.streams.read(orders)).map(({ offset }) => offset)).toEqual(range(1, 10))
})

test('a stream whose row is locked is skipped without a wait', async () => {
  await using bench = await setup()
  const { mill, sql, session } = bench
  await mill.publish(orders, { n: 1 })
  await mill.streams.read(orders)
  await mill.publish(orders, { n: 2 })
  const other = await session()
  await sql.query('begin')
  const sequence = `select moved, skipped from sequence_events('orders', 0, 5, now(), false)`
  await sql.query(sequence)
  expect((await other.query(sequence)).rows).toEqual([{ moved: 0, skipped: true }])
  await sql.query('rollback')
  expect((await other.query(sequence)).rows).toEqual([{ moved: 1, skipped: false }])
})

test('without new events a pass takes no lock and no transaction id', async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  await mill.publish(orders, { n: 1 })
  await mill.streams.read(orders)
  await sql.query('begin')
  await sql.query(`select from sequence_events('orders', 0, 5, now(), false)`)
  const { rows } = await sql.query('select pg_current_xact_id_if_assigned()::text as id')
  expect(rows).toEqual([{ id: null }])
  await sql.query('rollback')
})

test('an idle transaction that holds a transaction id delays nothing', async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  await sql.query('begin')
  await sql.query('select pg_current_xact_id()')
  const published = await mill.publish(orders, { n: 1 })
  expect(await mill.streams.offset(orders, published)).toBe(1)
  await sql.query('commit')
})

test('a worker assigns offsets in a stream without readers', { tags: ['slow'] }, async () => {
  await using bench = await manualSetup()
  const { mill, sql, clock } = bench
  const { defineJob } = await import('../../../src/index.ts')
  await using worker = mill.worker().handle(defineJob('noop'), () => undefined)
  await worker.start()
  await mill.publishMany(orders, numbered(1, 12_000))
  await until(async () => {
    clock.advance(60_000)
    return (await sql.query('select from event_inbox limit 1')).rows.length === 0
  })
  expect(await mill.streams.list()).toMatchObject([{ head: 12_000 }])
})
