import { expect, test } from 'vitest'
import { defineJob, InvalidNameError, InvalidOptionError, typed } from '../../../src/index.ts'
import type { WorkerOptions } from '../../../src/index.ts'
import { gate } from '../../support/gate.ts'
import { assertRunsRecordedOnce, countRows, manualSetup, setup } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const task = defineJob('task', { input: typed<number>() })
const numbers = (length: number): number[] => Array.from({ length }, (_, index) => index)

test(
  'set refuses what mill.worker refuses, and then changes nothing',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const worker = t.mill.worker({ concurrency: 3 }).handle(task, () => undefined)
    const invalid: readonly WorkerOptions[] = [
      { concurrency: 0 },
      { concurrency: 1.5 },
      { concurrency: 5, queues: [] },
      { queues: { mail: 0 } },
      { grace: '1s' },
    ]
    for (const changes of invalid) expect(() => worker.set(changes)).toThrow(InvalidOptionError)
    expect(() => worker.set({ queues: [''] })).toThrow(InvalidNameError)
    worker.set({ concurrency: undefined, queues: { 'tenant-*': 2 } })
    await worker.start()
    expect(await until(async () => (await t.mill.workers.list())[0])).toMatchObject({
      concurrency: 3,
      queues: [{ name: 'tenant-*', limit: 2 }],
    })
    await worker.stop()
    expect(() => worker.set({ concurrency: 1 })).not.toThrow()
  },
)

test('a higher concurrency starts more jobs at once, and is reported', async () => {
  await using t = await manualSetup()
  using runs = gate()
  await t.mill.enqueueMany(task, numbers(9))
  const worker = t.mill.worker({ concurrency: 1 }).handle(task, () => runs.enter(''))
  await worker.start()
  await until(() => runs.now === 1)
  worker.set({ concurrency: 4 })
  await until(() => runs.now === 4)
  await until(async () => (await t.mill.workers.list())[0]?.concurrency === 4)
  expect(await countRows(t.sql, t.schema)).toMatchObject({ leases: 4, ready: 5 })
})

test(
  'a lower concurrency aborts nothing, and starts nothing above it',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    using first = gate()
    using last = gate()
    const seen: number[] = []
    const worker = t.mill.worker({ concurrency: 4 }).handle(task, async (n, run) => {
      if (n >= 4) seen.push(worker.running.length)
      else await (n === 0 ? last : first).enter('')
      run.signal.throwIfAborted()
    })
    await t.mill.enqueueMany(task, numbers(20))
    await worker.start()
    await until(() => first.now === 3)
    worker.set({ concurrency: 2 })
    await t.mill.enqueue(task, 20)
    first.open()
    await until(() => seen.length === 17)
    last.open()
    await until(async () => (await countRows(t.sql, t.schema)).finished === 21)
    expect(Math.max(...seen)).toBe(2)
  },
)

test(
  'the prefetched jobs of a removed queue go back, and those of an added queue start',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    using runs = gate()
    const worker = t.mill
      .worker({ concurrency: 1, queues: ['old'] })
      .handle(task, (n, run) =>
        n === 20 || run.queue === 'new' ? runs.enter(run.queue) : undefined,
      )
    await t.mill.enqueueMany(task, numbers(100), { queue: 'old' })
    await t.mill.enqueue(task, 0, { queue: 'new' })
    await worker.start()
    await until(async () => runs.now === 1 && (await countRows(t.sql, t.schema)).leases > 1)
    worker.set({ queues: ['n*'] })
    // The running job is the only one of its queue with a lease. That of the new queue may be prefetched.
    await until(
      async () => (await t.mill.jobs.count({ queue: 'old', state: 'running' })).value === 1,
    )
    runs.open()
    await until(() => runs.names.length === 2)
    await worker.stop()
    expect(runs.names).toEqual(['old', 'new'])
    expect(await countRows(t.sql, t.schema)).toMatchObject({ ready: 79, finished: 22 })
    await assertRunsRecordedOnce(t.sql, t.schema)
  },
)

test(
  'a job that is being enqueued for a direct start goes back if its queue is removed',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    using sent = watchStatements(t.schema)
    let calls = 0
    const worker = t.mill.worker().handle(task, () => void (calls += 1))
    await worker.start()
    await sent.quiet(50)
    const enqueued = t.mill.enqueue(task, 1)
    worker.set({ queues: { default: 1 } })
    worker.set({ queues: ['other'] })
    await enqueued
    await worker.pause()
    expect([calls, await countRows(t.sql, t.schema)]).toMatchObject([0, { ready: 1 }])
  },
)

test('a new cap of a queue counts the jobs that run already', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  using first = gate()
  using later = gate()
  const seen: number[] = []
  const worker = t.mill.worker({ concurrency: 3 }).handle(task, (n) => {
    if (n >= 3) seen.push(worker.running.length)
    return (n < 2 ? first : later).enter('')
  })
  await t.mill.enqueueMany(task, numbers(12))
  await worker.start()
  await until(() => worker.running.length === 3)
  worker.set({ concurrency: 10, queues: { default: 2 } })
  first.open()
  await until(() => later.now === 2)
  worker.set({ queues: { default: 4 } })
  await until(() => later.now === 4)
  expect(seen).toEqual([2, 3, 4])
  worker.set({ queues: 'all' })
  await until(() => later.now === 10)
})

test('the limits of an added queue apply', async () => {
  await using t = await manualSetup()
  using runs = gate()
  const limited = defineJob('limited', { queue: 'api', limits: { concurrency: 2 } })
  const worker = t.mill.worker({ queues: ['default'] }).handle(limited, () => runs.enter(''))
  await worker.start()
  for (const _ of numbers(5)) await t.mill.enqueue(limited)
  worker.set({ queues: ['api'] })
  await until(() => runs.now === 2)
  runs.open()
  await until(() => runs.names.length === 5)
  expect(runs.peak).toBe(2)
})

test('changes at any moment lose no job and exceed no limit', { tags: ['slow'] }, async () => {
  await using t = await setup()
  const many = defineJob('many', { input: typed<number>() })
  const running = new Map<string, number>()
  const violations: string[] = []
  let limit = { concurrency: 5, caps: { a: 99, b: 99 } as Readonly<Record<string, number>> }
  let [calls, slots] = [0, 0]
  function change(): void {
    const caps = [{ a: 1, b: 3 }, { a: 99 }, { b: 2 }, { a: 4, b: 99 }][calls % 4] ?? { a: 1 }
    limit = { concurrency: 1 + (calls % 7), caps }
    const isUncapped = calls % 5 === 0
    if (isUncapped) limit.caps = { a: Infinity, b: Infinity }
    worker.set({ concurrency: limit.concurrency, queues: limit.caps })
    calls += 1
  }
  async function work(queue: string): Promise<void> {
    slots += 1
    running.set(queue, (running.get(queue) ?? 0) + 1)
    if (slots > limit.concurrency) violations.push('concurrency')
    if ((running.get(queue) ?? 0) > (limit.caps[queue] ?? 0)) violations.push(queue)
    await new Promise((resolve) => setImmediate(resolve))
    slots -= 1
    running.set(queue, (running.get(queue) ?? 0) - 1)
  }
  const worker = t.mill
    .worker({ concurrency: 5, queues: ['a', 'b'] })
    .handle(task, async (n, run) => {
      const working = work(run.queue)
      if (n % 37 === 0) change()
      await working
    })
    .handleMany(many, (jobs) => work(jobs[0]?.run.queue ?? ''), { size: 7, perGroup: true })
  for (const queue of ['a', 'b']) {
    await t.mill.enqueueMany(task, numbers(500), { queue })
    await t.mill.enqueueMany(many, numbers(100), { queue })
  }
  await worker.start()
  let enqueued = 1_200
  await until(async () => {
    const direct = calls < 60 ? t.mill.enqueue(task, 1, { queue: 'a' }) : undefined
    if (direct !== undefined) enqueued += 1
    change()
    await direct
    return (await countRows(t.sql, t.schema)).finished === enqueued
  })
  expect(violations).toEqual([])
  await assertRunsRecordedOnce(t.sql, t.schema)
  // It would not become idle if a slot had leaked.
  await worker.run({ until: 'idle' })
})
