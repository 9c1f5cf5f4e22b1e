import { Pool } from 'pg'
import postgres from 'postgres'
import { afterAll, afterEach, expect, onTestFinished, test } from 'vitest'
import {
  defineJob,
  defineOutbox,
  defineStream,
  JsonText,
  open,
  openFleet,
  typed,
} from '../../src/index.ts'
import type { Mill } from '../../src/index.ts'
import { runSql } from '../support/sql.ts'
import { watchStatements } from '../support/statements.ts'
import { startCluster } from './cluster.ts'
import { connectTo, distributedNamespace, holderOf, inDoubt, move } from './distributed.ts'
import { createShop, eventually } from './two-phase-shop.ts'

const cluster = await startCluster()
afterAll(() => cluster.close())
const { coordinator, nodes } = cluster
const shop = await createShop(cluster)
const { schema } = await distributedNamespace(cluster, 'millrace')
const holder = await holderOf(cluster, schema)
const third = holder === nodes[2] ? nodes[1] : nodes[2]
const ORIGINS = Object.entries({ coordinator, holder, 'third node': third })
afterEach(() => Promise.all([coordinator, ...nodes].map((server) => server.recover())))

const once = { input: typed<string>(), retry: { failures: 1 } }
const idle = defineJob('idle', { input: typed<unknown>(), queue: 'idle' })

async function openMill(): Promise<Mill> {
  const mill = await open(coordinator.url(), { logger: false })
  onTestFinished(() => mill.close())
  return mill
}

async function payloadsOf(kind: string): Promise<unknown[]> {
  const sql = 'select payload::text from millrace.jobs where kind = $1 order by id'
  return (await coordinator.sql(sql, [kind])).map((row) => row['payload'])
}

test.each(ORIGINS)('every call joins a transaction on the %s', async (name, origin) => {
  const mill = await openMill()
  const exact = defineJob(`exact ${name}`, { input: typed<unknown>(), queue: 'idle' })
  const review = defineJob(`review ${name}`, {
    result: typed<string>(),
    signals: { go: typed<string>() },
  })
  const updates = defineOutbox(`updates ${name}`, {
    message: typed<number>(),
    key: () => 'key',
    onDead: 'continue',
  })
  const sales = defineStream(`sales ${name}`, { data: typed<number>() })
  const texts = [
    String.raw`{"b": 1.10,"a":12345678901234567890, "b":"$1 \\ \u0000 ' 😀"}`,
    '"NULL"',
  ]
  const { id } = await mill.enqueue(review)
  const delivered: number[] = []
  await mill
    .worker()
    .handle(review, (_, run) => run.waitFor('go'))
    .deliver(updates, (message) => void delivered.push(message))
    .start()

  await shop.transaction(async (tx) => {
    const inside = mill.in(tx)
    for (const end of ['rollback to', 'release']) {
      await tx.query('savepoint attempt')
      await inside.enqueue(exact, new JsonText(texts[0] ?? ''))
      await inside.enqueueMany(
        exact,
        texts.map((text) => new JsonText(text)),
      )
      for (const message of [1, 2, 3]) await inside.send(updates, message)
      await inside.publish(sales, 1)
      await inside.publishMany(sales, [{ data: 2 }, { data: 3 }])
      expect(await inside.signal(review, id, 'go', end)).toEqual({ matched: 1, applied: 1 })
      await tx.query(`${end} attempt`)
    }
    await shop.order(tx, name)
    expect(await payloadsOf(exact.name)).toEqual([])
  }, origin.url())

  expect(await payloadsOf(exact.name)).toEqual([texts[0], ...texts])
  expect(await mill.jobs.wait(review, id)).toMatchObject({ result: 'release' })
  expect((await mill.streams.read(sales)).map(({ data }) => data)).toEqual([1, 2, 3])
  await eventually(() => expect(delivered).toEqual([1, 2, 3]))
})

const plainUrl = await coordinator.createDatabase('plain')
await (await open(plainUrl, { migrate: 'auto', logger: false })).close()

test.each(ORIGINS)(
  'dedup on the %s has the outcomes of an ordinary namespace',
  async (name, origin) => {
    const key = (): string => name
    const keyed = { ...once, dedup: key }
    const kinds = [
      defineJob('replace', keyed),
      defineJob('keep', { ...keyed, merge: 'keep' }),
      defineJob('merge', { ...keyed, merge: (old, next) => ({ input: old.input + next.input }) }),
      defineJob('live', { ...once, dedup: { key, scope: 'live' }, merge: 'replace' }),
      defineJob('record', { ...once, dedup: { key, scope: 'record' }, keep: { completed: '7d' } }),
      defineJob('throttle', { ...once, dedup: { key, throttle: '1h' } }),
      defineJob('debounce', { ...once, dedup: { key, debounce: '1h' } }),
    ]
    async function outcomes(mill: Mill, url: string): Promise<unknown[]> {
      const seen: unknown[] = []
      // Behind a running job, a rerun is due at infinity.
      for (const kind of kinds) await mill.enqueue(kind, 'running')
      await mill.claim({ kinds, limit: 100 })
      await shop.transaction(async (tx) => {
        for (const kind of kinds) {
          for (const input of ['a', 'Infinity'])
            seen.push((await mill.in(tx).enqueue(kind, input)).outcome)
          await mill.in(tx).enqueueMany(kind, ['c', 'd'])
        }
      }, url)
      const stored =
        'select kind, payload::text from millrace.jobs where dedup_key = $1 order by 1, 2'
      return [seen, await runSql(url, stored, [name])]
    }
    await using ordinary = await open(plainUrl, { logger: false })
    expect(await outcomes(await openMill(), origin.url())).toEqual(
      await outcomes(ordinary, plainUrl),
    )
  },
)

test.each(ORIGINS)('the SQL functions apply stored kinds on the %s', async (name, origin) => {
  const mill = await openMill()
  const kind = defineJob(`stored ${name}`, {
    ...once,
    priority: 2,
    dedup: { key: (key) => key, scope: 'pending' },
    result: typed<string>(),
    signals: { go: typed<string>() },
  })
  await mill
    .worker()
    .handle(kind, (_, run) => run.waitFor('go'))
    .start()
  await using tx = await connectTo(origin.url())
  const call = async (sql: string): Promise<string> =>
    (await tx.query(`select millrace.${sql}::text as result`, [kind.name])).rows[0].result
  await expect(call(`add_job($1, 7)`)).rejects.toThrow('type of payload')
  await expect(call(`send_signal($1, 'og', dedup_key => 'a')`)).rejects.toThrow('has no signal')

  await tx.query(`begin; set local datestyle = 'sql, dmy'; set local timezone = 'Asia/Kolkata'`)
  const id = await call(`add_job($1, '"a"', dedup_key => 'a')`)
  expect(await call(`add_job($1, '"b"'::jsonb, dedup_key => 'a')`)).toBe(id)
  expect(await call(`send_signal($1, 'go', '"yes"', dedup_key => 'a')`)).toBe('1')
  const later = await call(`enqueue_in_group('acme', $1, due_at => '2099-02-01Z')`)
  expect(await call(`cancel_job(millrace.enqueue($1))`)).toBe('true')
  await tx.query('commit')

  expect(await mill.jobs.wait(id)).toMatchObject({ input: 'b', priority: 2, result: 'yes' })
  expect(await mill.jobs.get(later)).toMatchObject({ group: 'acme', dueAt: new Date('2099-02-01') })
})

test('a channel message is sent from the coordinator, and refused on other nodes', async () => {
  const mill = await openMill()
  const payloads: string[] = []
  await using listener = mill.listen('prices')
  void (async () => {
    for await (const message of listener)
      if (message.type !== 'resync') payloads.push(message.payload)
  })()
  await listener.ready()
  const notify = (url: string): Promise<void> =>
    shop.transaction((tx) => mill.in(tx).notify('prices', '"\\ é'), url)
  for (const node of [holder, third])
    await expect(notify(node.url())).rejects.toThrow('on the coordinator')
  await notify(coordinator.url())
  await eventually(() => expect(payloads).toEqual(['"\\ é']))
})

test('other libraries work, and a transaction that has ended is refused', async () => {
  const mill = await openMill()
  const sql = postgres(coordinator.url(), { transform: postgres.camel })
  onTestFinished(() => sql.end())
  const { id } = await sql.begin((tx) => mill.in(tx).enqueue(idle, { a_b: true }))
  expect(await mill.jobs.get(id)).toMatchObject({ input: { a_b: true } })

  await using client = await connectTo(coordinator.url())
  const inside = mill.in({ query: (text, values) => client.query(text, [...values]) })
  await expect(inside.enqueue(idle, 1)).rejects.toThrow('its transaction has ended')
  await client.query('begin')
  await inside.enqueue(idle, 1)
  expect(
    await third.sql(`select from pg_locks where relation = 'millrace.jobs'::regclass`),
  ).toEqual([])
})

test.each([['own connections', undefined], ...ORIGINS] as const)(
  'runs, steps and batches commit their writes once: %s',
  async (name, origin) => {
    const mill = await openMill()
    const pool = new Pool({ connectionString: (origin ?? coordinator).url() })
    onTestFinished(() => pool.end())
    const flow = defineJob(`flow ${name}`, {
      input: typed<string>(),
      retry: { backoff: { type: 'fixed', base: '1ms' } },
    })
    const stream = defineStream(`batches ${name}`, { data: typed<number>() })
    const failed = new Set<string>()
    const write = (what: string) => async (tx: Parameters<typeof shop.order>[0]) => {
      await mill.withLock(what, { ttl: '1m' }, () => shop.order(tx, `${what} ${name}`))
      if (failed.has(what)) return
      failed.add(what)
      throw new Error('the first attempt fails')
    }
    await mill
      .worker()
      .handle(flow, (what, run) => {
        const fn = write(what)
        if (what === 'run')
          return origin === undefined ? run.transaction(fn) : run.transaction(pool, fn)
        return origin === undefined ? run.transaction(what, fn) : run.transaction(what, pool, fn)
      })
      .start()
    await mill.publish(stream, 1)
    const consume = (): Promise<void> =>
      origin === undefined
        ? mill.consume(stream, { as: 'totals' }, (_, tx) => write('batch')(tx))
        : mill.consume(stream, { as: 'totals', transaction: pool }, (_, tx) => write('batch')(tx))
    await expect(consume()).rejects.toThrow('the first attempt fails')
    consume().catch(() => undefined)

    for (const what of ['step', 'run']) {
      const { id } = await mill.enqueue(flow, what)
      expect(await mill.jobs.wait(id)).toMatchObject({ state: 'completed' })
    }
    for (const what of ['step', 'run', 'batch'])
      await eventually(async () => expect(await shop.count(`${what} ${name}`)).toBe(1))
  },
)

test("a run's timeout ends its transaction on the coordinator", async () => {
  const mill = await openMill()
  const stuck = defineJob('stuck', { ...once, timeout: '1s' })
  await mill
    .worker()
    .handle(stuck, (_, run) =>
      run.transaction(async (tx) => void (await tx.query('select pg_sleep(200)'))),
    )
    .start()
  const { id } = await mill.enqueue(stuck, '')
  expect(await mill.jobs.wait(id, { timeout: '60s' })).toMatchObject({ state: 'dead' })
})

test('a member refuses a transaction of another database, at no cost for its own', async () => {
  await using fleet = await openFleet({
    members: { spread: { database: coordinator.url() }, plain: { database: plainUrl } },
    logger: false,
  })
  const [spread, plain] = [await fleet.get('spread'), await fleet.get('plain')]
  const enqueue = (mill: Mill, url: string): Promise<unknown> =>
    shop.transaction((tx) => mill.in(tx).enqueue(idle, 1), url)
  using statements = watchStatements(schema)
  for (const [, origin] of ORIGINS) await enqueue(spread, origin.url())
  await shop.transaction((tx) => spread.in(tx).notify('prices'))
  expect(statements.names).not.toContain('database_identity')

  for (const url of [plainUrl, coordinator.url('template1')])
    await expect(enqueue(spread, url)).rejects.toThrow('member "spread"')
  await expect(enqueue(plain, coordinator.url())).rejects.toThrow('distributed')
})

test('a second transaction behind a waiting move times out, and the move keeps a job in doubt', async () => {
  await using fleet = await openFleet({
    members: { one: { database: coordinator.url() } },
    logger: false,
  })
  const mill = await fleet.get('one')
  const { id } = await inDoubt(cluster, { victim: holder }, (tx) =>
    mill.in(tx).enqueue(idle, 'in doubt'),
  )
  const moveWaitsOn = (server: typeof holder): Promise<void> =>
    eventually(async () =>
      expect(
        await server.sql(
          `select from pg_locks where mode = 'ExclusiveLock' and objsubid = 8 and not granted`,
        ),
      ).toHaveLength(1),
    )
  const { moving } = await shop.transaction(async (first) => {
    await mill.in(first).enqueue(idle, 1)
    expect((await first.query('show lock_timeout')).rows).toEqual([{ lock_timeout: '0' }])
    const started = move(cluster, schema)
    await moveWaitsOn(coordinator)
    const second = shop.transaction(async (tx) => {
      await tx.query('set local lock_timeout = 100')
      await mill.in(tx).enqueue(idle, 2)
    })
    await expect(second).rejects.toMatchObject({ sqlstate: '55P03' })
    await mill.in(first).enqueue(idle, 3)
    return { moving: started }
  })
  await moveWaitsOn(holder)
  await coordinator.recover()
  await moving
  await shop.transaction((tx) => mill.in(tx).enqueue(idle, 4))
  expect(await mill.jobs.get(id)).toMatchObject({ input: 'in doubt' })
})
