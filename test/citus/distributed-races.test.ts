import { setTimeout as pause } from 'node:timers/promises'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import {
  defineJob,
  defineOutbox,
  defineStream,
  migrations,
  openFleet,
  typed,
} from '../../src/index.ts'
import type { Fleet, Mill } from '../../src/index.ts'
import { collect } from '../support/collect.ts'
import { gate } from '../support/gate.ts'
import { startCluster } from './cluster.ts'
import type { Cluster } from './cluster.ts'
import { connectTo, distributedNamespace, holderOf, move } from './distributed.ts'
import { createShop, eventually } from './two-phase-shop.ts'
import type { Shop } from './two-phase-shop.ts'

const schema = 'race'
const kind = defineJob('race')
let cluster: Cluster
let shop: Shop

beforeAll(async () => {
  cluster = await startCluster()
  shop = await createShop(cluster)
  await distributedNamespace(cluster, schema)
}, 300_000)
afterAll(() => cluster.close())

async function openMember(
  database = cluster.coordinator.url(),
): Promise<{ fleet: Fleet; mill: Mill }> {
  const fleet = await openFleet({
    members: { race: { database, schema } },
    connections: 12,
    logger: false,
  })
  onTestFinished(() => fleet.close())
  return { fleet, mill: await fleet.get('race') }
}

/** `shop.crashInCommits` crashes that node. */
async function moveToFirstNode(): Promise<void> {
  const [to] = cluster.nodes
  if ((await holderOf(cluster, schema)) !== to) await move(cluster, schema, { to })
}

/** Enqueues directly and in transactions, before, during and after `fault`. */
async function enqueueAround(
  fault: () => Promise<unknown>,
): Promise<{ lost: string[]; errors: string[] }> {
  const { mill } = await openMember()
  const errors: string[] = []
  let isOver = false
  const writers = [
    () => mill.enqueue(kind),
    () => shop.transaction((tx) => mill.in(tx).enqueue(kind)),
  ]
  const confirmed = writers.map((): string[] => [])
  const writing = writers.map(async (enqueue, index) => {
    while (!isOver) {
      await enqueue().then(
        ({ id }) => confirmed[index]?.push(id),
        (error: unknown) => errors.push(String(error)),
      )
      await pause(index === 0 ? 10 : 100)
    }
  })
  const awaitWrites = (): Promise<unknown> =>
    Promise.all(
      confirmed.map((ids) => {
        const { length } = ids
        return eventually(() => expect(ids.length).toBeGreaterThan(length + 2))
      }),
    )
  await awaitWrites()
    .then(fault)
    .then(awaitWrites)
    .finally(() => (isOver = true))
  await Promise.all(writing)
  const stored = new Set((await collect(mill.jobs.list({ kind }))).map(({ id }) => id))
  return { lost: confirmed.flat().filter((id) => !stored.has(id)), errors }
}

test('the effect of run.transaction happens once if the holder crashes inside its commit', async () => {
  await moveToFirstNode()
  const { fleet, mill } = await openMember()
  const credit = defineJob('credit', { lease: '5s' })
  const { id } = await mill.enqueue(credit)
  const worker = fleet
    .worker()
    .handle(credit, (_, run) => run.transaction((tx) => shop.gatedOrder(tx, 'credit')))
  await shop.crashInCommits(1, () => worker.start())
  await cluster.nodes[0].start()
  await eventually(async () => {
    await cluster.coordinator.recover()
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed' })
  })
  expect(await shop.count('credit')).toBe(1)
})

test('a message does not overtake one that a crash of the holder has left prepared', async () => {
  await moveToFirstNode()
  const { fleet, mill } = await openMember()
  const mail = defineOutbox('mail', {
    message: typed<number>(),
    key: () => 'key',
    onDead: 'continue',
  })
  const other = defineJob('other')
  const delivered: number[] = []
  await fleet
    .worker({ poll: '1s' })
    .deliver(mail, (message) => void delivered.push(message))
    .handle(other, () => pause(1_500))
    .start()
  await shop.crashInCommits(1, () =>
    shop.transaction(async (tx) => [
      await mill.in(tx).send(mail, 1),
      await shop.gatedOrder(tx, 'mail'),
    ]),
  )
  await cluster.nodes[0].start()
  const { id } = await shop.transaction(async (tx) => {
    await mill.in(tx).send(mail, 2)
    return mill.in(tx).enqueue(other)
  })
  // The worker has reconnected, and has polled since.
  const completed = `select from ${schema}.all_jobs where id = $1 and state = 'completed'`
  await eventually(async () =>
    expect(await cluster.coordinator.sql(completed, [id])).toHaveLength(1),
  )
  expect(await cluster.coordinator.recover()).toBeGreaterThan(0)
  await eventually(() => expect(delivered).toEqual([1, 2]))
})

test('a logical move loses no job, and callers see no error', async () => {
  expect(await enqueueAround(() => move(cluster, schema, { mode: 'auto' }))).toEqual({
    lost: [],
    errors: [],
  })
})

test('a move that blocks writes waits for an open transaction, and loses no job', async () => {
  const { mill } = await openMember()
  await using tx = await connectTo(cluster.coordinator.url())
  await tx.query('begin')
  const { id } = await mill.in(tx).enqueue(kind)
  const result = await enqueueAround(async () => {
    const moving = move(cluster, schema)
    const waits = `select from pg_stat_activity where wait_event_type = 'Lock' and query like 'select citus_schema_move%'`
    await eventually(async () => expect(await cluster.coordinator.sql(waits)).toHaveLength(1))
    await tx.query('commit')
    await moving
  })
  expect(result).toEqual({ lost: [], errors: [] })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending' })
})

test('a move does not wait for the iterable of a bulk call, which may call its own namespace', async () => {
  const { mill } = await openMember()
  using moved = gate()
  async function* inputs<T>(item: T): AsyncGenerator<T> {
    yield* Array.from({ length: 5_001 }, () => item)
    await moved.enter('inputs')
    await mill.enqueue(kind)
  }
  const calls = Promise.all([
    mill.enqueueMany(defineJob('bulk', { queue: 'idle' }), inputs(undefined)),
    mill.publishMany(defineStream('bulk', { data: typed<number>() }), inputs({ data: 1 })),
  ])
  await eventually(() => expect(moved.now).toBe(2))
  const source = await holderOf(cluster, schema)
  const moving = move(cluster, schema)
  await eventually(async () => expect((await holderOf(cluster, schema)).port).not.toBe(source.port))
  await moving
  moved.open()
  expect((await calls).map(({ length }) => length)).toEqual([5_001, 5_001])
})

test('a move whose source crashes can be repeated, and loses no job', async () => {
  const source = await holderOf(cluster, schema)
  const { lost } = await enqueueAround(async () => {
    // The replication slot waits for this transaction, so the move cannot end before the crash.
    await using blocker = await connectTo(source.url())
    await blocker.query('begin; select pg_current_xact_id()')
    const moving = move(cluster, schema, { mode: 'auto' }).catch((error: unknown) => error)
    await eventually(async () =>
      expect(await source.sql('select from pg_replication_slots')).not.toEqual([]),
    )
    await source.restart('immediate')
    expect(await moving).toBeInstanceOf(Error)
    await cluster.coordinator.recover()
    await move(cluster, schema, { mode: 'auto' })
  })
  expect(lost).toEqual([])
})

test('a role that owns nothing enqueues and runs jobs, also from SQL', async () => {
  const { coordinator } = cluster
  await coordinator.sql('create role shop login')
  await using tables = migrations(coordinator.url(), { schema })
  await tables.grants('shop')
  const url = Object.assign(new URL(coordinator.url()), { username: 'shop' }).href
  const { fleet, mill } = await openMember(url)
  const plain = defineJob('plain')
  await fleet
    .worker()
    .handle(plain, () => undefined)
    .start()
  await shop.transaction(
    async (tx) => [
      await mill.in(tx).enqueue(plain),
      await tx.query(`select ${schema}.enqueue('plain')`),
    ],
    url,
  )
  await eventually(async () =>
    expect(await collect(mill.jobs.list({ kind: plain, state: 'completed' }))).toHaveLength(2),
  )
})

test('without the fence, a move loses confirmed jobs', async () => {
  const { sql } = cluster.coordinator
  const [fence] = await sql(`select pg_get_functiondef('${schema}.pin'::regproc) as text`)
  onTestFinished(async () => void (await sql(String(fence?.['text']))))
  await sql(
    `create or replace function ${schema}.pin() returns void language plpgsql as 'begin end'`,
  )
  expect((await enqueueAround(() => move(cluster, schema))).lost).not.toEqual([])
})

test('a step cancels its own job, and sets a schedule that fires', async () => {
  const { mill } = await openMember()
  const [leave, tick] = [defineJob('leave'), defineJob('tick')]
  const { id } = await mill.enqueue(leave)
  await mill
    .worker()
    .handle(leave, async (_, run) => {
      await run.transaction('leave', async (tx) => {
        await tx.jobs.cancel(run.id)
        await tx.schedule('tick', { every: '1s', kind: tick, overlap: 'allow' })
      })
      await run.sleep('rest', '1h')
    })
    .handle(tick, (_, run) =>
      run.transaction(async (tx) => void (await tx.schedules.remove('tick'))),
    )
    .start()
  await eventually(async () =>
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'cancelled' }),
  )
  await eventually(async () => expect(await mill.schedules.list()).toEqual([]))
})
