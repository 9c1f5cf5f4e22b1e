import { describe, expect, test } from 'vitest'
import {
  defineHandlers,
  defineJob,
  defineOutbox,
  RunTimeoutError,
  typed,
} from '../../../src/index.ts'
import type { Mill, Run, Worker } from '../../../src/index.ts'
import { runHandler, testMill } from '../../../src/testing/index.ts'
import { poolOfFile } from '../../support/file-database.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup, NOON } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { isListening } from '../../support/sums.ts'
import { slowUnless } from '../../support/tags.ts'
import { until } from '../../support/until.ts'

const HOUR = 3_600_000
const hoursUntil = (deadline: Date | null, from = NOON): number | null =>
  deadline === null ? null : (deadline.getTime() - from) / HOUR

const job = defineJob('job')
const queue = 'api'
const group = 'tenant'
const rate = { limit: 5, per: '1s' } as const
const live = { key: 'a', scope: 'live' } as const

const KINDS: readonly [string, number | null, typeof job][] = [
  ['a dedup key', 12, defineJob('job', { dedup: 'a' })],
  ['a concurrency limit', 12, defineJob('job', { queue, limits: { concurrency: 5 } })],
  [
    'a limit of its group',
    12,
    defineJob('job', { queue, group, limits: { perGroup: { concurrency: 1 } } }),
  ],
  ['a key and a shorter timeout', 1, defineJob('job', { dedup: 'a', timeout: '1h' })],
  ['a key and a longer timeout', 48, defineJob('job', { dedup: 'a', timeout: '2d' })],
  ['a key and steps.timeout', null, defineJob('job', { dedup: live, steps: { timeout: '1m' } })],
  ['an independent key', null, defineJob('job', { dedup: 'a', merge: 'independent' })],
  ['only a rate', null, defineJob('job', { queue, limits: { rate } })],
  [
    'only a rate of its group',
    null,
    defineJob('job', { queue, group, limits: { perGroup: { rate } } }),
  ],
  ['only a group', null, defineJob('job', { queue, group })],
  ['no option', null, job],
]

describe.for(KINDS)('with %s, the timeout in hours is %s', ([title, hours, kind]) => {
  function recorder() {
    const seen: (number | null)[] = []
    const record = (_: unknown, run: Run): void => void seen.push(hoursUntil(run.deadline))
    return { seen, record, handlers: defineHandlers().handle(kind, record) }
  }

  test('in a worker', async () => {
    await using t = await manualSetup()
    const { seen, record } = recorder()
    await t.mill.enqueue(kind)
    await using worker = t.mill.worker().handle(kind, record, { concurrency: 1 })
    await worker.start()
    await until(() => seen.length)
    expect(seen).toEqual([hours])
  })

  test('in drain and runHandler', slowUnless(title === 'a concurrency limit'), async () => {
    const now = new Date(NOON)
    await using mill = await testMill({ database: await poolOfFile(), now, logger: false })
    const { seen, handlers } = recorder()
    await mill.enqueue(kind)
    await mill.drain(handlers)
    await runHandler(handlers, kind, undefined, { now })
    expect(seen).toEqual([hours, hours])
  })
})

test.for([
  ['a shorter timeout of its kind', 12, { timeout: '1h' }, {}],
  ['a longer timeout of its kind', 48, { timeout: '2d' }, {}],
  ['a longer timeout of its handler', 48, {}, { timeout: '2d' }],
] as const)(
  'a job that was stored without %s gets %s hours',
  async ([, hours, ofKind, ofHandler]) => {
    await using t = await manualSetup()
    await t.mill.enqueue(defineJob('job', { dedup: 'a' }))
    const seen: (number | null)[] = []
    const kind = defineJob('job', { dedup: 'a', ...ofKind })
    await using worker = t.mill.worker()
    await worker
      .handle(kind, (_, run) => void seen.push(hoursUntil(run.deadline)), ofHandler)
      .start()
    await until(() => seen.length)
    expect(seen).toEqual([hours])
  },
)

// The long lease lets the clock jump.
const options = { lease: '3d', retry: { failures: 1 } } as const
const plain = defineJob('plain', options)
const limited = defineJob('limited', { ...options, queue, limits: { concurrency: 1 } })
const updates = defineOutbox('updates', {
  ...options,
  message: typed<string>(),
  key: () => 'a',
  onDead: 'continue',
})

type Work = (context: { readonly signal: AbortSignal }) => Promise<void>

/** The first call hangs until its signal aborts. */
function hangingOnce(): { readonly signals: readonly AbortSignal[]; readonly work: Work } {
  const signals: AbortSignal[] = []
  const work: Work = async ({ signal }) => {
    if (signals.push(signal) > 1) return
    await new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
  }
  return { signals, work }
}

async function expectTimeout(t: ManualSetup, id: string, signals: readonly AbortSignal[]) {
  t.clock.advance(12 * HOUR - 1)
  expect(signals.map(({ aborted }) => aborted)).toEqual([false])
  t.clock.advance(1)
  await until(async () => (await t.mill.jobs.get(id))?.state === 'dead')
  expect(await t.mill.jobs.get(id)).toMatchObject({
    error: { message: expect.stringContaining('43200000 ms. That is the default for a job that') },
  })
  expect(signals[0]?.reason).toBeInstanceOf(RunTimeoutError)
}

interface Scenario {
  readonly handle: (worker: Worker, work: Work) => unknown
  readonly add: (mill: Mill) => Promise<{ readonly id: string }>
}

const SCENARIOS: Readonly<Record<string, Scenario>> = {
  'a run with a key': {
    handle: (worker, work) => worker.handle(plain, (_, run) => work(run)),
    add: (mill) => mill.enqueue(plain, undefined, { dedup: 'a' }),
  },
  'a step under a limit': {
    handle: (worker, work) => worker.handle(limited, (_, run) => run.step('work', () => work(run))),
    add: (mill) => mill.enqueue(limited),
  },
  'a batch under a limit': {
    handle: (worker, work) => worker.handleMany(limited, (_, batch) => work(batch), { size: 5 }),
    add: (mill) => mill.enqueue(limited),
  },
  'a delivery with a key': {
    handle: (worker, work) => worker.deliver(updates, (_, delivery) => work(delivery)),
    add: (mill) => mill.send(updates, 'placed'),
  },
}

for (const [title, { handle, add }] of Object.entries(SCENARIOS)) {
  test(`${title} fails after 12 hours, and the next one starts`, async () => {
    await using t = await manualSetup()
    const { signals, work } = hangingOnce()
    await using worker = t.mill.worker({ grace: 0 })
    handle(worker, work)
    const { id } = await add(t.mill)
    await worker.start()
    await until(() => signals.length)
    await add(t.mill)
    await expectTimeout(t, id, signals)
    await until(() => (t.clock.advance(250), signals.length === 2))
  })
}

test('a handler that ignores its signal keeps its key until it ends', async () => {
  await using t = await manualSetup()
  await using worker = t.mill.worker({ grace: 0 })
  using calls = gate()
  const { id } = await t.mill.enqueue(plain, undefined, { dedup: 'a' })
  await worker.handle(plain, () => calls.enter('')).start()
  await until(() => calls.now)
  using statements = watchStatements(t.schema)
  t.clock.advance(13 * HOUR)
  await statements.quiet()
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'running' })
  calls.open()
  await until(async () => (await t.mill.jobs.get(id))?.state === 'dead')
})

test('a message that is handed over has the default too', async () => {
  await using t = await manualSetup()
  const seen: (number | null)[] = []
  for (const message of ['a', 'b', 'c']) await t.mill.send(updates, message)
  // Only a message that has waited hands over.
  t.clock.advance(HOUR)
  using statements = watchStatements(t.schema)
  await using worker = t.mill.worker()
  await worker.deliver(updates, (_, { deadline }) => void seen.push(hoursUntil(deadline))).start()
  await until(() => seen.length === 3)
  expect(statements.count('complete_and_hand_over_keys')).toBeGreaterThan(1)
  expect(seen).toEqual([13, 13, 13])
})

test(
  'a job that starts directly blocks nothing, and has no default',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const seen: (number | null)[] = []
    const record = (_: unknown, run: Run): void => void seen.push(hoursUntil(run.deadline))
    using statements = watchStatements(t.schema)
    await using worker = t.mill.worker().handle(plain, record).handle(limited, record)
    await worker.start()
    await until(() => isListening(t))
    for (const [index, kind] of [plain, limited].entries()) {
      await statements.quiet(300)
      await t.mill.enqueue(kind)
      await until(() => seen.length > index)
    }
    expect(statements.count('enqueue_starting_job')).toBe(1)
    expect(seen).toEqual([null, 12])
  },
)

describe('a hung run of a schedule', () => {
  async function hang(t: ManualSetup, worker: Worker, overlap: 'skip' | 'allow', kind = plain) {
    const { signals, work } = hangingOnce()
    await t.mill.schedule('sweep', { every: '1d', kind, overlap })
    await t.mill.schedule('bystander', { every: '7d', kind: defineJob('other'), overlap: 'skip' })
    await t.mill.schedules.runNow('sweep')
    let id = ''
    await worker.handle(kind, (_, run) => ((id = run.id), work(run))).start()
    await until(() => signals.length)
    return { id, signals }
  }

  test("fails after 12 hours with overlap: 'skip', and later times fire", async () => {
    await using t = await manualSetup()
    await using worker = t.mill.worker({ grace: 0 })
    using statements = watchStatements(t.schema)
    const { id, signals } = await hang(t, worker, 'skip')
    expect(statements.count('skipping_schedule')).toBe(0)
    await expectTimeout(t, id, signals)
    await until(() => (t.clock.advance(HOUR), signals.length > 1))
  })

  test.for([
    ["with overlap: 'allow'", 'allow', plain],
    ['with steps.timeout', 'skip', defineJob('plain', { ...options, steps: { timeout: '1m' } })],
  ] as const)('continues %s', async ([, overlap, kind]) => {
    await using t = await manualSetup()
    await using worker = t.mill.worker({ grace: 0 })
    using statements = watchStatements(t.schema)
    const { signals } = await hang(t, worker, overlap, kind)
    t.clock.advance(13 * HOUR)
    await statements.quiet()
    expect(signals[0]?.aborted).toBe(false)
  })

  test('fails once its schedule can be read again', { tags: ['slow'] }, async () => {
    await using t = await manualSetup()
    await using worker = t.mill.worker({ grace: 0 })
    using statements = watchStatements(t.schema)
    const { signals } = await hang(t, worker, 'skip')
    await t.sql.query('alter table schedules rename column skips_overlap to hidden')
    t.clock.advance(12 * HOUR)
    await until(() => (t.clock.advance(250), statements.count('skipping_schedule') > 1))
    expect(signals[0]?.aborted).toBe(false)
    await t.sql.query('alter table schedules rename column hidden to skips_overlap')
    await until(() => (t.clock.advance(250), signals[0]?.aborted))
  })
})
