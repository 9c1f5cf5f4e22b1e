// What Millrace's workers do besides running jobs.
import { setTimeout as pause } from 'node:timers/promises'
import { atRate, now, range, until } from '../load.mjs'
import { socketUsage } from '../sockets.mjs'
import { PLAIN } from './kinds.mjs'

// The workers start in this time, so that the window does not include their start.
const LEAD_MS = 1_500
// Between the beginning of the window and the due time, for the readings of the parent.
const MARGIN_MS = 200

/** Schedules that are all due at one instant: from then until their jobs have started, or `durationMs`. */
export async function schedules(session, { count, isKeyed, workers, durationMs }, measured) {
  const kind = { name: 'scheduled', isKeyed }
  await session.prepare([kind], (client) =>
    atRate({ count, intervalMs: 0 }, (number) =>
      client.schedule(kind, { key: `tenant-${number}` }),
    ),
  )
  const clients = await Promise.all(range(workers, () => session.connect()))
  const dueAt = now() + LEAD_MS
  await session.observer.query('update millrace.schedules set next_fire_at = $1', [
    new Date(Date.now() + LEAD_MS),
  ])
  let [started, lastAt] = [0, 0]
  function onJob() {
    started += 1
    lastAt = now()
  }
  await Promise.all(clients.map((client) => client.work({ kinds: [kind], concurrency: 50 }, onJob)))
  await pause(Math.max(0, dueAt - MARGIN_MS - now()))
  return session.measure({ measured, count: () => started }, async () => {
    await until(() => started >= count, durationMs + MARGIN_MS)
    return { rate: started === 0 ? 0 : (started / (lastAt - dueAt)) * 1_000 }
  })
}

const HAS_EXPIRED = `select min(prune_at) < now() as value from millrace.finished`
const RECORDS = 'select count(*)::int as value from millrace.finished'

/** The first pass of a new worker's cleaner, until all expired records are deleted, or `durationMs`. */
export async function cleaner(session, { records, isAnalyzed, durationMs }, measured) {
  const { observer, system } = session
  const options = { kinds: [PLAIN], concurrency: 10 }
  await session.prepare([PLAIN], async (client) => {
    await client.enqueue(PLAIN, {})
    await client.work(options, () => {})
    await until(async () => (await observer.value(RECORDS)) === 1, 30_000)
    // Its cleaner must not see the records.
    await client.close()
    await observer.multiply(system.EXPIRED_ROWS, records, { isAnalyzed })
  })
  const client = await session.connect()
  let deleted = 0
  return session.measure({ measured, count: () => deleted }, async () => {
    await client.work(options, () => {})
    const start = now()
    await until(async () => !(await observer.value(HAS_EXPIRED)), durationMs, 25)
    const elapsedMs = now() - start
    deleted = records + 1 - (await observer.value(RECORDS))
    return { rate: (deleted / elapsedMs) * 1_000 }
  })
}

/** A worker without jobs. */
export async function idle(session, { settleMs, durationMs }, measured) {
  await session.prepare([PLAIN])
  await (await session.connect()).work({ kinds: [PLAIN], concurrency: 10 }, () => {})
  await pause(settleMs)
  return session.measure({ measured, count: () => 0 }, async () => {
    const before = await session.observer.statements()
    const { roundTrips } = socketUsage()
    await pause(durationMs)
    return {
      roundTripRate: ((socketUsage().roundTrips - roundTrips) / durationMs) * 1_000,
      statementRate: (((await session.observer.statements()) - before) / durationMs) * 1_000,
    }
  })
}
