import { expect, test, vi } from 'vitest'
import { defineHandlers, defineJob, typed } from '../../../src/index.ts'
import { testMill } from '../../../src/testing/index.ts'
import { poolOfFile } from '../../support/file-database.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'
import { claimOnly, completeAll } from './claims.ts'

const LATER = new Date('2100-01-01')
const input = typed<number>()
const add = (a: { input: number }, b: { input: number }) => ({ input: a.input + b.input })
const save = defineJob('save', { input, dedup: 'k' })
const sum = defineJob('sum', { input, dedup: 'k', merge: add })
const keep = defineJob('keep', { input, dedup: 'k', merge: 'keep', keep: { completed: '7d' } })

type Kind = typeof save | typeof sum | typeof keep

/** Starts a job, and enqueues another one of its key, which the next claim holds. */
async function holdSecond(t: Setup, kind: Kind) {
  await t.mill.enqueue(kind, 1)
  const running = await claimOnly(t, kind)
  const held = await t.mill.enqueue(kind, 2)
  expect(await completeAll(t, kind)).toEqual([])
  return { running, held }
}

test.each([
  ['a plain key', { dedup: 'k' }],
  ["scope: 'pending'", { dedup: { key: 'k', scope: 'pending' } }],
  ["merge: 'keep'", { dedup: 'k', merge: 'keep' }],
  ['a merge function', { dedup: 'k', merge: add }],
  ['a debounce', { dedup: { key: 'k', debounce: '1s' } }],
  ['a throttle', { dedup: { key: 'k', throttle: '1s' } }],
] as const)('with %s, a job waits for the run of its key', async (_, options) => {
  await using t = await manualSetup()
  const kind = defineJob('save', { input, ...options })
  await t.mill.enqueue(kind, 1)
  t.clock.advance(1_000)
  const running = await claimOnly(t, kind)
  const { id } = await t.mill.enqueue(kind, 2)
  t.clock.advance(1_000)
  expect(await completeAll(t, kind)).toEqual([])
  expect((await t.mill.jobs.explain(id))?.reasons).toEqual([
    { code: 'key-held', dedupKey: 'k', by: running.id },
  ])
  await running.complete(undefined)
  expect(await completeAll(t, kind)).toEqual([[2]])
})

test("jobs of a kind with merge: 'independent' run together, unchecked", async () => {
  await using t = await manualSetup()
  using statements = watchStatements(t.schema)
  const page = defineJob('page', { input, dedup: 'k', merge: 'independent' })
  await t.mill.enqueueMany(page, [1, 2, 3])
  expect((await completeAll(t, page)).map((claim) => claim.length)).toEqual([3])
  expect(statements.count('check_keys')).toBe(0)
})

test('jobs that a merge function keeps apart take turns, the oldest first', async () => {
  await using t = await manualSetup()
  const kind = defineJob('save', { input, dedup: 'k', merge: () => 'independent' })
  for (const n of [1, 2, 3]) await t.mill.enqueue(kind, n)
  expect(await completeAll(t, kind)).toEqual([[1], [2], [3]])
})

test('they keep the order of one enqueueMany, although time passes during the call', async () => {
  await using t = await manualSetup()
  const kind = defineJob('save', { input, dedup: 'k', merge: () => 'independent' })
  await t.sql.query('begin')
  // The call has its time before its first statement.
  const query = t.sql.query.bind(t.sql)
  vi.spyOn(t.sql, 'query').mockImplementation((...args) => (t.clock.advance(1), query(...args)))
  await t.mill.in(t.sql).enqueueMany(kind, [1, 2, 3, 4])
  await t.sql.query('commit')
  expect(await completeAll(t, kind)).toEqual([[1], [2], [3], [4]])
})

test('they keep their order behind a job that ended in the same millisecond', async () => {
  await using t = await manualSetup()
  const kind = defineJob('save', { input, dedup: 'k', merge: () => 'independent' })
  await t.mill.enqueue(kind, 0)
  await completeAll(t, kind)
  await Promise.all([1, 2, 3].map((n) => t.mill.enqueue(kind, n)))
  expect(await completeAll(t, kind)).toEqual([[1], [2], [3]])
})

test(
  'the oldest of over 500 held jobs is released, wherever its row is stored',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const kind = defineJob('save', { input, dedup: 'k', merge: () => 'independent' })
    await t.mill.enqueue(kind, 0)
    const running = await claimOnly(t, kind)
    await t.mill.enqueue(kind, 1)
    t.clock.advance(1)
    await t.mill.enqueueMany(
      kind,
      Array.from({ length: 600 }, () => 2),
    )
    for (const limit of [500, 101]) expect(await t.mill.claim({ kinds: [kind], limit })).toEqual([])
    // After a vacuum, newer rows fill the space before older ones.
    await t.sql.query(`
    with held as (delete from ready returning *)
    insert into ready select * from held order by job_id desc`)
    await running.complete(undefined)
    expect((await claimOnly(t, kind)).input).toBe(1)
  },
)

test('a held job starts before a newer one of its key, and before later jobs of its queue', async () => {
  await using t = await manualSetup()
  const kind = defineJob('save', { input, dedup: { key: 'k', throttle: '1s' } })
  const enqueue = (n: number, options = {}) => (
    t.clock.advance(1_000),
    t.mill.enqueue(kind, n, options)
  )
  await enqueue(1)
  const running = await claimOnly(t, kind)
  await enqueue(2)
  expect(await completeAll(t, kind)).toEqual([])
  await enqueue(0, { dedup: 'other' })
  await enqueue(3, { priority: 'high' })
  t.clock.advance(1_000)
  await running.complete(undefined)

  const order: number[] = []
  await until(async () => {
    for (const job of await t.mill.claim({ kinds: [kind], limit: 1 })) {
      order.push(job.input)
      await job.complete(undefined)
    }
    return order.length === 3
  })
  expect(order.filter((n) => n > 0)).toEqual([2, 3])
  expect(order[0]).toBe(2)
})

test.each([
  ['record', 'pending'],
  ['live', 'pending'],
] as const)('jobs with the scopes %s and %s wait for each other', async (first, second) => {
  await using t = await manualSetup()
  await t.mill.enqueue(keep, 1, { dedup: { scope: first } })
  const older = await claimOnly(t, keep)
  await t.mill.enqueue(keep, 2, { dedup: { scope: second } })
  expect(await completeAll(t, keep)).toEqual([])
  await older.retry({ delay: '1s' })
  const newer = await claimOnly(t, keep)
  t.clock.advance(1_000)
  expect(await completeAll(t, keep)).toEqual([])
  await newer.complete(undefined)
  expect(await completeAll(t, keep)).toEqual([[1]])
})

test('a job in backoff blocks nothing, and its retry waits for the other run', async () => {
  await using t = await manualSetup()
  const { running } = await holdSecond(t, sum)
  await t.mill.enqueue(sum, 10)
  await running.retry({ delay: '1s' })
  const newer = await claimOnly(t, sum)
  expect(newer.input).toBe(12)
  t.clock.advance(1_000)
  expect(await completeAll(t, sum)).toEqual([])
  await newer.complete(undefined)
  expect(await completeAll(t, sum)).toEqual([[1]])
})

test.each<[string, Kind, (t: Setup) => Promise<unknown>]>([
  ['a call', save, (t) => t.mill.enqueue(save, 3, { at: LATER, dedup: { due: 'new' } })],
  ['a merge', sum, (t) => t.mill.enqueue(sum, 1, { at: LATER, dedup: { due: 'new' } })],
  [
    'add_job',
    keep,
    (t) =>
      t.sql.query(
        `select add_job('keep', '3', dedup_key => 'k', on_duplicate => 'replace', dedup_due => 'new', due_at => $1)`,
        [LATER],
      ),
  ],
])('%s can postpone a held job', async (_, kind, postpone) => {
  await using t = await manualSetup()
  const { running } = await holdSecond(t, kind)
  await postpone(t)
  await running.complete(undefined)
  expect(await completeAll(t, kind)).toEqual([])
  t.clock.advance(LATER.getTime() - t.clock.now())
  expect(await completeAll(t, kind)).toEqual([[3]])
})

test('a cancelled run holds its key, unless the cancellation is forced', async () => {
  await using t = await manualSetup()
  await t.mill.enqueue(save, 1)
  const running = await claimOnly(t, save)
  await t.mill.jobs.cancel(running.id)
  await t.mill.enqueue(save, 2)
  expect(await completeAll(t, save)).toEqual([])
  await t.mill.jobs.cancel(running.id, { force: true })
  expect(await completeAll(t, save)).toEqual([[2]])
})

test('without notifications, a job starts after the run although its holder is gone', async () => {
  await using t = await manualSetup({ wake: 'poll' })
  await using holder = await manualSetup({ schema: t.schema, wake: 'poll' })
  using runs = gate()
  using statements = watchStatements(t.schema)
  await t.mill.enqueue(save, 1)
  await t.mill
    .worker()
    .handle(save, (n) => runs.enter(String(n)))
    .start()
  await until(() => runs.names.length === 1)
  await statements.quiet()
  const { id } = await holder.mill.enqueue(save, 2, { queue: 'other' })
  expect(await holder.mill.claim({ kinds: [save], queues: ['other'] })).toEqual([])
  runs.open()
  await until(async () => {
    const { rows } = await t.sql.query("select from ready where job_id = $1 and reason = 'rerun'", [
      id,
    ])
    return rows.length === 0
  })
})

test('a workflow with a key can call a child of its own kind', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const walk = defineJob('walk', { input, dedup: { key: 'k', scope: 'pending' } })
  const done: number[] = []
  const handlers = defineHandlers().handle(walk, async (depth, run) => {
    if (depth < 2) await run.call(walk, depth + 1, { name: 'deeper', dedup: null })
    done.push(depth)
  })
  await mill.enqueue(walk, 0)
  await mill.drain(handlers)
  expect(done).toEqual([2, 1, 0])
})

test('a workflow that sleeps blocks nothing', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const flow = defineJob('flow', { input, dedup: { key: 'k', scope: 'pending' } })
  const steps: string[] = []
  const handlers = defineHandlers().handle(flow, async (n, run) => {
    await run.step('start', () => void steps.push(`start ${n}`))
    await run.sleep('wait', n === 1 ? '2s' : '1s')
    await run.step('end', () => void steps.push(`end ${n}`))
  })
  await mill.enqueue(flow, 1)
  await mill.drain(handlers, { for: '1s' })
  await mill.enqueue(flow, 2)
  await mill.drain(handlers, { for: '1m' })
  expect(steps).toEqual(['start 1', 'start 2', 'end 1', 'end 2'])
})

test('a batch has one job of each key', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const kind = defineJob('save', { input, dedup: (n) => `${n % 2}`, merge: () => 'independent' })
  for (const n of [1, 2, 3, 4]) await mill.enqueue(kind, n)
  const batches: number[][] = []
  await mill.drain(
    defineHandlers().handleMany(kind, (jobs) => void batches.push(jobs.map((job) => job.input)), {
      size: 10,
    }),
  )
  expect(batches).toEqual([
    [1, 2],
    [3, 4],
  ])
})

test('a finding names a run without a timeout that has blocked its key for three leases', async () => {
  await using t = await manualSetup()
  const bounded = defineJob('bounded', { input, dedup: 'k', timeout: '1d', queue: 'other' })
  const { running } = await holdSecond(t, save)
  await t.mill.enqueue(bounded, 1)
  await claimOnly(t, bounded)
  await t.mill.enqueue(bounded, 2)
  await completeAll(t, bounded)
  async function blockedAfter(ms: number) {
    t.clock.advance(ms)
    await t.mill.enqueue(save, 3)
    return (await t.mill.health.attention()).filter(({ rule }) => rule === 'blocked-too-long')
  }
  expect(await blockedAfter(179_000)).toEqual([])
  expect(await blockedAfter(1_000)).toMatchObject([
    { job: running.id, kind: 'save', cure: expect.stringContaining('timeout') },
  ])
})
