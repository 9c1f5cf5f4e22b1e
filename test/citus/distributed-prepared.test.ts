import type { Client } from 'pg'
import { afterAll, afterEach, expect, onTestFinished, test } from 'vitest'
import { defineJob, defineOutbox, defineStream, open, typed } from '../../src/index.ts'
import type { Mill } from '../../src/index.ts'
import { gate } from '../support/gate.ts'
import { startCluster } from './cluster.ts'
import { connectTo, distributedNamespace, holderOf, inDoubt, move } from './distributed.ts'
import { createShop, eventually } from './two-phase-shop.ts'

const cluster = await startCluster()
afterAll(() => cluster.close())
const { coordinator, nodes } = cluster
const { schema, layout } = await distributedNamespace(cluster, 'millrace')
const holder = await holderOf(cluster, schema)
const [orderNode = holder, gateNode = holder] = nodes.filter((node) => node !== holder)
const shop = await createShop({ ...cluster, nodes: [orderNode, gateNode, holder] })
afterEach(async () => {
  await orderNode.sql('select').catch(() => orderNode.start())
  for (const server of [coordinator, ...nodes]) await server.recover()
})

const once = { input: typed<string>(), retry: { failures: 1 } }
const ship = defineJob('ship', once)
const review = defineJob('review', {
  ...once,
  dedup: { key: (key) => key, scope: 'pending' },
  signals: { go: typed<number>() },
})
const updates = defineOutbox('updates', {
  message: typed<string>(),
  key: (text) => text.charAt(0),
  onDead: 'continue',
})
const streamOf = (name: string) => defineStream(name, { data: typed<string>() })

async function openMill(): Promise<Mill> {
  const mill = await open(coordinator.url(), { logger: false })
  onTestFinished(() => mill.close())
  return mill
}

const onHolder = <T>(work: (tx: Client) => Promise<T>): Promise<T> =>
  inDoubt(cluster, { victim: holder }, work)

/** Whether the work has to wait for a lock. It is rolled back. */
async function waits(work: (tx: Client) => Promise<unknown>): Promise<boolean> {
  await using tx = await connectTo(coordinator.url())
  await tx.query('begin; set local lock_timeout = 50')
  return await work(tx).then(
    () => false,
    (error: unknown) => /still prepared|lock/.test(String(error)) || Promise.reject(error),
  )
}

test('a commit in doubt on the holder keeps its place in its key and stream, and delays no other', async () => {
  const mill = await openMill()
  const [own, other] = [streamOf('own'), streamOf('other')]
  const read = async (stream: typeof own): Promise<string[]> =>
    (await mill.streams.read(stream)).map(({ data }) => data)
  const delivered: string[] = []
  await mill.publish(own, '0')
  await read(own)
  await onHolder(async (tx) => [
    await mill.in(tx).send(updates, 'a1'),
    await mill.in(tx).publish(own, '1'),
  ])
  await shop.transaction(async (tx) => [
    await mill.in(tx).send(updates, 'a2'),
    await mill.in(tx).publish(own, '2'),
  ])
  // More than one statement scans.
  await Promise.all(Array.from({ length: 250 }, () => mill.send(updates, 'a3')))
  for (const text of ['b1', 'b2']) await mill.send(updates, text)
  await mill.publish(other, '1')
  await mill
    .worker()
    .deliver(updates, (text) => void delivered.push(text))
    .start()
  await eventually(() => expect(delivered).toEqual(['b1', 'b2']))
  expect([await read(own), await read(other)]).toEqual([['0'], ['1']])

  await coordinator.recover()
  await eventually(() => expect(delivered.slice(2, 5)).toEqual(['a1', 'a2', 'a3']))
  expect(await read(own)).toEqual(['0', '1', '2'])
  await mill.jobs.cancel({ kind: updates.name })
})

test('a turn is refused if an earlier message was recovered after the snapshot', async () => {
  const mill = await openMill()
  const delivered: string[] = []
  await onHolder((tx) => mill.in(tx).send(updates, 'c1'))
  await mill.send(updates, 'c2')
  // Pauses `take_turns` when it has chosen the head.
  await using pause = await connectTo(holder.url())
  await pause.query(`set citus.enable_ddl_propagation = off; set citus.enable_manual_changes_to_shards = on;
    create function pause_turn() returns trigger language plpgsql set lock_timeout = 0 as 'begin perform pg_advisory_xact_lock(9); return new; end';
    create trigger pause before insert on millrace.${layout.shards['outbox_heads']?.name} for each row execute function pause_turn();
    select pg_advisory_lock(9)`)
  await mill
    .worker()
    .deliver(updates, (text) => void delivered.push(text))
    .start()
  await eventually(async () =>
    expect(await holder.sql('select from pg_locks where objid = 9 and not granted')).toHaveLength(
      1,
    ),
  )
  await coordinator.recover()
  await pause.query('select pg_advisory_unlock(9)')
  await eventually(() => expect(delivered).toEqual(['c1', 'c2']))
})

test('cancels and changes of schedules wait for a commit in doubt, and commit from any node', async () => {
  const mill = await openMill()
  const daily = { every: '1d', kind: ship, input: '' } as const
  const byKey = { kind: review, dedupKey: 'ada' }
  const { id } = await onHolder(async (tx) => {
    for (const name of ['ada', 'bob']) await mill.in(tx).schedule(name, daily)
    return mill.in(tx).enqueue(review, 'ada')
  })
  const removed = mill.schedules.remove('bob')
  expect(await waits((tx) => mill.in(tx).jobs.cancel(id))).toBe(true)
  expect(await waits((tx) => mill.in(tx).jobs.cancel(byKey))).toBe(true)
  expect(await waits((tx) => mill.in(tx).schedules.remove('ada'))).toBe(true)
  expect(await waits((tx) => mill.in(tx).schedule('rolled back', daily))).toBe(false)
  await coordinator.recover()
  expect(await removed).toBe(true)
  await shop.transaction(async (tx) => {
    expect(await mill.in(tx).jobs.cancel(byKey)).toEqual({ matched: 1, applied: 1 })
    expect(await mill.in(tx).schedules.remove('ada')).toBe(true)
  }, orderNode.url())
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'cancelled' })
  expect(await mill.schedules.list()).toEqual([])
})

test('calls wait for the jobs of a commit in doubt, and for no others', async () => {
  const mill = await openMill()
  const older = await mill.enqueue(review, 'older')
  const unrelated = await mill.enqueue(review, 'unrelated')
  const [fresh, doomed] = await onHolder(async (tx) => {
    await mill.in(tx).signal(review, older.id, 'go', 1)
    return [
      await mill.in(tx).enqueue(review, 'fresh'),
      await mill.in(tx).enqueue(review, 'doomed'),
    ] as const
  })
  const end = mill.jobs.follow(doomed.id)[Symbol.asyncIterator]().next()
  const step = mill.jobs.waitForStep(doomed.id, 'first').catch((error: unknown) => error)
  const later = Promise.all([
    mill.jobs.get(fresh.id),
    mill.jobs.cancel(doomed.id),
    mill.signal(review, { dedupKey: 'fresh' }, 'go', 1),
    mill.signal(review, older.id, 'go', 2),
    shop.transaction(async (tx) => {
      await tx.query(`set local lock_timeout = '5min'`)
      return mill.in(tx).signal(review, fresh.id, 'go', 2)
    }),
    mill.enqueue(review, 'fresh'),
  ])
  for (const [key, { id }] of Object.entries({ fresh, older, unrelated })) {
    const waited = [
      await waits((tx) => mill.in(tx).signal(review, id, 'go', 3)),
      await waits((tx) =>
        tx.query(`select millrace.send_signal('review', 'go', dedup_key => $1)`, [key]),
      ),
      await waits((tx) => tx.query('select millrace.cancel_job($1)', [id])),
    ]
    expect({ key, waited }).toEqual({ key, waited: waited.map(() => key !== 'unrelated') })
  }
  expect(await waits((tx) => mill.in(tx).enqueue(review, 'fresh'))).toBe(true)
  expect(await mill.signal(review, { dedupKey: 'unrelated' }, 'go', 1)).toMatchObject({
    applied: 1,
  })
  expect(await mill.jobs.cancel({ kind: 'ship' })).toMatchObject({ matched: 0 })
  expect(await mill.jobs.get(older.id)).toMatchObject({ state: 'pending' })
  const signal = AbortSignal.timeout(500)
  await Promise.all([
    expect(mill.jobs.wait(fresh.id, { timeout: 1 })).rejects.toThrow('after 1 ms'),
    expect(mill.jobs.wait(fresh.id, { signal })).rejects.toThrow('aborted'),
    mill.jobs.follow(fresh.id, { signal })[Symbol.asyncIterator]().next(),
  ])

  await coordinator.recover()
  expect((await end).value).toMatchObject({ state: 'cancelled' })
  expect(await step).toMatchObject({ name: 'StepNotReachedError' })
  const applied = { applied: 1 }
  expect(await later).toMatchObject([
    { id: fresh.id },
    applied,
    applied,
    applied,
    applied,
    { id: fresh.id },
  ])
})

test('a bulk call in doubt holds few locks, and does not delay existing jobs', async () => {
  const mill = await openMill()
  const { id } = await mill.enqueue(review, 'existing')
  const bulk = defineJob('bulk', { input: typed<number>(), queue: 'idle' })
  const last = await onHolder(async (tx) => {
    await mill.in(tx).enqueueMany(
      bulk,
      Array.from({ length: 2_500 }, (_, index) => index),
    )
    return mill.in(tx).enqueue(review, 'last')
  })
  expect(
    (await holder.sql(`select from pg_locks where locktype = 'advisory' and pid is null`)).length,
  ).toBeLessThan(50)
  expect(await waits((tx) => mill.in(tx).signal(review, last.id, 'go', 1))).toBe(true)
  expect(await waits((tx) => mill.in(tx).signal(review, id, 'go', 1))).toBe(false)

  await coordinator.recover()
  expect(await coordinator.sql(`select from millrace.jobs where kind = 'bulk'`)).toHaveLength(2_500)
  await mill
    .worker()
    .handle(ship, () => undefined)
    .start()
  await eventually(async () =>
    expect(await coordinator.sql('select from millrace.pending_commits limit 1')).toEqual([]),
  )
})

test('a completion in doubt is not run again when its lease expires', async () => {
  const mill = await openMill()
  const brief = defineJob('brief', { lease: '5s' })
  const lost = defineJob('lost', {
    lease: '5s',
    retry: { backoff: { type: 'fixed', base: '1ms' } },
  })
  let runs = 0
  const { id } = await mill.enqueue(brief)
  await mill
    .worker()
    .handle(brief, (_, run) => run.transaction({ transaction: onHolder }, async () => (runs += 1)))
    .start()
  await eventually(async () =>
    expect(
      await holder.sql(`select from pg_prepared_xacts where prepared < now() - interval '1s'`),
    ).toHaveLength(1),
  )
  // Its lease expires later, so its recovery shows that the other lease was passed over.
  const witness = await mill.enqueue(lost)
  await mill.claim({ kinds: [lost] })
  await mill
    .worker()
    .handle(lost, () => undefined)
    .start()
  await mill.jobs.wait(lost, witness.id)
  await coordinator.recover()
  expect([await mill.jobs.wait(brief, id), runs]).toMatchObject([{ state: 'completed', run: 1 }, 1])
})

test('a workflow and a consumer wait for their own commit in doubt on the holder', async () => {
  const mill = await openMill()
  const booking = defineJob('booking')
  const stream = streamOf('bookings')
  const seen: number[] = []
  const look = async (): Promise<void> =>
    void seen.push((await holder.sql('select from pg_prepared_xacts')).length)
  let commits = 0
  const transaction: typeof onHolder = (work) =>
    commits < 2 ? onHolder(work).finally(() => (commits += 1)) : shop.transaction(work)
  await mill
    .worker({ concurrency: 2 })
    .handle(ship, () => undefined)
    .handle(booking, async (_, run) => {
      await run.transaction('book', { transaction }, async () => undefined)
      await look()
    })
    .start()
  await mill.enqueue(booking)
  await eventually(() => expect(commits).toBe(1))
  await mill.publish(stream, 'book')
  mill
    .consume(stream, { as: 'totals', transaction: { transaction } }, async ([event]) =>
      event?.data === 'book' ? undefined : look(),
    )
    .catch(() => undefined)
  await eventually(() => expect(commits).toBe(2))
  await mill.publish(stream, 'look')
  await mill.jobs.wait((await mill.enqueue(ship, '')).id)
  expect(seen).toEqual([])
  await coordinator.recover()
  await eventually(() => expect(seen).toHaveLength(2))
})

test('a cancel in doubt on the holder does not block the other runs or handles', async () => {
  const mill = await openMill()
  const slow = defineJob('slow', { ...once, lease: '6s' })
  using running = gate()
  await mill
    .worker({ concurrency: 5 })
    .handle(slow, (name) => running.enter(name))
    .start()
  const [cancelled, other] = [await mill.enqueue(slow, 'a'), await mill.enqueue(slow, 'b')]
  await eventually(() => expect(running.now).toBe(2))
  const manual = defineJob('manual', once)
  await mill.enqueueMany(manual, ['a', 'b'])
  const [locked, free] = await mill.claim({ kinds: [manual], limit: 2 })
  const cancel = 'select millrace.cancel_job($1), millrace.cancel_job($2)'
  await onHolder((tx) => tx.query(cancel, [cancelled.id, locked?.id]))
  const completed = locked?.complete()
  expect(await free?.complete()).toBe(true)
  const lease = (): Promise<unknown> =>
    coordinator.sql('select * from millrace.leases where job_id = $1', [other.id])
  const before = await lease()
  await eventually(async () => expect(await lease()).not.toEqual(before))
  running.open()
  for (const { id } of [other, await mill.enqueue(slow, 'c')])
    expect(await mill.jobs.wait(id, { timeout: '20s' })).toMatchObject({
      state: 'completed',
      run: 1,
    })
  await coordinator.recover()
  expect(await mill.jobs.wait(cancelled.id)).toMatchObject({ run: 1 })
  expect(await completed).toBe(true)
})

/** Waits until the barrier has held back this many subjects. */
function held(count: number): Promise<void> {
  const sql = `select distinct subject from millrace.pending_commits where problem = 'the transaction is still prepared'`
  return eventually(async () =>
    expect((await coordinator.sql(sql)).length).toBeGreaterThanOrEqual(count),
  )
}

test('a crashed node delays only the work whose transaction wrote to it', async () => {
  const mill = await openMill()
  const [sales, batches] = [streamOf('sales'), streamOf('batches')]
  const flow = defineJob('flow', once)
  const child = defineJob('child', once)
  const seen: Record<string, number> = {}
  const look = async (name: string): Promise<void> =>
    void (seen[name] ??= await shop.count(name).catch(() => 0))
  const finding = async (): Promise<string | undefined> =>
    (await mill.health.attention()).find(({ rule }) => rule === 'commit-pending')?.message
  await mill
    .worker({ concurrency: 10 })
    .handle(ship, look)
    .handle(child, (name, run) => run.transaction((tx) => shop.gatedOrder(tx, name)))
    .handle(flow, async (name, run) => {
      if (name === 'step') await run.transaction('write', (tx) => shop.gatedOrder(tx, name))
      else await run.call(child, name, { name })
      await run.step('look', () => look(name))
    })
    .start()
  for (const stream of [sales, batches])
    mill
      .consume(stream, { as: 'totals' }, ([event], tx) =>
        event?.data === 'write' ? shop.gatedOrder(tx, 'batch') : look(event?.data ?? ''),
      )
      .catch(() => undefined)

  await shop.crashInCommits(6, () =>
    Promise.all([
      ...Object.entries({ coordinator, holder }).map(([name, origin]) =>
        shop.transaction(
          async (tx) => [await mill.in(tx).enqueue(ship, name), await shop.gatedOrder(tx, name)],
          origin.url(),
        ),
      ),
      shop.transaction(async (tx) => [
        await mill.in(tx).publish(sales, 'event'),
        await shop.gatedOrder(tx, 'event'),
      ]),
      mill.enqueueMany(flow, ['step', 'child']),
      mill.publish(batches, 'write'),
    ]),
  )
  await mill.publish(batches, 'batch')
  for (const [name, origin] of Object.entries({ a: coordinator, b: holder, c: gateNode }))
    await shop.transaction(
      async (tx) => [await mill.in(tx).enqueue(ship, name), await shop.order(tx, name, 1)],
      origin.url(),
    )
  const unaffected = { a: 0, b: 0, c: 0 }
  await eventually(() => expect(seen).toEqual(unaffected))
  await eventually(async () => {
    await coordinator.sql(
      `update millrace.pending_commits set recorded_at = now() - interval '1 minute'`,
    )
    expect(await finding()).toContain(`6 on 127.0.0.1:${orderNode.port}`)
  })

  await orderNode.start()
  await held(6)
  expect(seen).toEqual(unaffected)
  await Promise.all([coordinator.recover(), holder.recover()])
  await eventually(() =>
    expect(seen).toEqual({
      ...unaffected,
      coordinator: 1,
      holder: 1,
      event: 1,
      step: 1,
      child: 1,
      batch: 1,
    }),
  )
  await eventually(async () => expect(await finding()).toBeUndefined())
})

test('a logical move keeps a job that is in doubt since after its copy', async () => {
  const mill = await openMill()
  const moveWaitsOn = (server: typeof holder): Promise<void> =>
    eventually(async () =>
      expect(
        await server.sql(
          `select from pg_locks where mode = 'ExclusiveLock' and objsubid = 8 and not granted`,
        ),
      ).toHaveLength(1),
    )
  const { id, moving } = await onHolder(async (tx) => {
    // Takes the lock without a transaction id, for which the copy would wait.
    await tx.query('delete from millrace.anchor where id = 0')
    const started = move(cluster, schema, { mode: 'force_logical' })
    await moveWaitsOn(coordinator)
    return { ...(await mill.in(tx).enqueue(ship, 'moved')), moving: started }
  })
  await moveWaitsOn(holder)
  await coordinator.recover()
  await moving
  expect(await mill.jobs.get(id)).toMatchObject({ input: 'moved' })
})
