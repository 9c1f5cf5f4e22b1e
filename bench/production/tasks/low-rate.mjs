import { createHash } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { createWaitHistogram } from '../../compare/waits.mjs'
import { inBatches } from '../../peers/in-batches.mjs'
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
// A prime, so that successive jobs are spread over all groups.
const GROUP_STRIDE = 7_919

const kindOf = ({ groups }) => ({ ...PLAIN, isGrouped: groups !== undefined })

/** Each starts a worker, and returns a function that sends it one input through a producer. */
const WORKLOADS = {
  async job(client, onDone, options) {
    const kind = kindOf(options)
    await client.work({ ...options, kinds: [kind], concurrency: 10 }, async (input) => {
      options.onStart(input)
      if (options.jobMs !== undefined) await pause(options.jobMs)
      onDone()
    })
    return (producer, input) => producer.enqueue(kind, input)
  },
  async message({ mill, library: { defineOutbox, typed } }, onDone) {
    const outbox = defineOutbox('orders', {
      message: typed(),
      key: ({ key }) => key,
      onDead: 'continue',
    })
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
  const { groups, hasDelayedJobs = false } = options
  const { observer } = session
  await session.prepare([PLAIN], async (client) => {
    if (hasDelayedJobs) await seedDelayedJobs(session, client, options)
  })
  await measured.ready()
  const warmAt = now() + WARM_UP_MS
  let [sent, done, idleMinutes] = [0, 0, 0]
  function onDone() {
    done += 1
  }
  const waits = createWaitHistogram(1)
  function onStart({ at }) {
    if (at !== undefined) waits.add(now() - at, 0)
  }
  const client = await session.connect({ ...POOL, openOptions })
  const send = await WORKLOADS[workload](client, onDone, { ...options, onStart })
  const producer = rate === 0 ? undefined : await session.connect({ ...POOL, isProducer: true })
  function produce(more) {
    sent += 1
    const group = groups !== undefined && { group: `tenant-${(sent * GROUP_STRIDE) % groups}` }
    return send(producer, { key: `order-${sent}`, ...group, ...more })
  }
  async function catchUp() {
    if (await until(() => done >= sent, TIMEOUT_MS)) return
    throw new Error(`${sent - done} of ${sent} jobs did not finish`)
  }

  if (rate > 0) await atRate(WARM_UP, () => produce())
  // Otherwise autovacuum would process the changes of the installation during the window.
  await observer.query('vacuum analyze')
  if (rate > 0) await atRate(WARM_UP, () => produce())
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
      calls.push(produce({ at: now() }))
    }
    await Promise.all([...calls, pauseUntil(start + durationMs)])
    // Otherwise the longest waits could be missing.
    if (hasDelayedJobs) await catchUp()
    if (done > sent) throw new Error(`${done} jobs ran, but only ${sent} were due`)
    if (sent - done > rate * MAX_LAG_SECONDS)
      throw new Error(`the worker is ${sent - done} jobs behind`)
    idleMinutes = minutes
    return {
      p50: waits.at(0.5),
      maxWait: waits.at(1),
      bytesReceived: (socketUsage().bytesReceived - before.bytesReceived) / (count() - first),
      serverMb: await observer.memoryMb(),
    }
  })
}

/** Gives each group a job that is due tomorrow. */
async function seedDelayedJobs({ observer }, client, options) {
  const kind = { ...kindOf(options), isDelayed: true }
  const list = range(options.groups, (number) => ({ group: `tenant-${number}` }))
  await inBatches(list, 2_000, (some) => client.enqueueMany(kind, some))
  await observer.query('analyze')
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
