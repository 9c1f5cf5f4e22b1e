import { setTimeout as pause } from 'node:timers/promises'
import { createWaitHistogram } from '../../compare/waits.mjs'
import { now, until } from '../../production/load.mjs'
import { createPeakMeter } from '../peaks.mjs'
import { copyJobs, createGate, kindOf, TIMEOUT_MS } from './seed.mjs'

const OTHER = { name: 'other', queue: 'other' }
const WARM_UP = { count: 30, intervalMs: 15 }

/**
 * From enqueue to start, beside a backlog of `jobs` that take `jobMs` or never end. Each measured job is the first of
 * a new group in the queue of the backlog, or with `isOtherQueue` belongs to another queue of the same worker.
 */
export async function latency(session, options, measured) {
  const { jobs, jobMs, concurrency, count, intervalMs, isOtherQueue = false } = options
  const kind = kindOf(options)
  const producer = session.startRemote()
  await session.prepare([kind], async (client) => {
    // A queue stays limited for a while after its limits are gone, and variants share the database.
    await session.observer.query('delete from millrace.queue_limits')
    if (jobs > 0) await copyJobs(session, client, options)
  })
  const [waits, meter, gate] = [createWaitHistogram(1), createPeakMeter(), createGate()]
  const client = await session.connect()
  let [started, drained, firstJobMs] = [0, 0, null]
  const startedAt = now()
  async function onJob({ at, isWarmUp }, _transaction, run) {
    if (at !== undefined) {
      if (!isWarmUp) waits.add(now() - at, 0)
      started += 1
      return
    }
    firstJobMs ??= now() - startedAt
    meter.add(run.group, 1)
    await (jobMs === undefined ? gate.opened : pause(jobMs))
    meter.add(run.group, -1)
    drained += 1
  }
  await client.work({ kinds: isOtherQueue ? [kind, OTHER] : [kind], concurrency }, onJob)
  if (!(await until(() => jobs === 0 || firstJobMs !== null, TIMEOUT_MS))) {
    throw new Error('no job of the backlog started')
  }

  async function produce(load) {
    const total = started + load.count
    const target = isOtherQueue ? { kinds: [OTHER] } : { kinds: [kind], groupPrefix: `${now()}-` }
    await producer.request('produce', { ...target, ...load })
    if (await until(() => started >= total, TIMEOUT_MS)) return
    throw new Error(`${total - started} of ${load.count} jobs did not start`)
  }

  await produce({ ...WARM_UP, isWarmUp: true })
  return session.measure({ measured, count: () => started + drained, producer }, async () => {
    const buffersBefore = await session.observer.buffers()
    const [start, first] = [now(), drained]
    await produce({ count, intervalMs })
    const backlogRate = ((drained - first) / (now() - start)) * 1_000
    const buffers = ((await session.observer.buffers()) - buffersBefore) / (drained - first + count)
    const figures = { p50: waits.at(0.5), p99: waits.at(0.99), backlogRate, firstJobMs, buffers }
    gate.open()
    return { ...figures, ...meter.figures() }
  })
}
