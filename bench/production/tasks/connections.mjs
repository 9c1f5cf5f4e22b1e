import { setTimeout as pause } from 'node:timers/promises'
import { range, until } from '../load.mjs'
import { socketUsage } from '../sockets.mjs'
import { PLAIN } from './kinds.mjs'

const TIMEOUT_MS = 60_000
const MARGIN_MS = 4_000

/** A burst of jobs with transactions, and the connections that are still open after the idle timeout. */
export async function connections(session, options, measured) {
  const { workers, concurrency, budget, jobs, staysIdle = false } = options
  const kinds = [PLAIN]
  const producer = session.startRemote()
  await session.prepare(kinds)
  let clients
  try {
    clients = await Promise.all(range(workers, () => session.connect({ connections: budget })))
  } catch (error) {
    // An earlier build has no budget, and so no figures.
    if (budget !== undefined && error.message.includes('no such option')) return {}
    throw error
  }
  let done = 0
  async function onJob(_data, transaction) {
    await transaction((tx) => tx.query('select pg_sleep(0.05)'))
    done += 1
  }
  await producer.request('produce', { kinds, count: jobs, intervalMs: 0 })
  return session.measure({ measured, count: () => done, producer }, async () => {
    await Promise.all(clients.map((client) => client.work({ kinds, concurrency }, onJob)))
    if (!(await until(() => done >= jobs, TIMEOUT_MS))) {
      throw new Error(`only ${done} of ${jobs} jobs were completed`)
    }
    const workerPeak = socketUsage().peak / workers
    if (!staysIdle) return { workerPeak }
    await pause(session.system.IDLE_TIMEOUT_MS + MARGIN_MS)
    const idleProducer = (await producer.request('usage')).open
    return { workerPeak, idleWorker: socketUsage().open / workers, idleProducer }
  })
}
