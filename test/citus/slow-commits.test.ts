import type { Client } from 'pg'
import { afterAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { defineJob, defineOutbox, defineStream, open, typed } from '../../src/index.ts'
import type { Mill, OpenOptions } from '../../src/index.ts'
import { watchStatements } from '../support/statements.ts'
import { startCluster } from './cluster.ts'
import { connectTo, distributedNamespace, holderOf } from './distributed.ts'
import { relayNode } from './node-relay.ts'
import { createShop } from './two-phase-shop.ts'

const cluster = await startCluster()
const { coordinator, nodes } = cluster
const shop = await createShop(cluster)
await (await open(coordinator.url(), { schema: 'plain', migrate: 'auto', logger: false })).close()
await distributedNamespace(cluster, 'spread')
const holder = await holderOf(cluster, 'spread')
const HEALTHY = holder === nodes[0] ? 0 : 2
const SLOW = holder === nodes[1] ? 0 : 1
const relay = await relayNode(cluster, nodes[SLOW])
afterAll(async () => {
  await relay[Symbol.asyncDispose]()
  await cluster.close()
})

const ship = defineJob('ship', { queue: 'unserved', signals: { paid: typed<number>() } })
const undo = defineJob('undo', { input: typed<unknown>(), queue: 'unserved' })
const hooked = defineJob('hooked', { queue: 'unserved', whenCancelled: undo })
const updates = defineOutbox('updates', {
  message: typed<number>(),
  key: String,
  onDead: 'continue',
})
const sales = defineStream('sales', { data: typed<number>() })
// Longer than `eventually` waits, so that only a notification starts a job in time.
const NO_POLL = { poll: '30s' } as const
const eventually = <T>(check: () => T | Promise<T>): Promise<T> => vi.waitFor(check, 20_000)
let serial = 0

beforeEach(async () => void (await coordinator.sql('delete from plain.relay_leases')))

async function openOn(schema: string, options?: OpenOptions): Promise<Mill> {
  const mill = await open(coordinator.url(), { schema, logger: false, ...options })
  onTestFinished(() => mill.close())
  return mill
}

/** Only ordinary tables have a lease. */
async function leaseTaken(schema: string): Promise<void> {
  if (schema !== 'plain') return
  await eventually(async () =>
    expect(await coordinator.sql('table plain.relay_leases')).not.toEqual([]),
  )
}

/** Starts a worker for a new kind. */
async function startWorker(schema: string, options?: OpenOptions) {
  const mill = await openOn(schema, options)
  const mail = defineJob(`mail${(serial += 1)}`, { input: typed<string>() })
  const started: string[] = []
  await mill
    .worker(NO_POLL)
    .handle(mail, (name) => void started.push(name))
    .start()
  await leaseTaken(schema)
  return { mill, mail, started }
}

/** Writes to two nodes, so that it commits in two phases whatever `work` does. */
function slowOrder(work: (tx: Client) => Promise<unknown>): Promise<unknown> {
  return shop.transaction(async (tx) => {
    await work(tx)
    for (const node of [HEALTHY, SLOW]) await shop.order(tx, 'slow', node)
  })
}

/** Whether the first commit of `work` holds the notification lock while it waits for the slow node. */
async function holdsLock(work: () => Promise<unknown>): Promise<boolean> {
  const held = relay.holdCommits()
  const done = work()
  try {
    await Promise.race([done, eventually(() => expect(held.pids).not.toEqual([]))])
    expect(held.pids).not.toEqual([])
    const locks = await coordinator.sql(
      `select from pg_locks where locktype = 'object' and classid = 'pg_database'::regclass and objid = 0 and pid = any ($1)`,
      [held.pids],
    )
    return locks.length > 0
  } finally {
    held[Symbol.dispose]()
    await done
  }
}

interface Call {
  readonly mill: Mill
  readonly tx: Client
  readonly schema: string
  /** A pending job of `ship`. */
  readonly id: string
}

const sql =
  (call: string) =>
  ({ tx, schema, id }: Call) =>
    tx.query(`select ${schema}.${call.replace('$id', `'${id}'`)}`)

const WRITERS: Record<string, (call: Call) => Promise<unknown>> = {
  'a job': ({ mill, tx }) => mill.in(tx).enqueue(ship),
  'many jobs': ({ mill, tx }) => mill.in(tx).enqueueMany(ship, [undefined, undefined]),
  'a keyed job': ({ mill, tx, id }) =>
    mill.in(tx).enqueue(ship, undefined, { dedup: { key: id, scope: 'pending' } }),
  'a signal': ({ mill, tx, id }) => mill.in(tx).signal(ship, id, 'paid', 1),
  'an event': ({ mill, tx }) => mill.in(tx).publish(sales, 1),
  'a message': ({ mill, tx }) => mill.in(tx).send(updates, 1),
  'a schedule': ({ mill, tx, id }) =>
    mill.in(tx).schedule(id, { kind: ship, every: '1h', overlap: 'allow' }),
  'a hook': async ({ mill, tx }) => mill.in(tx).jobs.cancel((await mill.enqueue(hooked)).id),
  'the cancel of a running job': async ({ mill, tx, id }) => {
    const kind = defineJob(`running${id}`)
    const job = await mill.enqueue(kind)
    await mill.claim({ kinds: [kind] })
    return mill.in(tx).jobs.cancel(job.id)
  },
  add_job: sql(`add_job('ship', queue => 'unserved')`),
  enqueue: sql(`enqueue('ship', queue => 'unserved')`),
  enqueue_in_group: sql(`enqueue_in_group('acme', 'ship', queue => 'unserved')`),
  send_signal: sql(`send_signal('ship', 'paid', job_id => $id)`),
  cancel_job: async (call) =>
    sql('cancel_job($id)')({ ...call, id: (await call.mill.enqueue(hooked)).id }),
  repair_outbox: sql(`repair_outbox('updates')`),
}

describe.each(['plain', 'spread'])('in the schema %s', (schema) => {
  test.each(Object.entries(WRITERS))('%s holds no notification lock', async (_, write) => {
    await startWorker(schema)
    const mill = await openOn(schema, { deferNotify: false })
    const { id } = await mill.enqueue(ship)
    expect(await holdsLock(() => slowOrder((tx) => write({ mill, tx, schema, id })))).toBe(false)
  })

  test("the application's own notify holds the lock", async () => {
    const { mill } = await startWorker(schema)
    expect(await holdsLock(() => slowOrder((tx) => mill.in(tx).notify('prices')))).toBe(true)
  })

  test('run.transaction holds no lock for its jobs and follow-ups', async () => {
    const { mill } = await startWorker(schema)
    const kind = defineJob('bill')
    const worker = mill.worker().handle(kind, (_, run) => {
      void run.enqueue(ship)
      return run.transaction(async (tx) => {
        await tx.enqueue(ship)
        await shop.order(tx, 'slow', SLOW)
      })
    })
    await worker.start()
    expect(await holdsLock(async () => mill.jobs.wait((await mill.enqueue(kind)).id))).toBe(false)
  })

  test('a transaction step holds no lock', async () => {
    const { mill } = await startWorker(schema)
    const kind = defineJob('review')
    const worker = mill.worker().handle(kind, async (_, run) => {
      await run.transaction('order', async (tx) => {
        await tx.enqueue(ship)
        await shop.order(tx, 'slow', SLOW)
      })
    })
    await worker.start()
    expect(await holdsLock(async () => mill.jobs.wait((await mill.enqueue(kind)).id))).toBe(false)
  })

  test('consume holds no lock, also without a worker', async () => {
    const mill = await openOn(schema)
    const stream = defineStream('returns', { data: typed<number>() })
    const stop = new AbortController()
    const consume = () =>
      mill.consume(stream, { as: 'orders', signal: stop.signal }, async (_, tx) => {
        await tx.enqueue(ship)
        await shop.order(tx, 'slow', SLOW)
      })
    const consumed = async (): Promise<void> => {
      const consuming = consume()
      await leaseTaken(schema)
      await mill.publish(stream, 1)
      await eventually(async () =>
        expect(
          await coordinator.sql(`select from ${schema}.consumers where saved_offset > 0`),
        ).toHaveLength(1),
      )
      stop.abort()
      await consuming.catch(() => undefined)
    }
    expect(await holdsLock(consumed)).toBe(false)
  })

  test('a worker that polls also keeps add_job from notifying', async () => {
    const { mill } = await startWorker(schema, { wake: 'poll' })
    const write = sql(`add_job('ship', queue => 'unserved')`)
    expect(await holdsLock(() => slowOrder((tx) => write({ mill, tx, schema, id: '' })))).toBe(
      false,
    )
  })

  test('a snapshot that is older than the lease holds no lock', async () => {
    const { mill, mail, started } = await startWorker(schema)
    const order = () =>
      slowOrder(async (tx) => {
        await tx.query('set transaction isolation level repeatable read')
        if (schema === 'plain')
          await tx.query('select pg_sleep_until(max(ends_at)) from plain.relay_leases')
        await mill.in(tx).enqueue(mail, 'late')
      })
    expect(await holdsLock(order)).toBe(false)
    await eventually(() => expect(started).toEqual(['late']))
  })

  test('commits with jobs overlap, and all their jobs start', async () => {
    const { mail, started } = await startWorker(schema)
    const mill = await openOn(schema)
    const names = Array.from({ length: 8 }, (_, index) => String(index))
    {
      using held = relay.holdCommits()
      for (const name of names) void slowOrder((tx) => mill.in(tx).enqueue(mail, name))
      await eventually(() => expect(held.pids).toHaveLength(names.length))
    }
    await eventually(() => expect(started.toSorted()).toEqual(names))
  })

  test('beside a node that falls silent in a commit, only that job waits', async () => {
    const { mail, started } = await startWorker(schema)
    const mill = await openOn(schema)
    {
      using held = relay.holdCommits()
      void slowOrder((tx) => mill.in(tx).enqueue(mail, 'slow'))
      await eventually(() => expect(held.pids).toHaveLength(1))
      held.silence()
      await mill.enqueue(mail, 'alone')
      await shop.transaction(async (tx) => {
        await shop.order(tx, 'healthy', HEALTHY)
        await mill.in(tx).enqueue(mail, 'healthy')
      })
      await eventually(() => expect(started.toSorted()).toEqual(['alone', 'healthy']))
    }
    await eventually(() => expect(started).toContain('slow'))
  })

  test('a job starts although its producer and the holder of the lease have gone', async () => {
    const first = await startWorker(schema)
    const mill = await openOn(schema)
    const started: string[] = []
    await mill
      .worker(NO_POLL)
      .handle(first.mail, (name) => void started.push(name))
      .start()
    await using tx = await connectTo(coordinator.url())
    await tx.query(`begin; select ${schema}.add_job('${first.mail.name}', '"left"'::json)`)
    await first.mill.close()
    await tx.query('commit')
    await eventually(() => expect(started).toEqual(['left']))
  })
})

test('a node that falls silent while a worker checks a commit on it delays no other job', async () => {
  const { mail, started } = await startWorker('plain')
  const mill = await openOn('plain')
  {
    using held = relay.holdCommits()
    void slowOrder((tx) => mill.in(tx).enqueue(mail, 'slow'))
    await held.silenceAt('pg_prepared_xacts')
    await mill.enqueue(mail, 'alone')
    await eventually(() => expect(started).toEqual(['alone']))
  }
  await eventually(() => expect(started).toEqual(['alone', 'slow']))
})

test('a worker takes no lease in a database without the extension', async () => {
  await coordinator.sql('create database bare')
  const url = new URL(coordinator.url())
  url.pathname = 'bare'
  await using mill = await open(url.href, { migrate: 'auto', logger: false })
  await using db = await connectTo(url.href)
  using statements = watchStatements('millrace')
  await mill
    .worker()
    .handle(ship, () => undefined)
    .start()
  // The second call follows the end of the first.
  await eventually(() =>
    expect(statements.names.filter((name) => name === 'relay_hints_on_citus')[1]).toBeDefined(),
  )
  expect((await db.query('table millrace.relay_leases')).rows).toEqual([])
})

test('output that is flushed in the transaction, because its own connection is stuck, holds no lock', async () => {
  const { mill } = await startWorker('plain')
  await using gate = await connectTo(coordinator.url())
  await gate.query(`set citus.enable_ddl_propagation = off;
    create function plain.stick() returns trigger language plpgsql as $$ begin perform pg_advisory_xact_lock_shared(9); return null; end $$;
    create trigger stick before insert on plain.outputs
      when (current_setting('application_name') like 'millrace output%') execute function plain.stick();
    select pg_advisory_lock(9)`)
  const kind = defineJob('report', { output: typed<string>() })
  const worker = mill.worker().handle(kind, (_, run) =>
    run.transaction(async (tx) => {
      await shop.order(tx, 'slow', SLOW)
      run.emit('done')
    }),
  )
  await worker.start()
  expect(await holdsLock(async () => mill.jobs.wait((await mill.enqueue(kind)).id))).toBe(false)
})
