import { setTimeout as pause } from 'node:timers/promises'
import { now, range } from '../../production/load.mjs'
import { createPeakMeter } from '../peaks.mjs'
import { createGate, kindOf } from './seed.mjs'

const CONCURRENCY = 10
const INTERVAL_MS = 10
const WARM_UP_MS = 4_000

/** Many workers, and more new jobs than the limits let start. Without `jobMs` the runs never end. */
export async function herd(session, options, measured) {
  const { workers, jobMs, durationMs } = options
  const { observer } = session
  const kinds = [kindOf(options)]
  const producer = session.startRemote()
  await session.prepare(kinds)
  const [meter, gate] = [createPeakMeter(), createGate()]
  let started = 0
  async function onJob() {
    started += 1
    meter.add(undefined, 1)
    await (jobMs === undefined ? gate.opened : pause(jobMs))
    meter.add(undefined, -1)
  }
  const clients = await Promise.all(range(workers, () => session.connect()))
  await Promise.all(clients.map((each) => each.work({ kinds, concurrency: CONCURRENCY }, onJob)))
  const produce = (ms) =>
    producer.request('produce', { kinds, count: ms / INTERVAL_MS, intervalMs: INTERVAL_MS })
  const ofWorkers = async () => (await observer.statements()) - (await observer.value(ENQUEUES))
  await produce(WARM_UP_MS)
  if ((await observer.value(ENQUEUES)) === 0) throw new Error('ENQUEUES matches no statement')
  return session.measure({ measured, count: () => started, producer }, async () => {
    const [before, start, first] = [await ofWorkers(), now(), started]
    await produce(durationMs)
    const [after, seconds] = [await ofWorkers(), (now() - start) / 1_000]
    const figures = { statementRate: (after - before) / seconds, rate: (started - first) / seconds }
    gate.open()
    return { ...figures, ...meter.figures() }
  })
}

// These workers enqueue nothing.
const ENQUEUES = `
  select coalesce(sum(calls), 0)::float8 as value
  from pg_stat_statements
  where toplevel and query like 'with body as (%insert into "millrace"."jobs"%'`
