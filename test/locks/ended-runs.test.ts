import { hostname } from 'node:os'
import { expect, test, vi } from 'vitest'
import { defineJob } from '../../src/index.ts'
import type { Lock, Run, Worker } from '../../src/index.ts'
import { gate } from '../support/gate.ts'
import { manualSetup } from '../support/mill.ts'
import type { ManualSetup } from '../support/mill.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'
import { endOf, untilSuspended } from '../workflows/flows.ts'

const payout = defineJob('payout', { timeout: '10s', retry: { failures: 1 } })
const options = { ttl: '1h' } as const

type Work = () => Promise<void>
type Place = (worker: Worker, work: Work) => unknown
type Ending = (t: ManualSetup, started: { id: string; worker: Worker }) => unknown

const within =
  (handler: (work: Work, run: Run) => Promise<unknown>): Place =>
  (worker, work) =>
    worker.handle(payout, async (_, run) => void (await handler(work, run)))
const inHandler = within((work) => work())
const inBatch: Place = (worker, work) => worker.handleMany(payout, work, { size: 2, within: 0 })
const timeOut: Ending = (t) => t.clock.advance(10_000)

const cases: readonly [string, Place, Ending, error: string][] = [
  ['a handler that timed out', inHandler, timeOut, 'RunTimeoutError'],
  ['a batch that timed out', inBatch, timeOut, 'RunTimeoutError'],
  [
    'a transaction that timed out',
    within((work, run) => run.transaction(work)),
    timeOut,
    'RunTimeoutError',
  ],
  [
    'a step whose run timed out',
    within((work, run) => run.step('pay', work)),
    timeOut,
    'RunTimeoutError',
  ],
  [
    'a workflow that timed out between steps',
    within((work, run) => run.step('first', () => 1).then(work)),
    timeOut,
    'RunTimeoutError',
  ],
  [
    'a step that timed out',
    within((work, run) =>
      run.step('pay', work, { timeout: '1s' }).catch(() => run.sleep('rest', '1d')),
    ),
    (t, { id }) => (t.clock.advance(1_000), untilSuspended(t.sql, id)),
    'TimeoutError',
  ],
  [
    'a run that lost its lease',
    inHandler,
    (t, { id }) => t.mill.jobs.cancel(id, { force: true }),
    'LeaseLostError',
  ],
  ['a run past its grace period', inHandler, (_, { worker }) => worker.stop(), 'ShutdownError'],
]

async function start(t: ManualSetup, place: Place, work: Work) {
  const worker = t.mill.worker({ grace: 0, abort: 'at-stop' })
  place(worker, work)
  const { id } = await t.mill.enqueue(payout)
  await worker.start()
  return { id, worker }
}

function outcomeOf(request: Promise<unknown>): Promise<string> {
  return request.then(
    () => 'granted',
    (error: Error) => error.name,
  )
}

for (const [title, place, end, error] of cases) {
  test(
    `${title} stops waiting, and gets no new lock`,
    slowUnless(place === inHandler),
    async () => {
      await using t = await manualSetup()
      await using _held = await t.mill.lock('held', options)
      const seen: string[] = []
      const started = await start(t, place, async () => {
        seen.push(await outcomeOf(t.mill.withLock('held', options, () => undefined)))
        seen.push(await outcomeOf(t.mill.lock('free', options)))
        seen.push(await outcomeOf(t.mill.tryLock('free', options)))
      })
      await until(async () => (await t.mill.locks.list())[0]?.waiting)
      await end(t, started)
      await until(() => seen.length === 3)
      expect(seen).toEqual([error, error, error])
    },
  )
}

for (const [title, place, end] of cases) {
  test(
    `${title} keeps its lock, and a finding names it`,
    slowUnless(place === inHandler && end === timeOut),
    async () => {
      await using t = await manualSetup()
      using work = gate()
      const findings = async () =>
        (await t.mill.health.attention()).filter(({ rule }) => rule === 'lock-outlives-run')
      const started = await start(t, place, () =>
        t.mill.withLock('own', options, () => work.enter('')),
      )
      await until(() => work.now === 1)
      await end(t, started)
      await until(() => started.worker.running.length === 0)
      t.clock.advance(1_000)
      expect(await until(async () => (await findings())[0])).toMatchObject({
        subject: 'own',
        job: started.id,
      })
      expect(await t.mill.locks.list()).toMatchObject([{ owner: `${hostname()}:${process.pid}` }])

      work.open()
      await until(() => t.mill.tryLock('own', options))
      expect(await findings()).toEqual([])
    },
  )
}

test.each<[string, (work: Work, run: Run) => Promise<unknown>]>([
  ['its step ends', (work, run) => run.step('pay', work)],
  ['its next step', (work, run) => work().then(() => run.step('pay', () => 1))],
])('a workflow that timed out keeps the lock of its handler until %s', async (_, rest) => {
  await using t = await manualSetup()
  using work = gate()
  let lock: Lock | undefined
  const place = within(async (enter, run) => {
    if (run.number > 1) return
    await run.step('first', () => 1)
    lock = await t.mill.lock('own', options)
    await rest(enter, run)
  })
  const { id } = await start(t, place, () => work.enter(''))
  await until(() => work.now === 1)
  t.clock.advance(10_000)
  await endOf(t, id)
  expect(lock?.signal.aborted).toBe(false)
  work.open()
  await until(() => t.mill.tryLock('own', options))
})

test('a lock that the server grants after the timeout is released', async () => {
  await using t = await manualSetup()
  let outcome: string | undefined
  await start(t, inHandler, async () => {
    const request = t.mill.tryLock('own', options)
    t.clock.advance(10_000)
    outcome = await outcomeOf(request)
  })
  expect(await until(() => outcome)).toBe('RunTimeoutError')
  expect(await t.mill.locks.list()).toEqual([])
})

test('a suspended handler does not get the lock that it requests late', async () => {
  await using t = await manualSetup()
  let outcome: string | undefined
  const place = within((work, run) =>
    Promise.all([run.sleep('rest', '1d'), untilSuspended(t.sql, run.id).then(work)]),
  )
  await start(t, place, async () => {
    outcome ??= await outcomeOf(t.mill.lock('own', options))
  })
  expect(await until(() => outcome)).toBe('LockLostError')
})

const afterAbort = within((work, { signal }) =>
  new Promise((resolve) => signal.addEventListener('abort', resolve)).then(work),
)

test.each<[string, Place, Ending]>([
  ['a cancelled run', afterAbort, (t, { id }) => t.mill.jobs.cancel(id)],
  ['a run in its grace period', afterAbort, (_, { worker }) => worker.stop({ grace: '1m' })],
  ['a deferred function', within((work, run) => new Promise(() => run.defer(work))), timeOut],
])('%s can take a lock to clean up', { tags: ['slow'] }, async (_, place, end) => {
  await using t = await manualSetup()
  let outcome: string | undefined
  const started = await start(t, place, async () => {
    outcome = await outcomeOf(t.mill.lock('own', options))
  })
  await until(() => started.worker.running.length)
  await end(t, started)
  expect(await until(() => outcome)).toBe('granted')
})

test('a batch gets locks while one of its jobs has time left', async () => {
  await using t = await manualSetup()
  let outcome: string | undefined
  await t.mill.enqueue(payout, undefined, { timeout: '1s' })
  await t.mill.enqueue(payout)
  const worker = t.mill.worker()
  inBatch(worker, async () => {
    t.clock.advance(1_000)
    outcome = await outcomeOf(t.mill.lock('own', options))
  })
  await worker.start()
  expect(await until(() => outcome)).toBe('granted')
})

test('a timer of a handler that timed out gets locks again a minute after the handler has ended', async () => {
  await using t = await manualSetup()
  using timer = gate()
  let outcomes: Promise<string[]> | undefined
  const { worker } = await start(t, afterAbort, async () => {
    outcomes = timer.enter('').then(() => {
      const early = t.mill.lock('early', options)
      using _time = vi.spyOn(Date, 'now').mockReturnValue(new Date().getTime() + 60_000)
      return Promise.all([early, t.mill.lock('late', options)].map(outcomeOf))
    })
  })
  await until(() => worker.running.length)
  t.clock.advance(10_000)
  await until(() => timer.now === 1)
  timer.open()
  expect(await outcomes).toEqual(['RunTimeoutError', 'granted'])
})
