import { createHash } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { atRate, now, range, until } from '../load.mjs'
import { socketUsage } from '../sockets.mjs'
import { PLAIN } from './kinds.mjs'

// Each half of the warm-up has enough calls for the server to settle on its plans.
const WARM_UP = { count: 12, intervalMs: 200 }
const WARM_UP_MS = 7_000
// The default of both peers. Millrace ignores it.
const POOL = { poolSize: 10 }
const TIMEOUT_MS = 30_000
// A worker that polls leaves the jobs of its last interval.
const MAX_LAG_SECONDS = 10

/** Each starts a worker, and returns a function that sends it one input through a producer. */
const WORKLOADS = {
  async job(client, onDone, options) {
    await client.work({ ...options, kinds: [PLAIN], concurrency: 10 }, async () => {
      if (options.jobMs !== undefined) await pause(options.jobMs)
      onDone()
    })
    return (producer, input) => producer.enqueue(PLAIN, input)
  },
  async message({ mill, library: { defineOutbox, typed } }, onDone) {
    const outbox = defineOutbox('orders', { message: typed(), key: ({ key }) => key })
    await mill.worker().deliver(outbox, onDone).start()
    return (producer, input) => producer.mill.send(outbox, input)
  },
  async workflow({ mill, define }, onDone) {
    const [parent, child] = [define(PLAIN), define({ name: 'child' })]
    await mill
      .worker()
      .handle(child, () => {})
      .handle(parent, async (input, run) => {
        await run.call(child, input, { name: 'child' })
        onDone()
      })
      .start()
    return (producer, input) => producer.enqueue(PLAIN, input)
  },
}

/** A producer and a worker, at `rate` inputs per second. With a rate of 0, the costs are per minute. */
export async function lowRate(session, options, measured) {
  const { workload = 'job', rate, minutes, isLone = false, openOptions } = options
  const { observer } = session
  await session.prepare([PLAIN])
  await measured.ready()
  const warmAt = now() + WARM_UP_MS
  let [sent, done, idleMinutes] = [0, 0, 0]
  function onDone() {
    done += 1
  }
  const client = await session.connect({ ...POOL, openOptions })
  const send = await WORKLOADS[workload](client, onDone, options)
  const producer = rate === 0 ? undefined : await session.connect({ ...POOL, isProducer: true })
  const produce = () => send(producer, { key: `order-${(sent += 1)}` })
  async function catchUp() {
    if (await until(() => done >= sent, TIMEOUT_MS)) return
    throw new Error(`${sent - done} of ${sent} jobs did not finish`)
  }

  if (rate > 0) await atRate(WARM_UP, produce)
  // Otherwise autovacuum would process the changes of the installation during the window.
  await observer.query('vacuum analyze')
  if (rate > 0) await atRate(WARM_UP, produce)
  await catchUp()
  await pauseUntil(warmAt)

  const count = () => (rate === 0 ? idleMinutes : sent)
  return session.measure({ measured, count }, async () => {
    const [start, first, before] = [now(), count(), socketUsage()]
    const durationMs = minutes * 60_000
    const calls = []
    for (const share of arrivals(Math.ceil(rate * minutes * 60), isLone)) {
      await pauseUntil(start + share * durationMs)
      if (isLone) await catchUp()
      calls.push(produce())
    }
    await Promise.all([...calls, pauseUntil(start + durationMs)])
    if (sent - done > rate * MAX_LAG_SECONDS)
      throw new Error(`the worker is ${sent - done} jobs behind`)
    idleMinutes = minutes
    return {
      bytesReceived: (socketUsage().bytesReceived - before.bytesReceived) / (count() - first),
      serverMb: await observer.memoryMb(),
    }
  })
}

const pauseUntil = (time) => pause(Math.max(0, time - now()))

/**
 * Times as fractions of the window, evenly spaced or pseudorandom. All contenders get the same gaps, but
 * from a random offset, so that they do not compete for the cores at each job.
 */
function arrivals(count, isEven) {
  const offset = Math.random()
  const shares = range(count, (number) => (isEven ? number / count : hashFraction(number)))
  return shares.map((share) => (share + offset) % 1).toSorted((one, other) => one - other)
}

function hashFraction(number) {
  return createHash('sha256').update(String(number)).digest().readUInt32BE() / 2 ** 32
}
