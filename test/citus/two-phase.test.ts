import type pg from 'pg'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import {
  defineJob,
  defineOutbox,
  defineStream,
  migrations,
  open,
  typed,
  verify,
  WaitTimeoutError,
} from '../../src/index.ts'
import type { Mill } from '../../src/index.ts'
import { startServer } from '../support/postgres-server.ts'
import { runSql } from '../support/sql.ts'
import { watchStatements } from '../support/statements.ts'
import { startCluster } from './cluster.ts'
import { citusInstallation } from './installation.ts'
import { createShop, eventually, type Shop } from './two-phase-shop.ts'

const cluster = await startCluster()
const { coordinator, nodes } = cluster
let shop: Shop
beforeAll(async () => {
  shop = await createShop(cluster)
})
afterAll(() => cluster.close())
afterEach(async () => {
  await nodes[0].sql('select').catch(() => nodes[0].start())
  await coordinator.recover()
})

const once = { input: typed<string>(), retry: { failures: 1 } }
const ship = defineJob('ship', once)
const replaced = defineJob('replaced', { ...once, dedup: () => 'key' })
const kept = defineJob('kept', { ...once, dedup: (name) => name, merge: 'keep' })
const review = defineJob('review', { ...once, signals: { approved: typed<string>() } })
const updates = defineOutbox('updates', {
  message: typed<string>(),
  key: () => 'key',
  onDead: 'continue',
})
const sales = defineStream('sales', { data: typed<string>() })

test('a failed commit keeps no order, whatever call shared its transaction', async () => {
  const { mill, schema } = await shop.open()
  const { id } = await mill.enqueue(review, '')
  await mill.enqueue(replaced, '')
  await mill.schedule('old', { every: '1d', kind: ship, input: '' })
  const running = await mill.enqueue(kept, 'running')
  await mill.claim({ kinds: [kept] })
  const calls: Record<string, (tx: pg.Client) => Promise<unknown>> = {
    enqueue: (tx) => mill.in(tx).enqueue(ship, ''),
    enqueueMany: (tx) => mill.in(tx).enqueueMany(ship, ['a', 'b']),
    replace: (tx) => mill.in(tx).enqueue(replaced, 'new'),
    send: (tx) => mill.in(tx).send(updates, ''),
    publish: (tx) => mill.in(tx).publish(sales, ''),
    signal: (tx) => mill.in(tx).signal(review, id, 'approved', ''),
    'SQL enqueue': (tx) => tx.query(`select ${schema}.enqueue('ship', '""')`),
    send_signal: (tx) =>
      tx.query(
        `select ${schema}.send_signal('review', 'approved', '""'::jsonb, job_id => '${id}')`,
      ),
    cancel_job: (tx) => tx.query(`select ${schema}.cancel_job('${id}')`),
    cancel: (tx) => mill.in(tx).jobs.cancel({ kind: replaced, dedupKey: 'key' }),
    'cancel a running job': (tx) => mill.in(tx).jobs.cancel(running.id),
    schedule: (tx) => mill.in(tx).schedule('new', { every: '1d', kind: ship, input: '' }),
    'remove a schedule': (tx) => mill.in(tx).schedules.remove('old'),
    async 'with immediate constraints'(tx) {
      await tx.query('set constraints all immediate')
      await mill.in(tx).enqueue(ship, '')
    },
    async 'as a replica'(tx) {
      await tx.query('set local session_replication_role = replica')
      await mill.in(tx).enqueue(ship, '')
    },
    'no call': async () => undefined,
  }
  const split: string[] = []
  for (const [name, call] of Object.entries(calls))
    if ((await shop.failCommit(call)) > 0) split.push(name)
  expect(split).toEqual(['no call'])
})

test('an ordinary owner installs, repairs and drops it, and the documented grants suffice', async () => {
  const urlOf = (role: string): string =>
    Object.assign(new URL(coordinator.url()), { username: role }).href
  for (const sql of [
    'create role boss login',
    'create role app login',
    'grant create on database postgres to boss',
  ])
    await coordinator.sql(sql)
  const names = { schema: `it's $body$`, prefix: 'A_' }
  await using tables = migrations(urlOf('boss'), names)
  await Promise.all([
    tables.up(),
    open(urlOf('boss'), { ...names, migrate: 'auto', logger: false }).then((each) => each.close()),
  ])
  await tables.grants('app')
  await coordinator.sql(`alter table "${names.schema}"."A_jobs" disable trigger "A_jobs_two_phase"`)
  expect(await tables.up()).toEqual({ applied: [] })
  expect((await verify(urlOf('app'), names)).disagreements).toEqual([])
  {
    await using mill = await open(urlOf('app'), { ...names, logger: false })
    expect(await shop.failCommit((tx) => mill.in(tx).enqueue(ship, ''), urlOf('app'))).toBe(0)
    await shop.transaction(
      async (tx) => [await shop.order(tx, 'granted'), await mill.in(tx).enqueue(ship, '')],
      urlOf('app'),
    )
    const records = `select from "${names.schema}"."A_pending_commits"`
    expect(await coordinator.sql(records)).toHaveLength(1)
    await eventually(async () => expect(await mill.claim({ kinds: [ship] })).toHaveLength(1))
    expect(await coordinator.sql(records)).toEqual([])
  }
  await shop.transaction((tx) => tx.query(`drop schema "${names.schema}" cascade`), urlOf('boss'))
  expect(await nodes[0].sql('select from pg_namespace where nspname = $1', [names.schema])).toEqual(
    [],
  )
})

/** Waits until the barrier has held back this many jobs, events and consumers. */
function held(schema: string, count: number): Promise<void> {
  const sql = `select distinct subject from ${schema}.pending_commits where problem = 'the transaction is still prepared'`
  return eventually(async () =>
    expect((await coordinator.sql(sql)).length).toBeGreaterThanOrEqual(count),
  )
}

async function delayFinding(mill: Mill): Promise<string | undefined> {
  return (await mill.health.attention()).find(({ rule }) => rule === 'commit-pending')?.message
}

test("work from the application's transaction waits for its crashed node, and other work does not", async () => {
  const { mill, schema } = await shop.open()
  const manual = defineJob('manual')
  const cleanup = defineJob('cleanup', { input: typed<unknown>() })
  const doomed = defineJob('doomed', { whenCancelled: cleanup })
  const started: string[] = []
  const note = (name: string): void => void started.push(name)
  await mill.enqueue(replaced, 'old')
  await mill.enqueue(kept, 'kept')
  await mill.enqueue(kept, 'kept by SQL')
  const cancelled = await mill.enqueue(doomed)
  const suspended = await mill.enqueue(review, 'suspended')
  const running = await mill.enqueue(review, 'running')
  const busy = new AbortController()
  const resumed = new Promise((resolve) => busy.signal.addEventListener('abort', resolve))
  await mill
    .worker({ concurrency: 5 })
    .handle(review, async (name, run) => {
      if (name === 'running') await resumed
      note(await run.waitFor('approved'))
    })
    .start()
  await eventually(async () =>
    expect(await mill.jobs.get(suspended.id)).toMatchObject({ state: 'pending', run: 1 }),
  )
  await mill.publish(sales, 'earlier event')
  // A worker publishes its kinds, which `add_job` needs.
  await mill
    .worker({ queues: ['unused'] })
    .handle(ship, note)
    .handle(kept, note)
    .start()

  await shop.crashInCommits(2, () =>
    Promise.all([
      shop.transaction(async (tx) => {
        const inside = mill.in(tx)
        await inside.enqueue(ship, 'plain')
        await inside.enqueue(manual)
        await inside.enqueue(replaced, 'replaced')
        await inside.enqueue(kept, 'kept')
        await inside.send(updates, 'message 1')
        await inside.publish(sales, 'event')
        await inside.signal(review, suspended.id, 'approved', 'signal when suspended')
        await inside.signal(review, running.id, 'approved', 'signal when running')
        await tx.query(
          `select ${schema}.add_job('kept', '"kept by SQL"'::jsonb, dedup_key => 'kept by SQL')`,
        )
        await tx.query(`select ${schema}.cancel_job('${cancelled.id}')`)
        await shop.gatedOrder(tx, 'first')
      }),
      shop.transaction(async (tx) => {
        await tx.query(
          `set constraints ${schema}.jobs_two_phase immediate; select ${schema}.add_job('ship', '"SQL"'::jsonb)`,
        )
        await shop.gatedOrder(tx, 'second')
      }),
    ]),
  )
  busy.abort()
  await mill.send(updates, 'message 2')
  await shop.transaction(async (tx) => [
    await shop.order(tx, 'other', 2),
    await mill.in(tx).enqueue(ship, 'other node'),
  ])
  await mill
    .worker()
    .handle(ship, note)
    .handle(replaced, note)
    .handle(kept, note)
    .handle(cleanup, () => note('hook'))
    .deliver(updates, note)
    .start()
  void mill
    .consume(sales, { as: 'reader' }, async (events) => events.forEach(({ data }) => note(data)))
    .catch(() => undefined)
  const unaffected = ['earlier event', 'other node']
  await eventually(() => expect(started.toSorted()).toEqual(unaffected))
  expect(await mill.claim({ kinds: [manual] })).toEqual([])
  expect(await mill.streams.read(sales)).toHaveLength(1)
  await coordinator.sql(
    `update ${schema}.pending_commits set recorded_at = now() - interval '1 minute'`,
  )
  await eventually(async () =>
    expect(await delayFinding(mill)).toContain(
      `2 on 127.0.0.1:${nodes[0].port} (failed to connect`,
    ),
  )

  await nodes[0].start()
  await held(schema, 10)
  expect(await shop.count('first')).toBe(0)
  expect(started.toSorted()).toEqual(unaffected)

  await coordinator.recover()
  const delayed = [
    'plain',
    'SQL',
    'replaced',
    'kept',
    'kept by SQL',
    'hook',
    'event',
    'message 1',
    'message 2',
    'signal when suspended',
    'signal when running',
  ]
  await eventually(() => expect(started.slice(2).toSorted()).toEqual(delayed.toSorted()))
  expect(started.indexOf('message 1')).toBeLessThan(started.indexOf('message 2'))
  await eventually(async () =>
    expect(await mill.claim({ kinds: [manual] })).toMatchObject([{ run: 1 }]),
  )
  expect(await delayFinding(mill)).toBeUndefined()
})

test("whatever follows a handler's transaction waits for its crashed node", async () => {
  const { mill, schema } = await shop.open()
  const credit = defineJob('credit', once)
  const flow = defineJob('flow', once)
  const seen: [string, number][] = []
  const look = async (name: string): Promise<void> =>
    void seen.push([name, await shop.count(name).catch(() => 0)])
  const worker = mill
    .worker({ concurrency: 5 })
    .handle(ship, look)
    .handle(credit, async (name, run) => {
      if (name === 'follow-up') await run.enqueue(ship, name)
      await run.transaction((tx) => shop.gatedOrder(tx, name))
    })
    .handle(flow, async (name, run) => {
      if (name === 'step') await run.transaction('write', (tx) => shop.gatedOrder(tx, name))
      else await run.call(credit, name, { name })
      await run.step('look', () => look(name))
    })
  const job = await mill.enqueue(credit, 'follow-up')
  await mill.enqueueMany(flow, ['step', 'child'])
  await mill.publish(sales, 'write')
  await shop.crashInCommits(4, async () => {
    await worker.start()
    void mill
      .consume(sales, { as: 'totals' }, ([event], tx) =>
        event?.data === 'write' ? shop.gatedOrder(tx, 'batch') : look('batch'),
      )
      .catch(() => undefined)
  })
  await mill.publish(sales, 'look')
  await nodes[0].start()
  await held(schema, 4)
  await expect(mill.jobs.wait(job.id, { timeout: '1500ms' })).rejects.toThrow(WaitTimeoutError)
  expect(seen).toEqual([])

  await coordinator.recover()
  await eventually(() => expect(seen).toHaveLength(4))
  expect(Object.fromEntries(seen)).toEqual({ 'follow-up': 1, step: 1, child: 1, batch: 1 })
  expect(await mill.jobs.wait(job.id)).toMatchObject({ state: 'completed', run: 1 })
})

test('maintenance deletes the records that no reader asks about', async () => {
  const { mill, schema } = await shop.open()
  await shop.transaction(async (tx) => [
    await shop.order(tx, 'unread'),
    await mill.in(tx).publish(sales, ''),
  ])
  const records = `select from ${schema}.pending_commits`
  expect(await coordinator.sql(records)).toHaveLength(1)
  await coordinator.recover()
  await mill
    .worker()
    .handle(ship, () => undefined)
    .start()
  await eventually(async () => expect(await coordinator.sql(records)).toEqual([]))
})

test('a single statement that writes an order and a job commits in two phases', async () => {
  const { schema } = await shop.open()
  await coordinator.sql(`with written as (insert into orders values (1, 'single') returning name)
    select ${schema}.enqueue('ship', '""') from written`)
  expect(
    await coordinator.sql(
      `select from ${schema}.pending_commits join pg_dist_transaction on starts_with(gid, name)`,
    ),
  ).toHaveLength(1)
})

test('serializable transactions do not conflict because of the triggers', async () => {
  const { mill } = await shop.open()
  async function enqueue(tx: pg.Client): Promise<void> {
    await tx.query('set transaction isolation level serializable; set constraints all immediate')
    await mill.in(tx).enqueue(ship, '')
  }
  await shop.transaction(async (tx) => [await enqueue(tx), await shop.transaction(enqueue)])
  expect(await mill.claim({ kinds: [ship], limit: 5 })).toHaveLength(2)
})

test('a node that does not respond delays only its own jobs', async () => {
  const { mill } = await shop.open()
  const started: string[] = []
  const enqueueOn = (node: number): Promise<unknown> =>
    shop.transaction(async (tx) => [
      await shop.order(tx, 'silent', node),
      await mill.in(tx).enqueue(ship, `node ${node}`),
    ])
  await enqueueOn(0)
  await enqueueOn(1)
  process.kill(nodes[0].pid, 'SIGSTOP')
  try {
    await mill
      .worker()
      .handle(ship, (name) => void started.push(name))
      .start()
    await eventually(() => expect(started).toEqual(['node 1']))
    await enqueueOn(2)
    await eventually(() => expect(started).toEqual(['node 1', 'node 2']))
  } finally {
    process.kill(nodes[0].pid, 'SIGCONT')
  }
  await eventually(() => expect(started).toContain('node 0'))
})

test('an open client follows when Citus is added after the last migration, and dropped again', async () => {
  await using server = await startServer({ native: citusInstallation() })
  const sql = (text: string): Promise<unknown[]> => runSql(server.url(), text)
  await using mill = await open(server.url(), { migrate: 'auto', logger: false })
  using statements = watchStatements('millrace')
  async function checksOfOneJob(): Promise<readonly string[]> {
    const before = statements.names.length
    await sql(`select millrace.enqueue('ship', '""')`)
    await eventually(async () => expect(await mill.claim({ kinds: [ship] })).toHaveLength(1))
    return statements.names.slice(before).filter((name) => /barrier|commits/.test(name))
  }
  expect(await checksOfOneJob()).toEqual([])

  await sql(`alter system set shared_preload_libraries = 'citus'`)
  await server.restart()
  await sql(`alter system set citus.enable_statistics_collection = off`)
  await sql(`alter system set citus.node_conninfo = 'sslmode=disable'`)
  await server.restart()
  await sql('create extension citus')
  await sql(`select citus_set_coordinator_host('127.0.0.1', ${server.port})`)
  expect(await checksOfOneJob()).not.toContain('confirm_commits')
  await using tables = migrations(server.url())
  await tables.up()
  expect(await checksOfOneJob()).toContain('confirm_commits')

  await shop.transaction((tx) => mill.in(tx).enqueue(ship, ''), server.url())
  await sql('drop extension citus cascade')
  expect(await mill.claim({ kinds: [ship] })).toHaveLength(1)
  await checksOfOneJob()
})

test('the job of a new schedule waits for the crashed node of its transaction', async () => {
  const { mill, schema } = await shop.open()
  await shop.crashInCommits(1, () =>
    shop.transaction(async (tx) => {
      await mill.in(tx).schedule('ada', { every: '1s', overlap: 'skip', kind: ship, input: 'ada' })
      await shop.gatedOrder(tx, 'ada')
    }),
  )
  await nodes[0].start()
  const seen: number[] = []
  await mill
    .worker()
    .handle(ship, async (name) => void seen.push(await shop.count(name)))
    .start()
  await held(schema, 1)
  await coordinator.recover()
  await eventually(() => expect(seen[0]).toBe(1))
  expect(await coordinator.sql(`select from ${schema}.consumers`)).toEqual([])
})
