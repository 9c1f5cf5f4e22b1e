import { describe, expect, onTestFinished, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import type { JobKind, Mill, Worker, WorkerOptions } from '../../../src/index.ts'
import { setupFleet } from '../../fleet/setup.ts'
import { fill, stoppedClock } from '../../fleet/worker-setup.ts'
import { manualSetup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

/** Calls that last until the test ends them. */
function holdCalls() {
  const held: (() => void)[] = []
  let isOpen = false
  const calls = {
    started: 0,
    get running() {
      return held.length
    },
    handler(): Promise<undefined> | undefined {
      calls.started += 1
      return isOpen ? undefined : new Promise((resolve) => void held.push(() => resolve(undefined)))
    },
    end(count: number) {
      for (const end of held.splice(0, count)) end()
    },
    [Symbol.dispose]() {
      isOpen = true
      calls.end(held.length)
    },
  }
  onTestFinished(calls[Symbol.dispose])
  return calls
}

type Calls = ReturnType<typeof holdCalls>

async function slotsOf(total: number, ...all: readonly Calls[]): Promise<number[]> {
  await until(() => all.reduce((sum, { running }) => sum + running, 0) === total)
  return all.map(({ running }) => running)
}

async function add(mill: Mill, kind: JobKind, count: number, options = {}): Promise<void> {
  await mill.enqueueMany(kind, Array.from<undefined>({ length: count }), options)
}

type Batch = { readonly size: number; readonly perGroup?: boolean }
type Side = Parameters<typeof defineJob>[1] & { readonly batch?: Batch }

interface Case {
  readonly charge: Side
  readonly mail: Side
  readonly worker?: WorkerOptions
}

const [PROVIDER, MAIL] = [{ queue: 'provider' }, { queue: 'mail' }]
// A worker that names its queues makes its first claim before it knows their groups.
const SEARCHES_FIRST = { queues: 'all' } as const
const RATE = { rate: { limit: 100_000, per: '1s', burst: 100_000 } } as const

const CASES: Readonly<Record<string, Case>> = {
  'two queues': { charge: PROVIDER, mail: MAIL },
  'two groups': { charge: { group: 'a' }, mail: { group: 'b' } },
  'a batch handler and a queue': { charge: { ...PROVIDER, batch: { size: 3 } }, mail: MAIL },
  'a queue with a rate and a plain one': { charge: { ...PROVIDER, limits: RATE }, mail: MAIL },
}

const VARIANTS: Readonly<Record<string, Case>> = {
  'queues of a pattern': { charge: PROVIDER, mail: MAIL, worker: SEARCHES_FIRST },
  'two queues with strict priorities': {
    charge: PROVIDER,
    mail: MAIL,
    worker: { fairness: 'strict' },
  },
  'two queues without prefetching': { charge: PROVIDER, mail: MAIL, worker: { ahead: 0 } },
  'a plain queue and one with a rate': { charge: PROVIDER, mail: { ...MAIL, limits: RATE } },
  'a queue and a batch handler': { charge: PROVIDER, mail: { ...MAIL, batch: { size: 3 } } },
  'two batch handlers': {
    charge: { ...PROVIDER, batch: { size: 3 } },
    mail: { ...MAIL, batch: { size: 3 } },
  },
  'batches of two groups': {
    charge: { group: 'a', batch: { size: 3, perGroup: true } },
    mail: { group: 'b', batch: { size: 3, perGroup: true } },
  },
  'a queue with groups and a plain one': {
    charge: { ...PROVIDER, group: 'a' },
    mail: MAIL,
    worker: SEARCHES_FIRST,
  },
  'a queue with turns and a plain one': {
    charge: { ...PROVIDER, group: 'a', limits: { turns: { priorityFirst: true } } },
    mail: MAIL,
  },
  'jobs without a group and a group': { charge: {}, mail: { group: 'b' }, worker: SEARCHES_FIRST },
  'two groups under a rate': {
    charge: { ...PROVIDER, group: 'a', limits: RATE },
    mail: { ...PROVIDER, group: 'b' },
  },
}

function kindOf(name: string, { batch: _batch, ...options }: Side): JobKind {
  return defineJob(name, options)
}

function handle(worker: Worker, kind: JobKind, { batch }: Side, handler: Calls['handler']): void {
  if (batch === undefined) worker.handle(kind, handler)
  else worker.handleMany(kind, handler, batch)
}

function testShares(sides: Case, tags: string[]): void {
  const [charge, mail] = [kindOf('charge', sides.charge), kindOf('mail', sides.mail)]

  async function start(mill: Mill, onCharge: Calls['handler'], onMail: Calls['handler']) {
    const worker = mill.worker(sides.worker)
    handle(worker, charge, sides.charge, onCharge)
    handle(worker, mail, sides.mail, onMail)
    await worker.start()
  }

  test('both get half of the slots from the start', { tags }, async () => {
    await using bench = await manualSetup()
    using charges = holdCalls()
    using mails = holdCalls()
    for (const kind of [charge, mail]) {
      await add(bench.mill, kind, 30)
      await add(bench.mill, kind, 30, { priority: 'low' })
    }
    await start(bench.mill, charges.handler, mails.handler)
    expect(await slotsOf(10, charges, mails)).toEqual([5, 5])
  })

  test('quick jobs go on beside hanging ones, which then get all slots', { tags }, async () => {
    await using bench = await manualSetup()
    using charges = holdCalls()
    const { batch, limits = sides.charge.limits } = sides.mail
    // More than the worker can prefetch.
    const calls = batch === undefined && limits === undefined ? 1_200 : 200
    const hanging: number[] = []
    await add(bench.mill, charge, 100)
    await add(bench.mill, mail, calls * (batch?.size ?? 1))
    await start(bench.mill, charges.handler, () => void hanging.push(charges.running))
    await until(() => hanging.length >= calls)
    // Once the worker has prefetched the last ones, they are no longer due.
    expect(Math.max(...hanging.slice(0, 100))).toBeLessThanOrEqual(5)
    expect(await slotsOf(10, charges)).toEqual([10])
  })

  test('the slots that the one frees go to the other, up to its share', { tags }, async () => {
    await using bench = await manualSetup()
    using charges = holdCalls()
    using mails = holdCalls()
    await add(bench.mill, charge, 100)
    await start(bench.mill, charges.handler, mails.handler)
    await slotsOf(10, charges)
    await add(bench.mill, mail, 100)
    // The first slot may be freed before the worker has heard of the mails.
    while (mails.running === 0) {
      bench.clock.advance(1_000)
      charges.end(1)
      await slotsOf(10, charges, mails)
    }
    bench.clock.advance(1_000)
    const shares: number[][] = []
    for (let ended = 0; ended < 6; ended += 1) {
      charges.end(1)
      shares.push(await slotsOf(10, charges, mails))
    }
    expect(shares.map(([, ofMails]) => ofMails)).toEqual([2, 3, 4, 5, 5, 5])
  })
}

describe.each(Object.entries(CASES))('%s', (_name, sides) => {
  testShares(sides, [])
})
describe.each(Object.entries(VARIANTS))('%s', (_name, sides) => {
  testShares(sides, ['slow'])
})

const charge = defineJob('charge', PROVIDER)
const mail = defineJob('mail', MAIL)

test.each([
  { other: 'is empty', jobs: 0, slots: [10, 0] },
  { other: 'has few jobs', jobs: 2, slots: [8, 2] },
  { other: 'is paused', isPaused: true, slots: [10, 0] },
  { other: 'has a cap', queues: { provider: 10, mail: 1 }, slots: [9, 1] },
  { other: 'has a kind with a cap', concurrency: 1, slots: [9, 1] },
  {
    other: 'waits for its rate',
    limits: { rate: { limit: 1, per: '1h' } } as const,
    slots: [9, 1],
  },
  { other: 'is at its limit', limits: { concurrency: 2 }, slots: [8, 2] },
])('no slot stays idle if the other queue $other', async (given) => {
  const { jobs = 20, isPaused = false, queues = ['provider', 'mail'], concurrency, limits } = given
  await using bench = await manualSetup()
  using charges = holdCalls()
  using mails = holdCalls()
  const { mill } = bench
  await add(mill, charge, 20)
  await add(mill, mail, jobs)
  if (isPaused) await mill.queues.pause('mail')
  if (limits !== undefined) await mill.queues.limit('mail', limits)
  await mill
    .worker({ queues })
    .handle(charge, charges.handler)
    .handle(mail, mails.handler, concurrency === undefined ? {} : { concurrency })
    .start()
  expect(await slotsOf(10, charges, mails)).toEqual(given.slots)
})

test('five hanging queues leave a slot to a sixth', async () => {
  await using bench = await manualSetup()
  using charges = holdCalls()
  using mails = holdCalls()
  const queues = ['a', 'b', 'c', 'd', 'e']
  for (const queue of queues) await add(bench.mill, charge, 10, { queue })
  await add(bench.mill, mail, 10)
  const worker = bench.mill.worker({ queues: [...queues, 'mail'] })
  await worker.handle(charge, charges.handler).handle(mail, mails.handler).start()
  expect((await slotsOf(10, charges, mails))[1]).toBeGreaterThanOrEqual(1)
})

test('the groups of a queue share its cap', async () => {
  await using bench = await manualSetup()
  using charges = holdCalls()
  using mails = holdCalls()
  await add(bench.mill, charge, 20, { group: 'a' })
  await add(bench.mill, mail, 20, { queue: 'provider', group: 'b' })
  const worker = bench.mill.worker({ queues: { provider: 4 } })
  await worker.handle(charge, charges.handler).handle(mail, mails.handler).start()
  expect(await slotsOf(4, charges, mails)).toEqual([2, 2])
})

test.for([
  { what: 'concurrency limit', limits: { concurrency: 4 } },
  { what: 'cap of their kind', options: { concurrency: 4 } },
])('the groups of a queue share the $what', async ({ limits, options = {} }) => {
  await using bench = await manualSetup()
  using charges = holdCalls()
  using mails = holdCalls()
  if (limits !== undefined) await bench.mill.queues.limit('provider', limits)
  for (const group of ['hanging', 'healthy']) await add(bench.mill, charge, 40, { group })
  await bench.mill
    .worker({ ...SEARCHES_FIRST, ahead: 0 })
    .handle(
      charge,
      (_input, { group }) => (group === 'hanging' ? charges : mails).handler(),
      options,
    )
    .start()
  await slotsOf(4, charges, mails)
  // The first claim does not know yet how many slots the queue gets.
  bench.clock.advance(1_000)
  for (let ended = 0; ended < 2; ended += 1) {
    const over = charges.running > 2 ? charges : mails
    over.end(1)
    await slotsOf(4, charges, mails)
  }
  for (let ended = 0; ended < 6; ended += 1) {
    mails.end(1)
    expect(await slotsOf(4, charges, mails)).toEqual([2, 2])
  }
})

test('a queue at its concurrency limit keeps its slot for its next job', async () => {
  await using bench = await manualSetup()
  using charges = holdCalls()
  using mails = holdCalls()
  await bench.mill.queues.limit('mail', { concurrency: 1 })
  for (const kind of [charge, mail]) await add(bench.mill, kind, 20)
  await bench.mill.worker().handle(charge, charges.handler).handle(mail, mails.handler).start()
  for (let ended = 0; ended < 5; ended += 1) {
    expect(await slotsOf(10, charges, mails)).toEqual([9, 1])
    bench.clock.advance(200)
    mails.end(1)
  }
})

test('with priorityFirst, the urgent jobs of one group take all slots', async () => {
  await using bench = await manualSetup()
  using charges = holdCalls()
  using mails = holdCalls()
  await bench.mill.queues.limit('provider', { turns: { priorityFirst: true } })
  await add(bench.mill, charge, 20, { group: 'a', priority: 'high' })
  await add(bench.mill, mail, 20, { queue: 'provider', group: 'b' })
  const worker = bench.mill.worker({ queues: ['provider'], fairness: 'strict' })
  await worker.handle(charge, charges.handler).handle(mail, mails.handler).start()
  expect(await slotsOf(10, charges, mails)).toEqual([10, 0])
})

test('a queue stays slow when a hundred of its runs end at once', async () => {
  await using bench = await manualSetup()
  using charges = holdCalls()
  using mails = holdCalls()
  await add(bench.mill, charge, 500)
  await add(bench.mill, mail, 500)
  const worker = bench.mill.worker({ concurrency: 200 })
  await worker.handle(charge, charges.handler).handle(mail, mails.handler).start()
  await slotsOf(200, charges, mails)
  bench.clock.advance(10_000)
  charges.end(100)
  mails.end(100)
  expect(await slotsOf(200, charges, mails)).toEqual([100, 100])
})

test('a stream of groups with one job each keeps no slot idle', async () => {
  await using bench = await manualSetup()
  using charges = holdCalls()
  const { mill } = bench
  const tick = defineJob('tick', PROVIDER)
  let groups = 0
  await add(mill, charge, 100, { group: 'slow' })
  for (; groups < 8; groups += 1) await add(mill, tick, 1, { group: `g${groups}` })
  await mill
    .worker({ concurrency: 40, ahead: 0 })
    .handle(charge, charges.handler)
    .handle(
      tick,
      (_input, run) => void run.enqueue(tick, undefined, { group: `g${(groups += 1)}` }),
    )
    .start()
  await until(() => charges.running >= 32)
  expect(charges.running).toBeGreaterThanOrEqual(32)
})

test('in a fleet, each member divides its part of the slots', async () => {
  const clock = stoppedClock()
  const fleet = await setupFleet({}, clock)
  const [charges, mails, others] = [holdCalls(), holdCalls(), holdCalls()]
  for (const kind of [charge, mail]) await fill(fleet, 'acme', 30, kind)
  await fill(fleet, 'globex', 30, charge)
  await fleet
    .worker({ concurrency: 8 })
    .handle(charge, (_input, { member }) => (member === 'acme' ? charges : others).handler())
    .handle(mail, mails.handler)
    .start()
  await slotsOf(8, charges, mails, others)
  clock.advance(1_000)
  // The first member that opens takes all slots.
  await until(async () => {
    const larger = charges.running > mails.running ? charges : mails
    const over = others.running > 4 ? others : larger
    over.end(1)
    return (await slotsOf(8, charges, mails, others)).join() === '2,2,4'
  })
  for (const calls of [mails, mails, charges, charges, mails]) {
    calls.end(1)
    expect(await slotsOf(8, charges, mails, others)).toEqual([2, 2, 4])
  }
})

test("in a fleet, a hanging member leaves slots to another one's quick jobs", async () => {
  const fleet = await setupFleet({}, stoppedClock())
  const [charges, first] = [holdCalls(), holdCalls()]
  const hanging: number[] = []
  await add(await fleet.get('acme'), mail, 3_000)
  await fleet
    .worker()
    .handle(charge, charges.handler)
    .handle(mail, () => (hanging.push(charges.running) > 10 ? undefined : first.handler()))
    .start()
  await slotsOf(10, first)
  await add(await fleet.get('globex'), charge, 50)
  first.end(10)
  await until(() => hanging.length === 3_000)
  expect(Math.max(...hanging.slice(0, 1_500))).toBeLessThanOrEqual(5)
  expect(await slotsOf(10, charges)).toEqual([10])
})
