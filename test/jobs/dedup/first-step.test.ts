import { expect, test } from 'vitest'
import { defineHandlers, defineJob, RateLimited, typed } from '../../../src/index.ts'
import { testMill } from '../../../src/testing/index.ts'
import { poolOfFile } from '../../support/file-database.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'
import { addJob, publish } from '../add-job/calls.ts'

const SLOW = { tags: ['slow'] }
const input = typed<number>()
const rerun = defineJob('build', { input, dedup: { key: 'k', scope: 'live', rerun: true } })
const replacing = defineJob('build', { input, dedup: { key: 'k', scope: 'pending' } })

/** Runs revision 1, whose first step fails once. `finish` returns the revisions that reached the end. */
async function failFirstStep(kind: typeof rerun, { callsDuringStep = false } = {}) {
  const mill = await testMill({ database: await poolOfFile() })
  const done: number[] = []
  const handlers = defineHandlers().handle(kind, async (revision, run) => {
    await run.step('first', async () => {
      if (revision > 1 || run.number > 1) return
      if (callsDuringStep) await mill.enqueue(kind, 2)
      throw new Error('no')
    })
    done.push(revision)
  })
  const { id } = await mill.enqueue(kind, 1)
  await mill.drain(handlers, { for: 1 })
  const finish = () => mill.drain(handlers, { for: '1h' }).then(() => done)
  return { mill, id, finish, [Symbol.asyncDispose]: () => mill.close() }
}

test('a rerun waits for a workflow whose first step failed, and takes later calls', async () => {
  await using t = await failFirstStep(rerun, { callsDuringStep: true })
  await t.mill.enqueue(rerun, 3)
  expect(await t.finish()).toEqual([1, 3])
})

test('a call replaces the input of a workflow whose first step failed', SLOW, async () => {
  await using t = await failFirstStep(rerun)
  expect(await t.mill.enqueue(rerun, 2)).toMatchObject({ id: t.id, outcome: 'replaced' })
  expect(await t.finish()).toEqual([2])
})

test('with the default scope, a newer job supersedes such a workflow', SLOW, async () => {
  await using t = await failFirstStep(replacing, { callsDuringStep: true })
  expect(await t.finish()).toEqual([2])
})

test('a retry by filter does not run such a workflow after a newer input', SLOW, async () => {
  await using t = await failFirstStep(rerun)
  await t.mill.jobs.cancel(t.id)
  const newer = await t.mill.enqueue(rerun, 2)
  await t.finish()
  await t.mill.jobs.retry({ kind: rerun, state: 'cancelled' })
  expect(await t.finish()).toEqual([2])
  expect(await t.mill.jobs.get(t.id)).toMatchObject({ supersededBy: newer.id })
})

test('a rerun waits for a workflow whose first step a shutdown interrupted', SLOW, async () => {
  await using t = await setup()
  const started: number[] = []
  const createWorker = () =>
    t.mill.worker({ abort: 'at-stop' }).handle(rerun, async (revision, run) => {
      await run.step('first', async () => {
        if (started.push(revision) > 1) return
        await until(() => run.signal.aborted)
        run.signal.throwIfAborted()
      })
    })
  const old = createWorker()
  await old.start()
  await t.mill.enqueue(rerun, 1)
  await until(() => started.length > 0)
  const newer = await t.mill.enqueue(rerun, 2)
  await old.stop()
  await createWorker().start()
  await t.mill.jobs.wait(newer.id)
  expect(started).toEqual([1, 1, 2])
})

test.each([
  ['supersedes a workflow after RateLimited in its first step', false, [2]],
  ['waits after RateLimited if an empty step came first', true, [1, 2]],
])('a rerun %s', SLOW, async (_, hasEmptyStep, expected) => {
  await using mill = await testMill({ database: await poolOfFile() })
  const done: number[] = []
  const handlers = defineHandlers().handle(rerun, async (revision, run) => {
    if (hasEmptyStep) await run.step('start', () => null)
    await run.step('build', async () => {
      if (revision > 1 || run.number > 1) return
      await mill.enqueue(rerun, 2)
      throw new RateLimited('1m')
    })
    done.push(revision)
  })
  await mill.enqueue(rerun, 1)
  await mill.drain(handlers, { for: '1h' })
  expect(done).toEqual(expected)
})

test('a rerun supersedes a job whose run was lost before it recorded a step', SLOW, async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const { id } = await mill.enqueue(rerun, 1)
  await mill.claim({ kinds: [rerun] })
  const newer = await mill.enqueue(rerun, 2)
  mill.advance('5m')
  await mill.drain(
    defineHandlers().handle(rerun, () => null),
    { for: '1h' },
  )
  expect(await mill.jobs.get(id)).toMatchObject({ supersededBy: newer.id })
})

const live = defineJob('build', { input, dedup: { key: 'k', scope: 'live' } })

// Like a crash, RateLimited records no failed attempt.
test('without rerun, every kind of call is kept once the first step has begun', async () => {
  await using t = await manualSetup()
  const { mill, sql } = t
  const caller = defineJob('caller')
  const inputs: number[] = []
  const handlers = defineHandlers()
    .handle(caller, (_input, run) => run.enqueue(live, 6))
    .handle(live, async (cents, run) => {
      await run.step('charge', () => {
        if (inputs.push(cents) === 1) throw new RateLimited('1h')
      })
    })
  const work = () => mill.worker().use(handlers).run({ until: 'idle' })
  await publish(t, [live])
  const { id } = await mill.enqueue(live, 1)
  await work()

  const kept = { id, outcome: 'kept' }
  expect(await mill.enqueue(live, 2)).toMatchObject(kept)
  await mill.enqueueMany(live, [3, 3])
  await addJob(sql, 'build', { payload: 4 })
  await sql.query('begin')
  expect(await mill.in(sql).enqueue(live, 5)).toMatchObject(kept)
  await sql.query('commit')
  await mill.enqueue(caller)
  await mill.schedule('builds', { every: '1d', kind: live, input: 7 })
  await mill.schedules.runNow('builds')
  await mill.schedules.remove('builds')
  await work()
  const merges = await sql.query(`select decision from journal where outcome = 'merged'`)
  expect(merges.rows).toEqual(Array.from({ length: 7 }, () => ({ decision: 'keep' })))

  t.clock.leap(2 * 3_600_000)
  await work()
  expect(inputs).toEqual([1, 1])
})

test('without rerun, a call replaces the input of a job that failed before any step', async () => {
  await using mill = await testMill({ database: await poolOfFile(), logger: false })
  await mill.enqueue(live, 1)
  const handlers = defineHandlers().handle(live, () => Promise.reject(new Error('invalid')))
  await mill.drain(handlers, { for: 1 })
  expect(await mill.enqueue(live, 2)).toMatchObject({ outcome: 'replaced' })
})

test('a call after cancel_job in the same transaction starts a new workflow', SLOW, async () => {
  await using t = await manualSetup()
  await publish(t, [live])
  const { id } = await t.mill.enqueue(live, 1)
  const worker = t.mill.worker().handle(live, async (_cents, run) => {
    await run.step('charge', () => Promise.reject(new RateLimited('1h')))
  })
  await worker.run({ until: 'idle' })
  await t.sql.query('begin')
  await t.sql.query('select cancel_job($1)', [id])
  await addJob(t.sql, 'build', { payload: 2 })
  await t.sql.query('commit')
  const pending = await Array.fromAsync(t.mill.jobs.list({ state: 'pending' }))
  expect(pending).toMatchObject([{ input: 2 }])
})
