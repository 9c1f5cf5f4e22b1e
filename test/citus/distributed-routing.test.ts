import { rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Pool } from 'pg'
import postgres from 'postgres'
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest'
import { defineJob, open, openFleet, typed } from '../../src/index.ts'
import type { Fleet, Mill } from '../../src/index.ts'
import { gate } from '../support/gate.ts'
import { startServer } from '../support/postgres-server.ts'
import { runSql } from '../support/sql.ts'
import { signalAll, startStandby } from '../support/standby.ts'
import { watchStatements } from '../support/statements.ts'
import { SETTINGS, startCluster } from './cluster.ts'
import type { CitusServer, Cluster } from './cluster.ts'
import { connectTo, distributedNamespace, holderOf, move } from './distributed.ts'
import { citusInstallation } from './installation.ts'
import { eventually } from './two-phase-shop.ts'

const task = defineJob('task', { input: typed<number>() })
const options = { schema: 'one', logger: false } as const
const OWN_SESSIONS = `from pg_stat_activity where application_name like 'millrace %'`
// So that only a notification starts a job in time.
const NO_POLL = { poll: '30s', concurrency: 4 } as const

let cluster: Cluster
let url: string
let fleet: Fleet
/** Three clients of the namespace `one`. */
let mills: readonly [pg: Mill, postgresJs: Mill, member: Mill]
let counter = 0

beforeAll(async () => {
  cluster = await startCluster()
  url = cluster.coordinator.url()
  for (const schema of ['one', 'two']) await distributedNamespace(cluster, schema)
}, 300_000)
afterAll(() => cluster.close())
afterEach(closeClients)

async function openClients(): Promise<void> {
  const database = new Pool({ connectionString: url })
  const members = { one: { database, schema: 'one' }, two: { database, schema: 'two' } }
  fleet = await openFleet({ members, logger: false, connections: 8 })
  mills = await Promise.all([open(url, options), open(postgres(url), options), fleet.get('one')])
}

async function closeClients(): Promise<void> {
  await Promise.all([mills[0].close(), mills[1].close(), fleet.close()])
}

/** Returns the inputs of all runs. */
async function startWorkers(): Promise<number[]> {
  await openClients()
  const ran: number[] = []
  const handler = (input: number): void => void ran.push(input)
  for (const mill of mills.slice(0, 2)) await mill.worker(NO_POLL).handle(task, handler).start()
  await fleet.worker(NO_POLL).handle(task, handler).start()
  return ran
}

async function expectWorking(some: readonly Mill[] = mills): Promise<void> {
  await Promise.all(
    some.map(async (mill) => {
      const { id } = await mill.enqueue(task, ++counter)
      await expect
        .poll(async () => (await mill.jobs.get(id))?.state, { timeout: 15_000, interval: 200 })
        .toBe('completed')
    }),
  )
}

/** Enqueues through all clients during `change`. Expects no error, and one run of each job. */
async function underWrites(change: () => Promise<unknown>): Promise<void> {
  const ran = await startWorkers()
  await using tx = await connectTo(url)
  const writers = [
    ...mills.map((mill) => (input: number) => mill.enqueue(task, input)),
    ...mills.map(
      (mill) => (input: number) => mill.enqueue(task, input, { dedup: { key: `${input}` } }),
    ),
    (input: number) => mills[0].enqueueMany(task, [input]),
    async (input: number) => [
      await tx.query('begin'),
      await mills[2].in(tx).enqueue(task, input),
      await tx.query('commit'),
    ],
  ]
  const confirmed: number[] = []
  const done = new AbortController()
  await Promise.all([
    change().finally(() => done.abort()),
    ...writers.map(async (write) => {
      for (let isLast = false; !isLast; await sleep(150)) {
        isLast = done.signal.aborted
        const input = ++counter
        await write(input)
        confirmed.push(input)
      }
    }),
  ])
  await eventually(async () => {
    expect(
      await cluster.coordinator.sql('select from one.ready union all select from one.leases'),
    ).toEqual([])
  })
  expect(ran.toSorted((a, b) => a - b)).toEqual(confirmed.toSorted((a, b) => a - b))
}

async function untilMoveLock(server: CitusServer, state: 'granted' | 'not granted'): Promise<void> {
  const sql = `select from pg_locks where locktype = 'advisory' and objsubid = 8 and mode = 'ExclusiveLock' and ${state}`
  await eventually(async () => expect(await server.sql(sql)).not.toEqual([]))
}

test('a polling worker finds a new group among many with delayed jobs', async () => {
  await openClients()
  using sent = watchStatements('two')
  await using mill = await open(url, { ...options, schema: 'two', wake: 'poll' })
  const reminder = defineJob('reminder', { input: typed<number>(), queue: 'reminders' })
  const users = Array.from({ length: 2_100 }, (_, user) => user)
  await mill.enqueueMany(reminder, users, (user) => ({ group: `${user}`, delay: '7d' }))
  const ran: number[] = []
  await mill
    .worker({ queues: ['reminders'] })
    .handle(reminder, (user) => void ran.push(user))
    .start()
  await expect.poll(() => sent.count('sweep_queues'), { timeout: 30_000 }).toBeGreaterThan(1)
  await mill.enqueue(reminder, 7, { group: '7' })
  await expect.poll(() => ran, { timeout: 15_000 }).toEqual([7])
})

test('jobs are enqueued, claimed and settled without the coordinator, and close() leaves no connection', async () => {
  const { coordinator, nodes } = cluster
  await startWorkers()
  await expectWorking()
  const sessions = await coordinator.sql(`select application_name as name, query ${OWN_SESSIONS}`)
  expect(
    sessions.filter(({ name }) => !/ (?:enqueue|listen|wake-up proof)$/.test(String(name))),
  ).toEqual([])
  expect(sessions.filter(({ query }) => String(query).includes('"one".'))).toEqual([])
  await closeClients()
  for (const server of [coordinator, ...nodes])
    await eventually(async () =>
      expect(await server.sql(`select query ${OWN_SESSIONS}`)).toEqual([]),
    )
})

test("a node's crash stops only its own namespaces, until it is back", async () => {
  await startWorkers()
  const holder = await holderOf(cluster, 'one')
  await holder.crash()
  try {
    await expect(mills[2].queues.list()).rejects.toMatchObject({ retryable: true })
    await (await fleet.get('two')).close()
    await expectWorking([await fleet.get('two')])
  } finally {
    await holder.start()
  }
  await expectWorking()
})

test('a silent node stops only its own namespaces, also after it has taken transaction sessions', async () => {
  await startWorkers()
  const [holder, two] = [await holderOf(cluster, 'one'), await fleet.get('two')]
  const bill = defineJob('bill')
  using silence = gate()
  await fleet
    .worker({ concurrency: 8 })
    .handle(bill, (_, run) =>
      silence.enter('bill').then(() => run.transaction(async () => undefined)),
    )
    .start()
  const stalled = await Promise.all(Array.from({ length: 6 }, () => mills[2].enqueue(bill)))
  await eventually(() => expect(silence.now).toBe(6))
  await using tx = await connectTo(url)
  await using timed = await connectTo(url)
  await timed.query(`begin; select one.enqueue('idle'); set local statement_timeout = 200`)
  signalAll(holder, 'SIGSTOP')
  try {
    silence.open()
    await expect(timed.query(`select one.enqueue('idle')`)).rejects.toThrow('statement timeout')
    // The barrier asks every node about this commit.
    await tx.query('begin')
    const { id } = await two.in(tx).enqueue(bill)
    await tx.query('commit')
    await expect
      .poll(() => two.jobs.get(id), { timeout: 20_000 })
      .toMatchObject({ state: 'completed' })
    await two.close()
    await expectWorking([await fleet.get('two')])
  } finally {
    signalAll(holder, 'SIGCONT')
  }
  for (const { id } of stalled)
    expect(await mills[2].jobs.wait(id)).toMatchObject({ state: 'completed' })
})

test('a transaction does not retry for long while the holder is down', async () => {
  await openClients()
  await using tx = await connectTo(url)
  const holder = await holderOf(cluster, 'one')
  await holder.crash()
  // The settings of the queues expire.
  await sleep(5_000)
  await tx.query('begin')
  const failure = mills[0]
    .in(tx)
    .enqueue(task, 0)
    .catch((error: unknown) => error)
  // This one retries for ten seconds, so it outlasts the restart.
  const retried = mills[0].enqueue(task, 0)
  expect(await failure).toMatchObject({ retryable: true })
  await holder.start()
  await mills[0].jobs.cancel((await retried).id)
})

test('a logical move under writes loses no job, and members on one node share its connections', async () => {
  const to = await holderOf(cluster, 'two')
  await underWrites(() => move(cluster, 'one', { to, mode: 'force_logical' }))
  await Promise.all([mills[0].close(), mills[1].close()])
  await expectWorking([mills[2], await fleet.get('two')])
  await eventually(async () => {
    const names = (await to.sql(`select application_name as name ${OWN_SESSIONS}`)).map(
      ({ name }) => name,
    )
    expect(names).toEqual([...new Set(names)])
    expect(names).toContain('millrace listen')
  })
})

test('idle workers are woken on the new holder, and clients keep working without the coordinator', async () => {
  const { coordinator } = cluster
  await startWorkers()
  await using unaware = await open(url, options)
  const holder = await move(cluster, 'one')
  await eventually(async () =>
    expect(
      await holder.sql(`select ${OWN_SESSIONS} and application_name like '% listen'`),
    ).toHaveLength(3),
  )
  await using producer = await open(url, options)
  // The second job cannot be found by the scan that follows a new LISTEN.
  await expectWorking([producer])
  await expectWorking([producer])
  await coordinator.crash()
  try {
    await expectWorking([...mills, unaware])
    expect(await unaware.health.attention()).toContainEqual(
      expect.objectContaining({ rule: 'coordinator-down' }),
    )
  } finally {
    await coordinator.start()
  }
})

test('while a move waits behind a transaction on the holder, at-most-once jobs and locks are kept', async () => {
  await startWorkers()
  const finish = new AbortController()
  const signals: AbortSignal[] = []
  const ids: string[] = []
  for (const [index, mill] of mills.entries()) {
    const once = defineJob(`once-${index}`, { retry: { failures: 1, crashes: 1 }, lease: '5s' })
    await mill
      .worker()
      .handle(once, (_input, run) =>
        mill.withLock(once.name, { ttl: '5s' }, async (lock) => {
          signals.push(run.signal, lock.signal)
          // Progress uses the connection of the renewals.
          using _timer = setInterval(() => run.progress(Math.random()), 200)
          await sleep(300_000, undefined, { signal: finish.signal }).catch(() => undefined)
        }),
      )
      .start()
    ids.push((await mill.enqueue(once)).id)
  }
  await eventually(async () => expect(signals).toHaveLength(6))
  const holder = await holderOf(cluster, 'one')
  await using tx = await connectTo(holder.url())
  await tx.query('begin')
  await using producer = await open(url, options)
  await producer.in(tx).enqueue(task, ++counter)
  const moved = move(cluster, 'one').catch(() => undefined)
  await untilMoveLock(holder, 'not granted')
  await sleep(6_500)
  // By now it has to read the settings of the queues again.
  await producer.in(tx).enqueue(task, ++counter)
  // How long the move itself takes depends on the machine.
  await cluster.coordinator.sql(
    `select pg_cancel_backend(pid) from pg_stat_activity where query like 'select citus_schema_move%'`,
  )
  await moved
  await tx.query('rollback')
  const reasons = signals.flatMap(({ reason }) => reason ?? [])
  finish.abort()
  expect(reasons).toEqual([])
  for (const id of ids)
    await eventually(async () =>
      expect(await mills[0].jobs.get(id)).toMatchObject({ state: 'completed', run: 1 }),
    )
})

test('after a move that blocked writes for longer than a lease, its holder has time to complete the job', async () => {
  await openClients()
  const slow = defineJob('slow', { lease: '3s' })
  const holder = await holderOf(cluster, 'one')
  const to = cluster.nodes.find((node) => node !== holder) ?? holder
  // The move waits for this lock when it updates the metadata.
  await using blocker = await connectTo(to.url())
  await blocker.query('begin; lock table pg_dist_placement in share mode')
  const { id } = await mills[0].enqueue(slow)
  const [handle] = await mills[0].claim({ kinds: [slow] })
  await mills[2]
    .worker()
    .handle(slow, () => undefined)
    .start()
  await handle?.heartbeat()
  const moved = move(cluster, 'one', { to })
  await untilMoveLock(holder, 'granted')
  await sleep(4_500)
  await blocker.query('rollback')
  await moved
  await eventually(async () =>
    expect(
      await to.sql(`select ${OWN_SESSIONS} and application_name like '% maintenance'`),
    ).not.toEqual([]),
  )
  await sleep(500)
  await handle?.complete()
  expect(await mills[0].jobs.get(id)).toMatchObject({ state: 'completed', run: 1, failures: 0 })
})

test('clients follow a drain to a node that was added later, and then the promotion of its standby', async () => {
  const { coordinator } = cluster
  const settings = { native: citusInstallation(), settings: SETTINGS }
  const added = await startServer(settings)
  onTestFinished(() => added.close())
  await runSql(added.url(), 'create extension citus')
  // Citus refuses a move while it drops the shards that an earlier one has left.
  await eventually(async () => {
    await coordinator.sql('call citus_cleanup_orphaned_resources()')
    expect(await coordinator.sql('select from pg_dist_cleanup')).toEqual([])
  })
  const drained = await holderOf(cluster, 'one')
  await using unaware = await open(url, options)
  await underWrites(async () => {
    await coordinator.sql(`select citus_add_node('127.0.0.1', $1)`, [added.port])
    await coordinator.sql(
      `select citus_set_node_property(nodename, nodeport, 'shouldhaveshards', nodeport = $1) from pg_dist_node
      where groupid <> 0`,
      [added.port],
    )
    await coordinator.sql(
      `select citus_drain_node('127.0.0.1', $1, 'block_writes', 'by_shard_count')`,
      [drained.port],
    )
  })
  expect(
    await coordinator.sql(
      `select distinct nodeport from citus_shards where table_name = 'one.jobs'::regclass`,
    ),
  ).toEqual([{ nodeport: added.port }])
  await coordinator.sql(`select citus_remove_node('127.0.0.1', $1)`, [drained.port])
  await drained.crash()
  await expectWorking([unaware])

  const standby = await startStandby(added, settings)
  onTestFinished(async () => {
    await standby.close()
    rmSync(standby.directory, { recursive: true, force: true })
  })
  const { id } = await unaware.enqueue(task, ++counter, { delay: '1h' })
  await added.stop('immediate')
  await runSql(standby.url(), 'select pg_promote()')
  await coordinator.sql(
    'select citus_update_node(nodeid, nodename, $2) from pg_dist_node where nodeport = $1',
    [added.port, standby.port],
  )
  await expectWorking([...mills, unaware])
  expect(await unaware.jobs.get(id)).toMatchObject({ id })
})
