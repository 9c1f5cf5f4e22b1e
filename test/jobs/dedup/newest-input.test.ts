import { expect, test } from 'vitest'
import { defineHandlers, defineJob, RateLimited, typed } from '../../../src/index.ts'
import type { Handle, JobKind } from '../../../src/index.ts'
import { testMill } from '../../../src/testing/index.ts'
import { databaseOfFile, poolOfFile } from '../../support/file-database.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { proxyTo } from '../../support/proxy.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'
import { claimOnly, completeAll } from './claims.ts'

const input = typed<number>()
const hook = defineJob('hook', { input: typed<unknown>() })
const save = defineJob('save', {
  input,
  dedup: 'k',
  whenCancelled: hook,
  keep: { completed: '1m' },
})
const sum = defineJob('sum', { input, dedup: 'k', merge: (a, b) => ({ input: a.input + b.input }) })

const LOW_ID = '01000000000000000000000000'

async function start(
  t: Setup,
  kind: typeof save | typeof sum,
  revision: number,
): Promise<Handle<JobKind>> {
  await t.mill.enqueue(kind, revision)
  return claimOnly(t, kind)
}

const RETURNS: Readonly<Record<string, (handle: Handle<JobKind>) => Promise<unknown>>> = {
  'a failure': (handle) => handle.retry({ delay: '1d' }),
  'a rate limit': (handle) => handle.retry({ error: new RateLimited('1s') }),
  'a pause': (handle) => handle.pause({ for: '1d' }),
  'a release': (handle) => handle.release(),
}

test.each(Object.entries(RETURNS))(
  'an overtaken job ends after %s, without a hook',
  async (_, end) => {
    await using t = await manualSetup()
    const older = await start(t, save, 1)
    const newer = await t.mill.enqueue(save, 2)
    expect(await completeAll(t, save)).toEqual([])
    await end(older)
    expect(await completeAll(t, save)).toEqual([[2]])
    expect(await t.mill.jobs.wait(save, older.id)).toMatchObject({
      state: 'cancelled',
      supersededBy: newer.id,
      input: 1,
      run: 1,
    })
    expect(await t.mill.jobs.count({ kind: hook })).toMatchObject({ value: 0 })
  },
)

test('a job does not run again after a crash, even if its successor is deleted', async () => {
  await using t = await manualSetup()
  const older = await start(t, save, 1)
  const newer = await t.mill.enqueue(save, 2)
  const inputs = await until(async () => {
    t.clock.advance(3_600_000)
    const claims = await completeAll(t, save)
    return claims.length > 0 && claims
  })
  expect(inputs).toEqual([[2]])
  await t.mill.jobs.remove(newer.id)
  t.clock.advance(3_600_000)
  expect(await completeAll(t, save)).toEqual([])
  expect(await t.mill.jobs.get(older.id)).toMatchObject({ supersededBy: newer.id })
})

test('the order of the calls counts, and not that of their ids', async () => {
  await using t = await manualSetup()
  const older = await start(t, save, 1)
  await t.mill.enqueue(save, 2, { id: LOW_ID })
  await older.release()
  expect(await completeAll(t, save)).toEqual([[2]])
})

test('a newer job that was cancelled before it ran, or is not due, supersedes none', async () => {
  await using t = await manualSetup()
  const older = await start(t, save, 1)
  await t.mill.jobs.cancel((await t.mill.enqueue(save, 2)).id)
  await t.mill.enqueue(save, 3, { delay: '1d' })
  await older.release()
  expect(await completeAll(t, save)).toEqual([[1]])
})

test('a job in backoff ends when a newer job starts that was uncommitted at its failure', async () => {
  await using t = await manualSetup()
  const older = await start(t, save, 1)
  const session = await t.session()
  await session.query('begin')
  const newer = await t.mill.in(session).enqueue(save, 2)
  await older.retry({ delay: '1d' })
  expect(await completeAll(t, save)).toEqual([])
  await session.query('commit')
  expect(await completeAll(t, save)).toEqual([[2]])
  expect(await t.mill.jobs.get(older.id)).toMatchObject({ supersededBy: newer.id })
})

test('a retry by filter does not run an overtaken job, and a retry by id does', async () => {
  await using t = await manualSetup()
  const older = await start(t, save, 1)
  await older.fail(new Error('no'))
  const newer = await t.mill.enqueue(save, 2)
  await completeAll(t, save)
  await t.mill.jobs.remove(newer.id)
  await t.mill.jobs.retry({ kind: save })
  expect(await completeAll(t, save)).toEqual([])
  await t.mill.jobs.retry(older.id)
  expect(await completeAll(t, save)).toEqual([[1]])
})

test('an overtaken job runs if a call gives it the newest input', async () => {
  await using t = await manualSetup()
  const older = await start(t, save, 1)
  await older.fail(new Error('no'))
  const newer = await start(t, save, 2)
  await t.mill.jobs.retry({ kind: save })
  expect(await t.mill.enqueue(save, 3)).toMatchObject({ id: older.id })
  await newer.release()
  expect(await completeAll(t, save)).toEqual([[3]])
})

test('a merge function gets the newest job, and loses no input', async () => {
  await using t = await manualSetup()
  const older = await start(t, sum, 1)
  await t.mill.enqueue(sum, 10, { id: LOW_ID })
  await older.retry({ delay: '1s' })
  await t.mill.enqueue(sum, 100)
  await (await claimOnly(t, sum)).release()
  await t.mill.enqueue(sum, 1_000)
  expect(await completeAll(t, sum)).toEqual([[1_110]])
  t.clock.advance(1_000)
  expect(await completeAll(t, sum)).toEqual([[1]])
})

test.each(['independent', 'keep'] as const)(
  'with merge: %s no job is superseded',
  async (merge) => {
    await using t = await manualSetup()
    const kind = defineJob('save', { input, dedup: 'k', merge })
    const older = await start(t, kind, 1)
    await t.mill.enqueue(kind, 2)
    await older.retry({ delay: '1s' })
    expect(await completeAll(t, kind)).toEqual([[2]])
    t.clock.advance(1_000)
    expect(await completeAll(t, kind)).toEqual([[1]])
  },
)

test('a newer job waits while another worker has claimed an older one and not started it', async () => {
  await using t = await manualSetup()
  using runs = gate()
  const older = await t.mill.enqueue(save, 1)
  using statements = watchStatements(t.schema)
  await t.mill
    .worker()
    .handleMany(save, (jobs) => runs.enter(jobs.map((job) => job.input).join()), {
      size: 5,
      within: '5s',
    })
    .start()
  await until(() => statements.count('check_keys') > 0)
  await statements.quiet()
  const newer = await t.mill.enqueue(save, 2, { queue: 'other' })
  const claim = () => t.mill.claim({ kinds: [save], queues: ['other'], limit: 1 })
  expect(await claim()).toEqual([])
  expect(JSON.stringify(await t.mill.jobs.explain(newer.id))).toContain(older.id)
  t.clock.advance(5_000)
  await until(() => runs.now === 1)
  expect(await claim()).toEqual([])
  runs.open()
  expect(await until(async () => (await claim())[0])).toMatchObject({ input: 2, run: 1 })
  expect(runs.names).toEqual(['1'])
})

test('a superseded job leaves its slot of a limit to the next job', async () => {
  await using t = await manualSetup()
  const kind = defineJob('save', { input, dedup: 'k', queue: 'q', limits: { concurrency: 1 } })
  for (const revision of [1, 2]) await (await start(t, kind, revision)).fail(new Error('no'))
  await t.mill.jobs.retry({ kind })
  const runs: number[] = []
  await t.mill
    .worker()
    .handle(kind, (revision) => void runs.push(revision))
    .start()
  await until(() => runs.length > 0)
  expect(runs).toEqual([2])
})

test('if the response to the check is lost, the job runs once', { tags: ['slow'] }, async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using t = await setup({ database: proxy.url })
  const { id } = await t.mill.enqueue(save, 1)
  const lost = proxy.dropResponse('check_keys')
  await t.mill
    .worker()
    .handle(save, () => {})
    .start()
  await lost
  expect(await t.mill.jobs.wait(save, id)).toMatchObject({ state: 'completed', run: 1 })
})

test('the testing kit supersedes a debounced job, but no started workflow', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const draft = defineJob('draft', { input, dedup: { key: 'k', debounce: '1s', scope: 'pending' } })
  const done: number[] = []
  const handlers = defineHandlers().handle(draft, async (revision, run) => {
    if (run.number === 1 && revision < 3) await mill.enqueue(draft, revision + 1)
    if (revision === 1) await run.sleep('wait', '1m')
    if (revision === 2 && run.number === 1) return run.pause({ for: '10s' })
    return void done.push(revision)
  })
  await mill.enqueue(draft, 1)
  await mill.drain(handlers, { for: '2m' })
  await mill.jobs.retry({ kind: draft })
  await mill.drain(handlers)
  expect(done).toEqual([3, 1])
})

test('jobs without a key are not checked', async () => {
  await using t = await manualSetup()
  using statements = watchStatements(t.schema)
  await t.mill.enqueue(hook, 1)
  await (await claimOnly(t, hook)).release()
  expect(await completeAll(t, hook)).toEqual([[1]])
  expect(statements.count('check_keys') + statements.count('supersede_jobs')).toBe(0)
})
