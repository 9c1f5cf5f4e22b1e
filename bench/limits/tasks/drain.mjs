import { setTimeout as pause } from 'node:timers/promises'
import { now, range, until } from '../../production/load.mjs'
import { createPeakMeter } from '../peaks.mjs'
import { createGate, enqueueJobs, kindOf, TIMEOUT_MS } from './seed.mjs'

const WARM_UP_MS = 700

/**
 * Workers in front of a backlog, for `durationMs` or until the backlog is nearly empty. `blocked` older jobs
 * belong to a group whose slots are all taken.
 */
export async function drain(session, options, measured) {
  const { jobs, blocked, jobMs = 0, workers = 1, warmUpMs = WARM_UP_MS, durationMs } = options
  const kind = kindOf(options)
  await session.prepare([kind], (client) =>
    enqueueJobs(
      session,
      client,
      blocked === undefined ? options : { ...options, jobs: blocked, groups: 1, prefix: 'full' },
    ),
  )
  const meter = createPeakMeter()
  const gate = createGate()
  const clients = await Promise.all(
    range(workers, () => session.connect({ openOptions: options.openOptions })),
  )
  if (blocked !== undefined) {
    await fillGroup(session, kind, { meter, gate })
    await enqueueJobs(session, clients[0], options)
  }
  let done = 0
  async function onJob(data) {
    meter.add(data.group, 1)
    // Even an empty handler yields, so that the meter sees the runs that start together.
    await (jobMs > 0 ? pause(jobMs) : undefined)
    meter.add(data.group, -1)
    done += Array.isArray(data) ? data.length : 1
  }
  await Promise.all(
    clients.map((client) => client.work({ ...options, kinds: [kind], hasBacklog: true }, onJob)),
  )
  if (!(await until(() => done > 0, TIMEOUT_MS))) throw new Error('no job was completed')
  await until(() => done > jobs * 0.25, warmUpMs)
  return session.measure({ measured, count: () => done }, async () => {
    // Jobs end in bursts, so the window begins and ends with one.
    async function nextBurst() {
      const before = done
      await until(() => done > before || done >= jobs, durationMs, 1)
      return [now(), done]
    }
    const [start, first] = await nextBurst()
    await until(() => done > jobs * 0.85, durationMs)
    const [end, last] = await nextBurst()
    gate.open()
    return { rate: ((last - first) / (end - start)) * 1_000, ...meter.figures() }
  })
}

/** A second worker takes all slots of the only group so far, and keeps them. */
async function fillGroup(session, kind, { meter, gate }) {
  const { concurrency } = kind.limits.perGroup
  const holder = await session.connect()
  await holder.work({ kinds: [kind], concurrency }, ({ group }) => {
    meter.add(group, 1)
    return gate.opened
  })
  if (await until(() => meter.figures().peak >= concurrency, TIMEOUT_MS)) return
  throw new Error('the group did not become full')
}

/** Single enqueues of concurrent callers, without a worker. */
export async function enqueue(session, { callers, durationMs }, measured) {
  const kind = kindOf({})
  await session.prepare([kind])
  const client = await session.connect({ isProducer: true })
  let called = 0
  async function callFor(ms) {
    const [start, first] = [now(), called]
    async function caller() {
      while (now() - start < ms) await client.enqueue(kind, { number: (called += 1) })
    }
    await Promise.all(range(callers, caller))
    return { rate: ((called - first) / (now() - start)) * 1_000 }
  }
  await callFor(durationMs / 3)
  return session.measure({ measured, count: () => called }, () => callFor(durationMs))
}
