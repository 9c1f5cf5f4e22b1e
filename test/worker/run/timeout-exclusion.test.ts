import { setTimeout as pause } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { defineHandlers, defineJob, defineOutbox, typed } from '../../../src/index.ts'
import type { Middleware, Mill, Run, Worker } from '../../../src/index.ts'
import { testMill } from '../../../src/testing/index.ts'
import { poolOfFile } from '../../support/file-database.ts'
import { gate } from '../../support/gate.ts'
import type { Gate } from '../../support/gate.ts'
import { manualSetup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { slowUnless } from '../../support/tags.ts'
import { until } from '../../support/until.ts'
import { endOf } from '../../workflows/flows.ts'

const options = {
  timeout: '10s',
  retry: { failures: 2, backoff: { type: 'fixed', base: 1 } },
} as const
const limited = defineJob('limited', { ...options, queue: 'one', limits: { concurrency: 1 } })
const plain = defineJob('plain', options)
const updates = defineOutbox('updates', {
  ...options,
  message: typed<string>(),
  key: () => 'a',
  onDead: 'continue',
})
const passOn: Middleware = (_, next) => next()

type Work = () => Promise<void>
type Scenario = (mill: Mill, worker: Worker, work: Work) => Promise<{ readonly id: string }>

function underLimit(
  handler: (work: Work, run: Run) => Promise<unknown>,
  { middleware = [], timeout = 10_000 }: { middleware?: Middleware[]; timeout?: number } = {},
): Scenario {
  return (mill, worker, work) => {
    worker.handle(limited, async (_, run) => void (await handler(work, run)), { middleware })
    return mill.enqueue(limited, undefined, { timeout })
  }
}

async function betweenSteps(work: Work, run: Run): Promise<void> {
  await run.step('before', () => 1)
  await work()
  await run.step('after', () => 2)
}

const inHandler = underLimit((work) => work())
const scenarios: Readonly<Record<string, Scenario>> = {
  'a handler under a limit': inHandler,
  'a transaction': underLimit((work, run) => run.transaction(work)),
  'a step': underLimit((work, run) => run.step('work', work)),
  'a step with its own timeout': underLimit((work, run) => run.step('work', work, options), {
    timeout: 600_000,
  }),
  'a named transaction with its own timeout': underLimit(
    (work, run) => run.transaction('work', work, options),
    { timeout: 600_000 },
  ),
  'code between steps': underLimit(betweenSteps),
  'code between steps, with middleware': underLimit(betweenSteps, { middleware: [passOn] }),
  'a batch handler': (mill, worker, work) => {
    worker.handleMany(limited, work, { size: 1 })
    return mill.enqueue(limited)
  },
  'a handler with a live key': (mill, worker, work) => {
    worker.handle(plain, work)
    return mill.enqueue(plain, undefined, { dedup: { key: 'a', scope: 'live' } })
  },
  'a handler with a plain key': (mill, worker, work) => {
    worker.handle(plain, work)
    return mill.enqueue(plain, undefined, { dedup: 'a' })
  },
  'a delivery with a key': (mill, worker, work) => {
    worker.deliver(updates, work)
    return mill.send(updates, 'placed')
  },
}

const BASIC = new Set([
  'a handler under a limit',
  'a step with its own timeout',
  'a handler with a live key',
  'a delivery with a key',
])

async function timeOut(t: ManualSetup, calls: Gate, scenario: Scenario) {
  const worker = t.mill.worker({ grace: 0 })
  const { id } = await scenario(t.mill, worker, () => calls.enter(''))
  await worker.start()
  await until(() => calls.now === 1)
  t.clock.advance(10_000)
  return { id, worker }
}

for (const [title, scenario] of Object.entries(scenarios)) {
  test(
    `after a timeout, nothing starts until ${title} has ended`,
    slowUnless(BASIC.has(title)),
    async () => {
      await using t = await manualSetup()
      using calls = gate()
      const { id } = await timeOut(t, calls, scenario)
      for (let turns = 0; turns < 4; turns += 1) t.clock.advance(await pause(20, 500))
      expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'running', run: 1 })

      calls.open()
      await endOf(t, id)
      const job = await t.mill.jobs.get(id)
      expect([job?.state, calls.names.length, calls.peak]).toEqual(['completed', 2, 1])
      // It has not waited for a whole lease.
      expect(t.clock.now() - Number(job?.createdAt)).toBeLessThan(70_000)
    },
  )
}

test('a handler that never ends keeps its lease for one more period', async () => {
  await using t = await manualSetup()
  using calls = gate()
  const { id, worker } = await timeOut(t, calls, inHandler)
  t.clock.advance(30_000)
  const renewed = `select from leases where lease_ends_at > started_at + interval '75 s'`
  await until(async () => (await t.sql.query(renewed)).rowCount)
  t.clock.advance(29_999)
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'running', run: 1 })
  expect(worker.running).toHaveLength(1)
  t.clock.advance(1)
  await until(async () => (await t.mill.jobs.get(id))?.failures === 1)
})

test('the end of the grace period records the timeout', async () => {
  await using t = await manualSetup()
  using calls = gate()
  const { id, worker } = await timeOut(t, calls, inHandler)
  await worker.stop()
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 1 })
})

test('a forced cancel frees the slot at once', async () => {
  await using t = await manualSetup()
  using calls = gate()
  const { id, worker } = await timeOut(t, calls, inHandler)
  await t.mill.jobs.cancel(id, { force: true })
  await until(() => worker.running.length === 0)
  expect(calls.now).toBe(1)
})

test('deferred functions run at the timeout, so they can stop the handler', async () => {
  await using t = await manualSetup()
  using calls = gate()
  const { id } = await timeOut(
    t,
    calls,
    underLimit((work, run) => (run.defer(calls.open), work())),
  )
  await until(async () => (await t.mill.jobs.get(id))?.failures === 1)
  expect(calls.peak).toBe(1)
})

test('a job without a limit or a key fails at once', async () => {
  await using t = await manualSetup()
  using calls = gate()
  const { id } = await timeOut(t, calls, (mill, worker, work) => {
    worker.handle(plain, work)
    return mill.enqueue(plain)
  })
  await until(async () => (await t.mill.jobs.get(id))?.failures === 1)
  expect(calls.now).toBeGreaterThan(0)
})

test('a drain does not wait for a clock that stands still', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const { id } = await mill.enqueue(limited, undefined, { retry: { failures: 1 } })
  await mill.drain(defineHandlers().handle(limited, () => new Promise(() => mill.advance('10s'))))
  expect(await mill.jobs.get(id)).toMatchObject({ error: { name: 'RunTimeoutError' } })
})

const rate = { limit: 100, per: '1s' } as const
const rated = defineJob('rated', { ...options, queue: 'api', group: 'a', limits: { rate } })
const underRate: Scenario = (mill, worker, work) => {
  worker.handle(rated, work)
  return mill.enqueue(rated)
}

test('a job under a rate fails at once, although another group has a concurrency', async () => {
  await using t = await manualSetup()
  using calls = gate()
  await t.mill.queues.limit('api', { concurrency: 1 }, { group: 'b' })
  const { id } = await timeOut(t, calls, underRate)
  await until(async () => (await t.mill.jobs.get(id))?.failures === 1)
  expect(calls.now).toBeGreaterThan(0)
})

test.each([
  ['before', undefined],
  ['before', 'a'],
  ['after', 'a'],
])(
  'a concurrency beside a rate keeps the lease: set %s the claim, group %s',
  { tags: ['slow'] },
  async (when, group) => {
    await using t = await manualSetup()
    using calls = gate()
    const limit = () =>
      t.mill.queues.limit('api', { concurrency: 1 }, group === undefined ? {} : { group })
    if (when === 'before') await limit()
    const { id } = await timeOut(t, calls, (mill, worker, work) =>
      underRate(mill, worker, () => limit().then(work)),
    )
    for (let turns = 0; turns < 4; turns += 1) t.clock.advance(await pause(20, 500))
    expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'running', run: 1 })
  },
)
