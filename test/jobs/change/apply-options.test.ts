import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineJob, defineOutbox, GiveUp, typed, UnknownKindError } from '../../../src/index.ts'
import type { HookInput } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { DEFAULT_RETRY } from '../../support/default-retry.ts'
import { manualSetup, NOON } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { watchStatements } from '../../support/statements.ts'
import { claimWithSql, retryWithSql } from '../../support/transitions.ts'

const input = typed<string>()
const refund = defineJob('refund', { input: typed<HookInput>() })
const before = defineJob('order', { input })
const moved = defineJob('order', { input, queue: 'shop' })
const once = defineJob('order', { input, retry: { failures: 1, crashes: 1 } })
const after = defineJob('order', {
  input,
  queue: 'shop',
  group: (tenant) => tenant,
  cost: (tenant) => tenant.length,
  retry: { failures: 3, backoff: { type: 'fixed', base: '1m' } },
  timeout: '5s',
  whenDead: refund,
  whenCancelled: refund,
})
const IDLE = { until: 'idle' } as const
const SLOW = { tags: ['slow'] }

async function storedJob({ sql }: Setup, id: string): Promise<Record<string, unknown>> {
  const { rows } = await sql.query(
    'select j.queue, r.queue as waits_in, j.options from jobs j join ready r on r.job_id = j.id where j.id = $1',
    [id],
  )
  expect(rows).toHaveLength(1)
  return rows[0]
}

test('a job gets the options of a new job, and a second call changes nothing', async () => {
  await using t = await manualSetup()
  const { jobs } = t.mill
  const old = await t.mill.enqueue(before, 'acme', { delay: '1s', priority: 1 })
  const fresh = await t.mill.enqueue(after, 'acme')
  await t.mill.enqueue(defineJob('other'))

  const preview = await jobs.applyOptions(after, {}, { dryRun: true })
  const result = await jobs.applyOptions(after, {}, { by: 'ada', why: 'deploy' })

  expect(result).toMatchObject({ matched: 2, applied: 1, outdated: 1, changes: { cost: 1 } })
  expect(preview).toEqual({ ...result, applied: 0 })
  expect(await storedJob(t, old.id)).toEqual(await storedJob(t, fresh.id))
  expect(await jobs.get(old.id)).toMatchObject({ dueAt: new Date(NOON + 1_000), priority: 1 })
  expect(await jobs.applyOptions(after)).toMatchObject({ matched: 2, applied: 0, outdated: 0 })
  expect(await collect(jobs.journal(old.id))).toMatchObject([
    {
      outcome: 'rescheduled',
      by: 'ada',
      why: 'deploy',
      note: 'options applied: queue, group, cost, retry, timeout, whenDead, whenCancelled; moved from queue "default" to group "acme" of queue "shop"',
    },
  ])
})

test('a rollback removes options, except for the group and the cost', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(after, 'acme')
  await t.mill.jobs.applyOptions(before)
  expect(await t.mill.jobs.get(id)).toMatchObject({ queue: 'default', group: 'acme' })
  expect((await storedJob(t, id))['options']).toEqual({ ...DEFAULT_RETRY, cost: 4 })
})

test('the defaults of the new queue apply, and the lease and retention stay', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(
    defineJob('order', { lease: '9s', keep: { dead: 'forever' } }),
  )
  await t.mill.queues.set('shop', { timeout: '7s', lease: '1s' })
  await t.mill.jobs.applyOptions(moved)
  expect((await storedJob(t, id))['options']).toEqual({
    ...DEFAULT_RETRY,
    timeoutMs: 7_000,
    leaseMs: 9_000,
    keep: { dead: null },
  })
})

test.each([
  { queue: 'default' },
  { group: 'vip' },
  { cost: 1 },
  { timeout: 9 },
  { retry: { failures: 10 } },
])('an option that the call passed is kept, even with force: %j', async (passed) => {
  await using t = await manualSetup()
  const old = await t.mill.enqueue(before, 'acme', passed)
  const result = await t.mill.jobs.applyOptions(after, {}, { force: true })
  const fresh = await t.mill.enqueue(after, 'acme', passed)
  expect(result).toMatchObject({ applied: 1, keptChosen: 1 })
  expect(await storedJob(t, old.id)).toEqual(await storedJob(t, fresh.id))
})

test.each([{}, { dedup: 'k' }, { timeout: 9 }, { queue: 'slow' }])(
  'a job that was moved manually stays in its queue: %j',
  async (passed) => {
    await using t = await manualSetup()
    const old = await t.mill.enqueue(before, 'acme', passed)
    await t.mill.jobs.reschedule(old.id, { queue: 'parked' })
    await t.mill.jobs.applyOptions(after)
    const stored = await storedJob(t, old.id)
    const fresh = await t.mill.enqueue(after, 'acme', { ...passed, queue: 'parked' })
    // The rules of a key stay those of the call, which had no group.
    await t.sql.query("update jobs set options = options::jsonb - 'isWithinGroup'")
    expect(stored).toEqual(await storedJob(t, fresh.id))
  },
)

test('all other stored fields are kept as they are', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(before, 'acme')
  const rest = String.raw`"depth":2,"traceparent":"00-1","key":"a\u0000\ud800","later":[1],"isReplacing":true}`
  await t.sql.query('update jobs set options = $1', [`{"failures":2,${rest}`])
  await t.mill.jobs.applyOptions(defineJob('order', { timeout: 5 }))
  const { rows } = await t.sql.query('select id, options::text from jobs')
  expect(rows).toEqual([
    { id, options: `{"failures":50,"timeoutMs":5,"backoff":{"capMs":600000},${rest}` },
  ])
})

test('a job stays at most once unless forced', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(once, 'acme')
  expect(await t.mill.jobs.applyOptions(moved)).toMatchObject({ applied: 1, keptAtMostOnce: 1 })
  expect(await storedJob(t, id)).toMatchObject({
    queue: 'shop',
    options: { failures: 1, crashes: 1 },
  })
  expect(await t.mill.jobs.applyOptions(moved, {}, { force: true })).toMatchObject({
    applied: 1,
    keptAtMostOnce: 0,
  })
  expect(await storedJob(t, id)).toMatchObject({ options: DEFAULT_RETRY })
})

test('a job that has reached its new failure limit is reported, and gets one more run', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(before, 'acme')
  const fail = () =>
    t.mill
      .worker()
      .handle(before, () => Promise.reject(new Error('no')))
      .run(IDLE)
  await fail()
  using log = notices(t.schema)
  expect(await t.mill.jobs.applyOptions(once)).toMatchObject({ applied: 1, atFailureLimit: 1 })
  expect(log.messages).toEqual([expect.stringContaining(id)])
  t.clock.advance(5_000)
  await fail()
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'dead', run: 2 })
})

test('a running job is reported, and changed by the next call after it has returned', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(before, 'acme')
  await claimWithSql(t.sql, id)
  expect(await t.mill.jobs.applyOptions(before)).toMatchObject({ applied: 0, running: 0 })
  expect(await t.mill.jobs.applyOptions(moved)).toMatchObject({ applied: 0, running: 1 })
  await retryWithSql(t.sql, id)
  expect(await t.mill.jobs.applyOptions(moved)).toMatchObject({ applied: 1, running: 0 })
})

test('a job whose options cannot be computed is reported and left whole', async () => {
  await using t = await manualSetup()
  const jobs = await t.mill.enqueueMany(before, ['too long', '', 'acme'])
  const strict = defineJob('order', {
    input: z.string().max(4).toUpperCase(),
    queue: 'shop',
    group: (tenant) => tenant,
  })
  expect(await t.mill.jobs.applyOptions(strict)).toMatchObject({
    applied: 1,
    unreadable: 2,
    errors: [{ id: jobs[0]?.id }, { id: jobs[1]?.id, message: expect.stringContaining('group') }],
  })
  expect(await collect(t.mill.jobs.list({ queue: 'shop' }))).toMatchObject([{ group: 'ACME' }])
})

test('a job does not leave a paused queue for one that is not paused', async () => {
  await using t = await manualSetup()
  await t.mill.enqueue(before, 'acme')
  await t.mill.queues.pause('default')
  expect(await t.mill.jobs.applyOptions(after)).toMatchObject({ applied: 0, paused: 1 })
  await t.mill.queues.pause('shop')
  expect(await t.mill.jobs.applyOptions(after)).toMatchObject({ applied: 1, paused: 0 })
})

test('a dead job changes only on request, and is then retried in the new queue', async () => {
  await using t = await manualSetup()
  const { jobs } = t.mill
  const { id } = await t.mill.enqueue(before, 'acme')
  await t.mill
    .worker()
    .handle(before, () => Promise.reject(new GiveUp('no')))
    .run(IDLE)
  expect(await jobs.applyOptions(after)).toMatchObject({ matched: 0 })
  t.clock.advance(1_000)
  expect(await jobs.applyOptions(after, { state: 'dead' })).toMatchObject({ applied: 1 })
  expect(await collect(jobs.list())).toMatchObject([{ id, state: 'dead', queue: 'shop' }])
  await jobs.retry(id)
  const fresh = await t.mill.enqueue(after, 'acme')
  expect(await storedJob(t, id)).toEqual(await storedJob(t, fresh.id))
})

test('a name uses the published declaration', async () => {
  await using t = await manualSetup()
  const declared = defineJob('order', {
    input,
    queue: 'shop',
    timeout: '1s',
    whenDead: refund,
    dedup: () => undefined,
    priority: () => 1,
  })
  const old = await t.mill.enqueue(before, 'acme')
  await expect(t.mill.jobs.applyOptions('order')).rejects.toThrow(UnknownKindError)
  await t.mill
    .worker()
    .handle(declared, () => {})
    .run(IDLE)
  const fresh = await t.mill.enqueue(declared, 'acme')
  expect(await t.mill.jobs.applyOptions('order')).toMatchObject({ matched: 2, applied: 1 })
  expect(await storedJob(t, old.id)).toEqual(await storedJob(t, fresh.id))
})

test('a name is refused if the kind computes an option', async () => {
  await using t = await manualSetup()
  await t.mill
    .worker()
    .handle(after, () => {})
    .run(IDLE)
  await expect(t.mill.jobs.applyOptions('order')).rejects.toThrow(/group and cost.*--module/)
  const declared = await t.mill.kinds.declared('order')
  await expect(t.mill.jobs.applyOptions(declared ?? '')).rejects.toThrow(/group and cost/)
})

test('the messages of a key keep their order across the move', SLOW, async () => {
  await using t = await manualSetup()
  const options = { message: input, key: () => 'k', onDead: 'continue' } as const
  const limited = defineOutbox('hooks', { ...options, queue: 'out', group: (text) => text })
  for (const text of ['c', 'b']) await t.mill.send(defineOutbox('hooks', options), text)
  await t.mill.send(limited, 'a')
  const delivered: string[] = []
  const deliver = () =>
    t.mill
      .worker()
      .deliver(limited, (text) => void delivered.push(text))
      .run(IDLE)
  await deliver()
  expect(delivered).toEqual([])
  expect(await t.mill.jobs.applyOptions(limited)).toMatchObject({ applied: 2 })
  await deliver()
  expect(delivered).toEqual(['c', 'b', 'a'])
})

test('many jobs change in chunks, and a cursor continues a limited call', async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(
    before,
    Array.from({ length: 1_100 }, (_, n) => `t${n}`),
  )
  using statements = watchStatements(t.schema)
  const first = await t.mill.jobs.applyOptions(after, {}, { limit: 700 })
  const rest = await t.mill.jobs.applyOptions(after, {}, { cursor: first.next })
  expect([first.applied, rest.applied, rest.next]).toEqual([700, 400, null])
  expect(statements.count('write_job_options')).toBe(3)
})

test.each<readonly [unknown[], RegExp]>([
  [[undefined], /not a kind/],
  [[''], /kind/],
  [[moved, null], /filter/],
  [[moved, { dryRun: true }], /third argument/],
  [[moved, { kind: 'other' }], /first argument/],
  [[moved, {}, { force: 'no' }], /true or false/],
  [[moved, {}, { dryrun: true }], /dryrun/],
])('invalid arguments are refused: %j', SLOW, async (args, message) => {
  await using t = await manualSetup()
  await expect(Reflect.apply(t.mill.jobs.applyOptions, null, args)).rejects.toThrow(message)
})

test('only force moves an attempted job to the queue of an at-most-once kind', async () => {
  await using t = await manualSetup()
  const { jobs } = t.mill
  const kind = defineJob('order', { input, queue: 'shop', retry: { failures: 1, crashes: 1 } })
  const { id } = await t.mill.enqueue(before, 'fails')
  await t.mill.enqueue(before, 'pauses')
  await t.mill
    .worker()
    .handle(before, (how, run) =>
      how === 'fails' ? Promise.reject(new Error('no')) : run.pause({ for: '1h' }),
    )
    .run(IDLE)
  expect(await jobs.applyOptions(kind)).toMatchObject({ applied: 1, attempted: 1 })
  expect(await jobs.get(id)).toMatchObject({ queue: 'default' })
  expect(await jobs.applyOptions(kind, {}, { force: true })).toMatchObject({
    applied: 1,
    attempted: 0,
    atFailureLimit: 1,
  })
})
