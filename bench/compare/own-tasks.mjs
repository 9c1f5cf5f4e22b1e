// The tasks of a child that only Millrace can run.
import { setTimeout as pause } from 'node:timers/promises'

// By then the callers are in line.
const WARM_UP_MS = 1_500
const STEPS = ['reserve', 'charge', 'ship']

export async function contendedLock({ mill }, { waiters, durationMs }, measured) {
  const stop = new AbortController()
  let taken = 0
  async function takeAgainAndAgain() {
    while (!stop.signal.aborted) await mill.withLock('one', { ttl: '30s' }, () => void (taken += 1))
  }
  for (let caller = 0; caller < waiters; caller += 1) {
    // Closing the client rejects the calls that still wait.
    takeAgainAndAgain().catch((error) => {
      if (!stop.signal.aborted) throw error
    })
  }
  await pause(WARM_UP_MS)
  await measured.begin()
  const [start, before] = [performance.now(), taken]
  await pause(durationMs)
  const window = { jobs: taken - before, elapsedMs: performance.now() - start }
  await measured.end()
  stop.abort()
  return window
}

/** Each test opens a client, runs one job and closes the client. */
export async function millTests({ library, importTesting }, { count }) {
  const { testMill } = await importTesting()
  const job = library.defineJob('noop', { input: library.typed() })
  const handlers = library.defineHandlers().handle(job, () => {})
  const durations = []
  while (durations.length < count) {
    const start = performance.now()
    const mill = await testMill()
    await mill.enqueue(job, { number: durations.length })
    await mill.drain(handlers)
    await mill.close()
    durations.push(performance.now() - start)
  }
  return { ms: middleOf(durations) }
}

/** The time from one case to the next, for a workflow of three steps. */
export async function crashCases({ library, importTesting }) {
  const { crashTest, fakeEffect } = await importTesting()
  const job = library.defineJob('order')
  const starts = []
  await crashTest(async (mill) => {
    starts.push(performance.now())
    const effect = fakeEffect('provider')
    const handlers = library.defineHandlers().handle(job, async (_, run) => {
      for (const step of STEPS)
        await run.step(step, (idempotencyKey) => effect(step, { idempotencyKey }))
    })
    await mill.enqueue(job)
    await mill.drain(handlers, { for: '2h' })
  })
  return { ms: middleOf(starts.slice(1).map((start, index) => start - starts[index])) }
}

function middleOf(values) {
  return values.toSorted((one, other) => one - other)[Math.floor(values.length / 2)]
}
