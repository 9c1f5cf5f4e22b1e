import { expect, test } from 'vitest'
import { defineHandlers, defineJob, RateLimited, typed } from '../../../src/index.ts'
import { testMill } from '../../../src/testing/index.ts'
import { poolOfFile } from '../../support/file-database.ts'
import { setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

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
