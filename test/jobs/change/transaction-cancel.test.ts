import { once } from 'node:events'
import { expect, test } from 'vitest'
import {
  defineJob,
  defineStream,
  defineHandlers,
  InvalidOptionError,
  typed,
} from '../../../src/index.ts'
import { testMill } from '../../../src/testing/index.ts'
import { untilBlocked } from '../../support/blocked.ts'
import { gate } from '../../support/gate.ts'
import { assertRunsRecordedOnce, setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const keyed = { input: typed<string>(), dedup: (user: string) => user }
const remind = defineJob('remind', { ...keyed, merge: 'independent' })
const sync = defineJob('sync', keyed)
const UNKNOWN_ID = '01ARZ3NDEKTSV4RRFFQ69G5FAV'

const statesOf = (t: Setup, jobs: readonly { id: string }[]) =>
  Promise.all(jobs.map(async ({ id }) => String((await t.mill.jobs.get(id))?.state)))

async function endsOf(t: Setup, jobs: readonly { id: string }[]): Promise<string[]> {
  await until(async () => !/pending|running/.test(String(await statesOf(t, jobs))))
  return statesOf(t, jobs)
}

test.each([
  ['commit', 'cancelled'],
  ['rollback', 'pending'],
])('after a %s, the jobs of the kind and key are %s', async (end, state) => {
  await using t = await setup()
  const jobs = [
    ...(await t.mill.enqueueMany(remind, ['ada', 'ada', 'bob'])),
    await t.mill.enqueue(sync, 'ada'),
  ]
  await t.sql.query('begin')
  const changed = await t.mill.in(t.sql).jobs.cancel({ kind: remind, dedupKey: 'ada' })
  expect(changed).toEqual({ matched: 2, applied: 2 })
  await t.sql.query(end)
  expect(await statesOf(t, jobs)).toEqual([state, state, 'pending', 'pending'])
})

test('ids count as on the client, and the decision is recorded', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(sync, 'ada')
  await t.sql.query('begin')
  const { cancel } = t.mill.in(t.sql).jobs
  const ids = [id, id, UNKNOWN_ID]
  expect(await cancel(ids, { by: 'ada', why: "it's paid" })).toEqual({ matched: 1, applied: 1 })
  const again = await cancel(ids)
  await t.sql.query('commit')
  expect(await t.mill.jobs.cancel(ids)).toMatchObject(again)
  const { rows } = await t.sql.query('select decided_by, why from finished')
  expect(rows).toEqual([{ decided_by: 'ada', why: "it's paid" }])
})

test('invalid arguments leave the transaction usable, and calls keep their order', async () => {
  await using t = await setup()
  await t.sql.query('begin')
  const producer = t.mill.in(t.sql)
  for (const args of [
    [undefined],
    [null],
    ['7'],
    [[7]],
    [{}],
    [{ kind: sync }],
    [{ dedupKey: 'ada' }],
    [{ kind: sync, dedupKey: undefined }],
    [{ kind: sync, dedupKey: null }],
    [{ kind: sync, dedupKey: 7 }],
    [{ kind: sync, dedupKey: 'a\u0000' }],
    [{ kind: sync, dedupKey: 'ada', state: 'pending' }],
    [UNKNOWN_ID, { dryRun: true }],
  ])
    await expect(Reflect.apply(producer.jobs.cancel, null, args)).rejects.toThrow(
      InvalidOptionError,
    )
  const [first, , second] = await Promise.all([
    producer.enqueue(sync, 'ada'),
    producer.jobs.cancel({ kind: 'sync', dedupKey: 'ada' }),
    producer.enqueue(sync, 'ada'),
  ])
  await t.sql.query('commit')
  expect(await statesOf(t, [first, second])).toEqual(['cancelled', 'pending'])
})

test('an open cancel delays no renewal and no other job', async () => {
  await using t = await setup()
  await t.mill.enqueue(sync, 'ada')
  const [running] = await t.mill.claim({ kinds: [sync] })
  await t.mill.enqueue(remind, 'ada')
  await t.sql.query('begin')
  const changed = await t.mill.in(t.sql).jobs.cancel({ kind: [sync, remind], dedupKey: 'ada' })
  expect(changed.applied).toBe(2)
  expect(await running?.heartbeat('5m')).toBe(true)
  const other = await t.mill.enqueue(remind, 'bob')
  const ran: string[] = []
  await t.mill
    .worker()
    .handle(remind, (user) => void ran.push(user))
    .start()
  expect(await endsOf(t, [other])).toEqual(['completed'])
  expect(await running?.complete()).toBe(true)
  await t.sql.query('commit')
  expect(ran).toEqual(['bob'])
})

test('a job that cancels itself completes with its transaction, but is aborted after a step', async () => {
  await using t = await setup()
  const jobs = await t.mill.enqueueMany(sync, ['whole', 'step'], { dedup: { scope: 'pending' } })
  await t.mill
    .worker()
    .handle(sync, async (dedupKey, run) => {
      if (dedupKey === 'whole') return void (await run.transaction((tx) => tx.jobs.cancel(run.id)))
      await run.transaction('stop', (tx) => tx.jobs.cancel({ kind: sync, dedupKey }))
      if (!run.signal.aborted) await once(run.signal, 'abort')
      run.signal.throwIfAborted()
    })
    .start()
  expect(await endsOf(t, jobs)).toEqual(['completed', 'cancelled'])
  await assertRunsRecordedOnce(t.sql, t.schema)
})

const rivalOf = (user: string) => ({ kind: sync, dedupKey: user === 'ada' ? 'bob' : 'ada' })

test('two jobs that cancel each other in steps are both cancelled', async () => {
  await using t = await setup()
  using held = gate()
  const jobs = await t.mill.enqueueMany(sync, ['ada', 'bob'], { dedup: { scope: 'pending' } })
  await t.mill
    .worker()
    .handle(sync, async (user, run) => {
      await run.transaction('stop', async (tx) => {
        await tx.jobs.cancel(rivalOf(user))
        await held.enter(user)
      })
      if (!run.signal.aborted) await once(run.signal, 'abort')
      run.signal.throwIfAborted()
    })
    .start()
  await until(() => held.now === 2)
  held.open()
  expect(await endsOf(t, jobs)).toEqual(['cancelled', 'cancelled'])
})

test(
  'of two jobs that cancel each other in simultaneous commits, one wins',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    // Stops each commit after the job's completion, and before its cancel.
    await t.sql.query(`create table winners (job_id text);
    create function pass() returns trigger language plpgsql as 'begin perform pg_advisory_xact_lock_shared(1); return null; end';
    create constraint trigger pass after insert on winners initially deferred for each row execute function pass();
    select pg_advisory_lock(1)`)
    const jobs = await t.mill.enqueueMany(sync, ['ada', 'bob'])
    await t.mill
      .worker()
      .handle(sync, (user, run) =>
        run.transaction(async (tx) => {
          await tx.query(`insert into ${t.schema}.winners values ($1)`, [run.id])
          await tx.jobs.cancel(rivalOf(user))
        }),
      )
      .start()
    await untilBlocked(t.sql, 2)
    await t.sql.query('select pg_advisory_unlock(1)')
    expect((await endsOf(t, jobs)).toSorted()).toEqual(['cancelled', 'completed'])
    const { rows } = await t.sql.query('select state from winners join finished using (job_id)')
    expect(rows).toEqual([{ state: 'completed' }])
    await assertRunsRecordedOnce(t.sql, t.schema)
  },
)

test('a consumer cancels and schedules together with its offset', async () => {
  await using t = await setup()
  const upgrades = defineStream('upgrades', { data: typed<string>() })
  const job = await t.mill.enqueue(remind, 'ada')
  await t.mill.publish(upgrades, 'ada')
  const stop = new AbortController()
  const consume = (end: () => unknown) =>
    t.mill.consume(upgrades, { as: 'plans', signal: stop.signal }, async (_events, tx) => {
      await tx.jobs.cancel(job.id)
      await tx.schedule('sync/ada', { every: '1d', kind: sync, input: 'ada' })
      await end()
    })
  await expect(consume(() => Promise.reject(new Error('refused')))).rejects.toThrow('refused')
  expect([await statesOf(t, [job]), await t.mill.schedules.list()]).toEqual([['pending'], []])
  await consume(() => stop.abort())
  expect(await statesOf(t, [job])).toEqual(['cancelled'])
  expect(await t.mill.schedules.list()).toHaveLength(1)
})

test('in a test, hooks and schedules follow its clock', { tags: ['slow'] }, async () => {
  const now = new Date('2020-01-01')
  await using mill = await testMill({ now })
  const refund = defineJob('refund', { input: typed<unknown>() })
  const order = defineJob('order', { whenCancelled: refund })
  const { id } = await mill.enqueue(order)
  await mill.enqueue(sync, 'ada')
  const all = defineHandlers()
    .handle(refund, () => undefined)
    .handle(remind, () => undefined)
    .handle(sync, (user, run) =>
      run.transaction(async (tx) => {
        expect(await tx.jobs.cancel(id)).toEqual({ matched: 1, applied: 1 })
        await tx.schedule(user, { every: '1d', kind: remind, input: user })
      }),
    )
  const runs = await mill.drain(all, { for: '1d' })
  expect(runs.map(({ kind }) => kind)).toEqual(['sync', 'refund', 'remind'])
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'cancelled', finishedAt: now })
})

test('a cancel that waits for an update of the pending job cancels its new row', async () => {
  await using t = await setup()
  const job = await t.mill.enqueue(sync, 'ada')
  const [updater, canceller] = [await t.session(), await t.session()]
  await updater.query('begin; update ready set priority = 1')
  await canceller.query('begin')
  const cancelling = t.mill.in(canceller).jobs.cancel(job.id)
  await untilBlocked(t.sql)
  await updater.query('commit')
  await cancelling
  await canceller.query('commit')
  expect(await statesOf(t, [job])).toEqual(['cancelled'])
})

test('replacements of two keys in opposite orders deadlock, and the retry sets both inputs', async () => {
  await using t = await setup()
  const review = defineJob('review', {
    input: typed<{ doc: string; author: string }>(),
    dedup: { key: ({ doc }) => doc, scope: 'live' },
    merge: 'keep',
  })
  const [ada, bob] = [await t.session(), await t.session()]
  const cancel = (sql: Setup['sql'], dedupKey: string) =>
    t.mill.in(sql).jobs.cancel({ kind: review, dedupKey })
  async function enqueueAndCommit(sql: Setup['sql'], author: string): Promise<void> {
    for (const doc of ['a', 'b']) await t.mill.in(sql).enqueue(review, { doc, author })
    await sql.query('commit')
  }
  // The server aborts the transaction with the shorter timeout.
  await ada.query(`begin; set local deadlock_timeout = '1h'`)
  await bob.query(`begin; set local deadlock_timeout = '10ms'`)
  await cancel(ada, 'a')
  await cancel(bob, 'b')
  const blocked = cancel(ada, 'b')
  await untilBlocked(t.sql)
  await expect(cancel(bob, 'a')).rejects.toMatchObject({ sqlstate: '40P01' })
  await bob.query('rollback')
  await blocked
  await enqueueAndCommit(ada, 'ada')

  await bob.query('begin')
  for (const doc of ['b', 'a']) await cancel(bob, doc)
  await enqueueAndCommit(bob, 'bob')
  const inputs: unknown[] = []
  for await (const { input } of t.mill.jobs.list({ state: 'pending' })) inputs.push(input)
  expect(inputs).toMatchObject([{ author: 'bob' }, { author: 'bob' }])
})
