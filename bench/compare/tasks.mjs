// The tasks of a child. They are the same for all contenders.
import { setTimeout as pause } from 'node:timers/promises'
import * as ownTasks from './own-tasks.mjs'
import { createWaitHistogram } from './waits.mjs'

const TICK_MS = 10
// How long a consumer continues after the last job was enqueued.
const DRAIN_TIMEOUT_MS = 20_000
const SLICES = 5
// Long enough for a worker to be idle again.
const WARM_UP_INTERVAL_MS = 1
// V8 compiles what a process does again and again, for some ten thousand times, and it does so on a
// thread of its own: milliseconds in which the server waits for that processor.
const JIT_WARM_UP_MS = 5_000
const WARM_UP_SHARE = 0.2
// Otherwise a fast contender would be measured for a tenth of a second only.
const MIN_DURATION_MS = 1_500
// With fewer jobs, as in tests, speed does not matter.
const MIN_TIMED_JOBS = 100

export const tasks = { bulk, singles, drain, latency, produce, consume, idle, ...ownTasks }

/** Milliseconds that processes of one machine agree on. */
const now = () => performance.timeOrigin + performance.now()

function listOf({ dataOf }, count, start = 0) {
  return Array.from({ length: count }, (_, index) => dataOf(start + index))
}

async function bulk(contender, { count, shape }, measured) {
  const warmUp = Math.ceil(count * WARM_UP_SHARE)
  await contender.enqueueMany(listOf(shape, warmUp))
  const list = listOf(shape, count - warmUp, warmUp)
  await measured.begin()
  const start = performance.now()
  await contender.enqueueMany(list)
  const elapsedMs = performance.now() - start
  await measured.end()
  return { jobs: list.length, elapsedMs }
}

async function singles(contender, { count, inFlight }, measured) {
  await untilCompiled(contender, { count, inFlight })
  await measured.begin()
  const start = performance.now()
  const minEnd = start + (count < MIN_TIMED_JOBS ? 0 : MIN_DURATION_MS)
  const jobs = await callers(
    contender,
    inFlight,
    (called) => called >= count && performance.now() > minEnd,
  )
  const elapsedMs = performance.now() - start
  await measured.end()
  return { jobs, elapsedMs }
}

/** Runs this many callers at once. Each calls again after its response. @returns the number of calls. */
async function callers(contender, inFlight, isOver) {
  let called = 0
  async function caller() {
    while (!isOver(called)) {
      called += 1
      await contender.enqueue({ number: -1, at: 0 })
    }
  }
  await Promise.all(Array.from({ length: inFlight }, caller))
  return called
}

const endOfWarmUp = (count) => performance.now() + (count < MIN_TIMED_JOBS ? 0 : JIT_WARM_UP_MS)

function untilCompiled(contender, { count, inFlight }) {
  const end = endOfWarmUp(count)
  return callers(contender, inFlight, (called) => called >= inFlight && performance.now() > end)
}

/**
 * From one handler call to the last, after those for the jobs of the warm-up: V8 compiles then. What
 * the first call has left does not count: where a call has thousands of jobs, they were claimed before
 * the clock started.
 */
async function drain(contender, { count, warmUp, limitMs }, measured) {
  const seen = { jobs: 0, leftOfCall: 0, ofFirst: 0, first: 0, last: 0, timed: 0 }
  const done = new AbortController()
  await measured.begin()
  const stop = await contender.work((_data, ofCall = 1) => {
    seen.jobs += 1
    seen.leftOfCall = seen.leftOfCall > 0 ? seen.leftOfCall - 1 : ofCall - 1
    if (seen.jobs <= warmUp || seen.timed === count) return
    seen.last = performance.now()
    if (seen.timed === 0) Object.assign(seen, { first: seen.last, ofFirst: seen.leftOfCall + 1 })
    seen.timed += 1
    if (seen.timed === count) done.abort()
  })
  await pause(limitMs, undefined, { signal: done.signal }).catch(() => {})
  await stop()
  await measured.end()
  const timed = seen.timed - seen.ofFirst
  return { jobs: seen.jobs, timed, elapsedMs: seen.last - seen.first }
}

/** Enqueue and worker in one process, so that one clock times both; almost always idle. */
async function latency(contender, { count, intervalMs }, measured) {
  const waits = createWaitHistogram(1)
  let enqueued = 0
  let handled = 0
  const stop = await contender.work(({ number, at }) => {
    handled += 1
    if (number >= 0) waits.add(now() - at, 0)
  })
  async function enqueueOne(number, durationMs) {
    enqueued += 1
    await Promise.all([contender.enqueue({ number, at: now() }), pause(durationMs)])
  }
  const end = endOfWarmUp(count)
  do await enqueueOne(-1, WARM_UP_INTERVAL_MS)
  while (performance.now() < end)
  while (handled < enqueued) await pause(intervalMs)
  await measured.begin()
  for (let number = 0; number < count; number += 1) await enqueueOne(number, intervalMs)
  while (handled < enqueued) await pause(intervalMs)
  await measured.end()
  await stop()
  return { jobs: count, p50: waits.at(0.5), p99: waits.at(0.99) }
}

/**
 * A steady rate in small batches. A job's timestamp is its planned enqueue time, so a producer that
 * was delayed does not hide the waits of its jobs.
 */
async function produce(contender, { rate, durationMs, shape }, measured) {
  await measured.receive('start')
  const start = now()
  let sent = 0
  for (let elapsed = 0; elapsed < durationMs; elapsed = now() - start) {
    const due = Math.floor((Math.min(elapsed, durationMs) * rate) / 1_000) - sent
    const first = sent
    const batch = listOf(shape, due, first).map(({ number }) => ({
      number,
      at: start + (number * 1_000) / rate,
    }))
    sent += due
    await Promise.all([due > 0 ? contender.enqueueMany(batch) : undefined, pause(TICK_MS)])
  }
  return { jobs: sent, elapsedMs: now() - start }
}

async function consume(contender, { durationMs }, measured) {
  const waits = createWaitHistogram(SLICES)
  let handled = 0
  let start = 0
  const stop = await contender.work(({ at }) => {
    handled += 1
    // The jobs that created the tables.
    if (at === 0) return
    if (start === 0) start = at
    waits.add(now() - at, Math.floor(((at - start) / durationMs) * SLICES))
  })
  await measured.begin()
  const { produced } = await measured.receive('produced')
  const backlog = produced - handled
  const end = performance.now()
  while (handled < produced && performance.now() < end + DRAIN_TIMEOUT_MS) await pause(TICK_MS)
  await measured.end()
  await stop()
  const early = waits.at(0.5, 0)
  const late = waits.at(0.5, SLICES - 1)
  const missing = produced - handled
  return { jobs: handled, p50: waits.at(0.5), p99: waits.at(0.99), early, late, backlog, missing }
}

async function idle(contender, { durationMs, settleMs }, measured) {
  const stop = await contender.work(() => {})
  // By then the start is complete.
  await pause(settleMs)
  await measured.begin()
  await pause(durationMs)
  await measured.end()
  await stop()
  return { jobs: 0, elapsedMs: durationMs }
}
