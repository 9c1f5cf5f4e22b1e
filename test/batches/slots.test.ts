import { setImmediate } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import type { Middleware, WorkerOptions } from '../../src/index.ts'
import { gate } from '../support/gate.ts'
import { manualSetup, setup } from '../support/mill.ts'
import type { ManualSetup } from '../support/mill.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'
import { firstOutcomes, index, numbers, single, untilRows } from './support.ts'

const rejecting: Middleware = ({ input, run }, next) => {
  if (input === 100) throw new Error('denied')
  return input === 101 ? run.pause({ for: '1h' }) : next()
}

/** Batches of 4 wait for a minute to fill, and the handler never ends. */
const SCENARIOS: Readonly<Record<string, (t: ManualSetup) => Promise<unknown>>> = {
  async 'cancels in a forming batch'(t) {
    await t.mill.enqueueMany(index, numbers(3))
    await untilRows(t, 'leases', 3)
    await t.mill.jobs.cancel({ kind: index })
  },
  async 'a pause of the queue'(t) {
    await t.mill.enqueueMany(index, numbers(3))
    await untilRows(t, 'leases', 3)
    await t.mill.queues.pause('default')
  },
  async 'lost leases in a forming batch'(t) {
    await t.mill.enqueueMany(index, numbers(3), { lease: '3s' })
    await untilRows(t, 'leases', 3)
    await t.sql.query('delete from leases')
    await advanceUntil(t, async () => t.clock.now() % 60_000 > 4_000)
  },
  async timeouts(t) {
    await t.mill.enqueueMany(index, numbers(8), { timeout: '1s', lease: '1h' })
    await advanceUntil(t, async () => (await t.sql.query('select from journal')).rowCount === 8)
  },
  async 'middleware that throws or pauses'(t) {
    await t.mill.enqueueMany(index, [100, 101, 100, 101])
    await firstOutcomes(t, 4)
  },
  async 'inputs that the schema rejects'(t) {
    await t.mill.enqueueMany(strict, numbers(4))
    await firstOutcomes(t, 4)
  },
}

const probe = defineJob('probe', { input: typed<number>(), queue: 'probe' })
const strict = defineJob('strict', { input: typed<number>() })
const strictInWorker = defineJob('strict', {
  input: {
    '~standard': {
      version: 1,
      vendor: 'test',
      validate: async () => ({ issues: [{ message: 'not a document' }] }),
    },
  },
})

async function advanceUntil(t: ManualSetup, isDone: () => Promise<boolean>): Promise<void> {
  await until(() => {
    t.clock.advance(500)
    return isDone()
  })
}

const never = (): Promise<void> => new Promise(() => undefined)

test.each(Object.entries(SCENARIOS))(
  'the worker has all its slots after %s',
  { tags: ['slow'] },
  async (_, run) => {
    await using t = await manualSetup()
    using held = gate()
    const worker = t.mill
      .worker({ concurrency: 2, ahead: 0, middleware: [rejecting] })
      .handle(probe, () => held.enter('probe'))
      .handleMany(index, never, { size: 4, within: '1m' })
      .handleMany(strictInWorker, never, { size: 4 })
    await worker.start()
    await run(t)
    await untilRows(t, 'leases', 0)
    // A slot too few never fills, and a slot too many shows as a lease.
    await t.mill.enqueueMany(probe, numbers(5))
    await until(() => held.now === 2)
    expect((await t.sql.query('select from leases')).rowCount).toBe(2)
  },
)

test('when the grace period is over, the jobs of a batch that hangs are released', async () => {
  await using t = await manualSetup()
  using held = gate()
  await t.mill.enqueueMany(index, numbers(6))
  const worker = t.mill.worker()
  await worker.handleMany(index, () => held.enter('batch'), { size: 4, within: '1m' }).start()
  await until(() => held.now === 1)
  await worker.stop({ grace: 0 })
  await untilRows(t, 'ready where failures = 0', 6)
  expect(worker.running).toEqual([])
})

test(
  'explain and attention count a batch as one slot of its worker',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    using held = gate()
    await t.mill.enqueueMany(index, numbers(20), { lease: '1h' })
    const worker = t.mill.worker({ concurrency: 2 })
    await worker.handleMany(index, () => held.enter('batch'), { size: 20, concurrency: 1 }).start()
    await until(() => held.now === 1)
    const { id } = await t.mill.enqueue(index, 20)
    await untilRows(t, 'workers', 1)
    t.clock.leap(61_000)
    await until(async () => {
      const { rowCount } = await t.sql.query('select from workers where busy = 1')
      if (rowCount === 0) t.clock.leap(1_000)
      return rowCount === 1
    })
    expect((await t.mill.jobs.explain(id)).reasons).toEqual([])
    expect(await t.mill.health.attention()).toEqual([])
    await t.sql.query('update workers set busy = 2')
    expect((await t.mill.jobs.explain(id)).reasons).toEqual([
      { code: 'worker-full', running: 2, cap: 2 },
    ])
    expect(await t.mill.health.attention()).toMatchObject([{ code: 'workers-full' }])
  },
)

describe('several kinds in one worker', { tags: ['slow'] }, () => {
  const other = defineJob('other', { input: typed<number>(), group: (n) => `g${n % 3}` })

  test.each<WorkerOptions>([
    { concurrency: 1 },
    { concurrency: 1, ahead: 0 },
    { concurrency: 4 },
    { concurrency: 4, queues: { default: 3 } },
  ])('no backlog keeps the other kinds waiting, with %j', async (options) => {
    await using t = await setup()
    const kinds = [single, index, other]
    const left = new Map(kinds.map(({ name }) => [String(name), 600]))
    let leastServed: number | undefined
    async function run(kind: string, jobs: number): Promise<void> {
      left.set(kind, (left.get(kind) ?? 0) - jobs)
      if (left.get(kind) === 0) leastServed ??= 600 - Math.max(...left.values())
      await setImmediate()
    }
    for (const kind of kinds) await t.mill.enqueueMany(kind, numbers(600))
    const worker = t.mill
      .worker({ ahead: 20, ...options })
      .handle(single, () => run('single', 1))
      .handleMany(index, (jobs) => run('index', jobs.length), { size: 10 })
      .handleMany(other, (jobs) => run('other', jobs.length), { size: 10, perGroup: true })
    await worker.start()
    await until(() => leastServed !== undefined)
    expect(leastServed).toBeGreaterThanOrEqual(10)
  })

  test('each kind goes on as soon as a slot is free, without a timer', async () => {
    await using t = await manualSetup()
    await t.mill.enqueueMany(single, numbers(300))
    await t.mill.enqueueMany(index, numbers(300))
    const worker = t.mill
      .worker({ concurrency: 2 })
      .handle(single, () => setImmediate())
      .handleMany(index, () => setImmediate(), { size: 10, concurrency: 1 })
    await worker.start()
    await untilRows(t, 'finished', 600)
    expect(worker.running).toEqual([])
  })

  test('a batch kind without jobs adds few claims to a backlog of another kind', async () => {
    await using t = await manualSetup()
    using statements = watchStatements(t.schema)
    await t.mill.enqueueMany(single, numbers(50))
    const worker = t.mill
      .worker({ concurrency: 1, ahead: 0 })
      .handle(single, () => setImmediate())
      .handleMany(index, () => undefined, { size: 10 })
    await worker.start()
    await untilRows(t, 'finished', 50)
    expect(statements.names.filter((name) => name.startsWith('claim')).length).toBeLessThan(60)
  })
})
