import { expect, test } from 'vitest'
import { defineJob, RateLimited, typed } from '../../src/index.ts'
import type { BatchOptions, JobKind, WorkerOptions } from '../../src/index.ts'
import { gate } from '../support/gate.ts'
import { watchJobEvents } from '../support/job-events.ts'
import { manualSetup } from '../support/mill.ts'
import type { ManualSetup, Setup } from '../support/mill.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'
import { firstOutcomes, index, inputsOf, numbers, single, untilRows } from './support.ts'

/** Starts a worker that notes the inputs of each call. */
async function collectCalls(
  { mill }: Setup,
  options: BatchOptions & { readonly kind?: JobKind },
  workerOptions: WorkerOptions = {},
) {
  const { kind = index, ...batching } = options
  const calls: unknown[][] = []
  const worker = mill.worker(workerOptions)
  await worker.handleMany(kind, (jobs) => void calls.push(inputsOf(jobs)), batching).start()
  return { calls, worker, sizes: () => calls.map((call) => call.length) }
}

/** For a worker that may have begun a short sleep just after the clock has moved. */
function untilNudged({ clock }: ManualSetup, isDone: () => unknown): Promise<unknown> {
  return until(() => {
    clock.advance(50)
    return isDone()
  })
}

test('without within, the due jobs start at once, in order and in batches of size', async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(index, numbers(7))
  const { calls } = await collectCalls(t, { size: 3 })
  await untilRows(t, 'finished', 7)
  expect(calls).toEqual([[0, 1, 2], [3, 4, 5], [6]])
})

test(
  'a backlog gives full batches, also if a claim cannot fill all slots',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await t.mill.enqueueMany(index, numbers(1_200))
    const { sizes } = await collectCalls(t, { size: 600 })
    await untilRows(t, 'finished', 1_200)
    expect(sizes()).toEqual([600, 600])
  },
)

test('a batch starts when its first job has waited for within, and its jobs start then', async () => {
  await using t = await manualSetup()
  using events = watchJobEvents(t.schema)
  const { calls } = await collectCalls(t, { size: 5, within: '1s' })
  const { id } = await t.mill.enqueue(index, 0, { timeout: '500ms' })
  await untilRows(t, 'leases', 1)
  // Each claim shows that the worker has handled the one before.
  await t.mill.enqueue(index, 1)
  await untilRows(t, 'leases', 2)
  t.clock.advance(999)
  for (const input of [2, 3]) {
    await t.mill.enqueue(index, input)
    await untilRows(t, 'leases', input + 1)
  }
  expect(events.of(id)).toEqual(['created'])
  t.clock.advance(1)
  expect((await until(() => calls[0])).slice(0, 3)).toEqual([0, 1, 2])
  await until(() => events.of(id).includes('completed'))
})

test('a batch that becomes full does not wait for within', async () => {
  await using t = await manualSetup()
  const { calls } = await collectCalls(t, { size: 3, within: '1m' }, { concurrency: 1 })
  await t.mill.enqueue(index, 0)
  await untilRows(t, 'leases', 1)
  await t.mill.enqueueMany(index, numbers(3, 1))
  await untilRows(t, 'finished', 3)
  expect(calls).toEqual([[0, 1, 2]])
})

test('leases are renewed while a batch waits for more jobs', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  const { calls } = await collectCalls(t, { size: 3, within: '6s' })
  await t.mill.enqueue(index, 0, { lease: '3s' })
  await untilRows(t, 'leases', 1)
  await until(async () => {
    const due = new Date(t.clock.now() + 1_500)
    const { rowCount } = await t.sql.query('select from leases where lease_ends_at < $1', [due])
    if (rowCount === 0) t.clock.advance(100)
    return calls.length > 0
  })
  expect(await firstOutcomes(t, 1)).toEqual(['completed'])
})

test('at a shutdown the jobs of a batch that has not started are released', async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(index, numbers(2))
  const { calls, worker } = await collectCalls(t, { size: 3, within: '1m' })
  await untilRows(t, 'leases', 2)
  await worker.stop()
  expect(calls).toEqual([])
  await untilRows(t, 'ready where failures = 0', 2)
  await t.mill.close()
  expect(t.clock.timers).toBe(0)
})

test('a batch takes one slot of its worker', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  using held = gate()
  await t.mill.enqueueMany(index, numbers(50))
  const worker = t.mill.worker({ concurrency: 3 })
  await worker.handleMany(index, () => held.enter('batch'), { size: 10 }).start()
  await until(() => held.now === 3)
  await untilRows(t, 'leases', 30)
  held.open()
  await untilRows(t, 'finished', 50)
  expect(held.peak).toBe(3)
})

test(
  'the concurrency of the handler counts batches, and leaves the other slots free',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    using held = gate()
    await t.mill.enqueueMany(index, numbers(50))
    const worker = t.mill.worker({ concurrency: 3 }).handle(single, () => undefined)
    await worker.handleMany(index, () => held.enter('batch'), { size: 10, concurrency: 2 }).start()
    await until(() => held.now === 2)
    await t.mill.enqueueMany(single, numbers(3))
    await untilRows(t, 'finished', 3)
    await untilRows(t, 'leases', 20)
    held.open()
    await untilRows(t, 'finished', 53)
    expect(held.peak).toBe(2)
  },
)

test('the cap of a queue counts jobs', async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(index, numbers(10))
  const { sizes } = await collectCalls(t, { size: 100 }, { queues: { default: 4 } })
  await untilRows(t, 'finished', 10)
  expect(sizes()).toEqual([4, 4, 2])
})

test('after each failure the batches of a job halve, so a bad job ends up alone', async () => {
  await using t = await manualSetup()
  const sizes: number[] = []
  await t.mill.enqueueMany(index, numbers(8), {
    retry: { failures: 4, backoff: { type: 'fixed', base: '30s' } },
  })
  const worker = t.mill.worker({ concurrency: 2 }).handleMany(
    index,
    (jobs) => {
      if (!inputsOf(jobs).includes(5)) return
      sizes.push(jobs.length)
      throw new Error('5 is bad')
    },
    { size: 8 },
  )
  await worker.start()
  for (const failures of [1, 2, 3]) {
    await untilNudged(t, () => sizes.length === failures)
    await untilRows(t, 'leases', 0)
    t.clock.advance(45_000)
  }
  await untilNudged(t, () => sizes.length === 4)
  await untilRows(t, 'finished', 8)
  expect(sizes).toEqual([8, 4, 2, 1])
  expect((await t.mill.jobs.dead().page()).items).toHaveLength(1)
})

test(
  'a waiting batch of failed jobs does not make the worker claim a whole backlog',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    using held = gate()
    using statements = watchStatements(t.schema)
    await t.mill.enqueue(index, 0)
    await t.sql.query('update ready set failures = 1')
    const worker = t.mill.worker({ concurrency: 1 })
    await worker.handleMany(index, () => held.enter('batch'), { size: 10, within: '1m' }).start()
    await untilRows(t, 'leases', 1)
    await t.mill.enqueueMany(index, numbers(200, 1))
    await until(() => held.now === 1)
    await statements.quiet(50)
    expect((await t.sql.query('select from leases')).rowCount).toBeLessThanOrEqual(20)
  },
)

const tenant = defineJob('tenant', { input: typed<number>(), group: (n) => `g${n % 40}` })

test(
  'with perGroup all jobs of a batch have one group, and batches are full',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const calls: string[] = []
    await t.mill.enqueueMany(tenant, numbers(400))
    const worker = t.mill.worker({ concurrency: 3 }).handleMany(
      tenant,
      (jobs, { group }) => {
        calls.push(`${group} ${jobs.filter(({ run }) => run.group === group).length}`)
      },
      { size: 5, perGroup: true },
    )
    await worker.start()
    await untilRows(t, 'finished', 400)
    const round = numbers(40).map((n) => `g${n} 5`)
    expect(calls.toSorted()).toEqual([...round, ...round].toSorted())
  },
)

test(
  'with perGroup a batch starts early if another group has jobs and no slot',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await t.mill.enqueueMany(tenant, numbers(6))
    const options = { kind: tenant, size: 5, perGroup: true, within: '1m' } as const
    const { calls } = await collectCalls(t, options, { concurrency: 2 })
    await until(() => calls.length >= 4)
    await untilRows(t, 'ready', 0)
    expect(calls.every((call) => call.length === 1)).toBe(true)
  },
)

test(
  'without perGroup a batch mixes groups, and has no group itself',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const calls: unknown[] = []
    await t.mill.enqueueMany(tenant, numbers(20))
    const worker = t.mill.worker({ concurrency: 1 })
    worker.handleMany(tenant, (jobs, { group }) => void calls.push([jobs.length, group]), {
      size: 20,
      within: '1m',
    })
    await worker.start()
    await untilRows(t, 'finished', 20)
    expect(calls).toEqual([[20, undefined]])
  },
)

test('a limit of concurrency counts each job of a batch', async () => {
  await using t = await manualSetup()
  using held = gate()
  await t.mill.queues.limit('default', { concurrency: 7 })
  await t.mill.enqueueMany(index, numbers(20))
  const worker = t.mill.worker()
  await worker.handleMany(index, (jobs) => held.enter(`${jobs.length}`), { size: 5 }).start()
  await until(() => held.now === 2)
  expect(held.names).toEqual(['5', '2'])
  held.open()
  await untilNudged(t, async () => (await t.sql.query('select from finished')).rowCount === 20)
})

test('with perGroup the batches of a limited queue are full too', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  await t.mill.queues.limit('default', { perGroup: { concurrency: 100 } })
  for (const group of ['a', 'b', 'c', 'd']) await t.mill.enqueueMany(index, numbers(100), { group })
  const { sizes } = await collectCalls(t, { size: 100, perGroup: true })
  await untilRows(t, 'finished', 400)
  expect(sizes()).toEqual([100, 100, 100, 100])
})

test('a rate counts each job, and its burst allows full batches', async () => {
  await using t = await manualSetup()
  await t.mill.queues.limit('default', { rate: { limit: 5, per: '10s', burst: 5 } })
  await t.mill.enqueueMany(index, numbers(20))
  const { sizes } = await collectCalls(t, { size: 5 })
  await untilRows(t, 'finished', 5)
  t.clock.leap(10_000)
  await untilNudged(t, () => sizes().length > 1)
  expect(sizes().slice(0, 2)).toEqual([5, 5])
})

test('a batch that throws RateLimited holds its group with one statement', async () => {
  await using t = await manualSetup()
  using statements = watchStatements(t.schema)
  await t.mill.enqueueMany(tenant, [0, 40, 80, 1])
  const worker = t.mill.worker().handleMany(
    tenant,
    (_jobs, { group }) => {
      if (group === 'g0') throw new RateLimited('1h', { scope: 'group' })
    },
    { size: 5, perGroup: true },
  )
  await worker.start()
  await untilRows(t, `ready where reason = 'pause' and failures = 0`, 3)
  await untilRows(t, 'finished', 1)
  expect(statements.count('hold_queue')).toBe(1)
})

test(
  'a worker that waits for a batch to fill does not poll, and leaks no timers',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    using statements = watchStatements(t.schema)
    const worker = t.mill.worker({ concurrency: 2 }).handle(single, () => undefined)
    await worker.handleMany(index, () => undefined, { size: 5, within: '1m' }).start()
    await statements.quiet(100)
    const idleTimers = t.clock.timers
    await t.mill.enqueueMany(index, numbers(200))
    await untilRows(t, 'finished', 200)
    await t.mill.enqueue(index, 200)
    await untilRows(t, 'leases', 1)
    await statements.quiet(100)
    const before = statements.names.length
    for (let step = 0; step < 10; step += 1) {
      t.clock.advance(20)
      await statements.quiet(10)
    }
    const polls = statements.names.slice(before).filter((name) => /claim|next_due/.test(name))
    // On a slow machine, one round of each kind may come late.
    expect(polls.length).toBeLessThanOrEqual(4)
    expect(t.clock.timers).toBeLessThan(idleTimers + 20)
  },
)
