import { setMaxListeners } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { shutdownSignal } from 'millrace'
import { createFactLog } from '../history/log.ts'
import { orders } from '../processes/orders.ts'
import type { ProgramSettings } from '../process.ts'
import { pick, seededRandom } from '../random.ts'
import {
  enqueueDoomed,
  enqueueGathered,
  enqueueInTransaction,
  enqueueNarrow,
  enqueuePaged,
  enqueueParent,
  enqueueSingle,
  enqueueTask,
  enqueueTasks,
  enqueueTimely,
} from './enqueues.ts'
import type { ProducerContext } from './enqueues.ts'
import { createErrorLog } from './error-log.ts'
import { CAPS, handleAll } from './handlers.ts'
import { createAppPool, QUERY_TIMEOUT_MS } from './app-tables.ts'
import { openMill } from './retry.ts'
import { publishSome, sendOne } from './messages.ts'
import type { MessageContext } from './messages.ts'
import { createAbortingWorker } from '../processes/aborting-worker.ts'
import { logSettlements } from '../processes/log-settlements.ts'
import { logLostLeases } from './lost-leases.ts'
import { trueNow } from './true-time.ts'

/**
 * A producer of the chaos scenario: it enqueues every kind of job in every way, and runs a few
 * itself, until SIGTERM.
 */
export interface ChaosProducerSettings extends ProgramSettings {
  readonly seed: number
  readonly connections?: number | undefined
  /** The number of its first enqueue. */
  readonly first: number
  readonly intervalMs: number
}

const CONCURRENCY = 4

/** While the database is unavailable, no more steps than this are started. */
const MAX_STEPS_IN_FLIGHT = 40

const STEPS: readonly (readonly [
  (context: ProducerContext & MessageContext) => Promise<void>,
  number,
])[] = [
  [enqueueTask, 6],
  [enqueueTasks, 3],
  [enqueueInTransaction, 2],
  [enqueueGathered, 6],
  [enqueuePaged, 2],
  [enqueueParent, 2],
  [enqueueTimely, 3],
  [enqueueNarrow, 3],
  [enqueueSingle, 2],
  [enqueueDoomed, 1],
  [publishSome, 4],
  [sendOne, 4],
]

async function produce(settings: ChaosProducerSettings): Promise<void> {
  const signal = shutdownSignal()
  // Each waiting step listens to it.
  setMaxListeners(0, signal)
  const { url, log, seed, first, intervalMs } = settings
  const mill = await openMill(url, settings.connections)
  const own = createAppPool(url, 6)
  // A worker of its own client: while idle it starts single jobs with their enqueue.
  const { queues, kinds } = CAPS
  const worker = createAbortingWorker(mill, { concurrency: CONCURRENCY, queues, grace: '5s' })
  const emit = createFactLog(log, worker.id, trueNow)
  emit({ what: 'joined', worker: worker.id, concurrency: CONCURRENCY, queues, kinds })
  logSettlements(emit, worker.id)
  logLostLeases(emit)
  handleAll({ worker, emit, own })
  const random = seededRandom(seed)
  const logError = createErrorLog(log)
  let number = first
  const context = {
    mill,
    own,
    random,
    signal,
    logError,
    emit,
    orders: orders(url, { timeoutMs: QUERY_TIMEOUT_MS }),
    nextNumber: () => number++,
  }
  process.send?.(worker.id)
  const working = worker.run({ signal })
  const inFlight = new Set<Promise<void>>()
  while (!signal.aborted) {
    if (inFlight.size < MAX_STEPS_IN_FLIGHT) {
      const step = pick(random, STEPS)(context).catch((error: unknown) => logError('step', error))
      inFlight.add(step)
      void step.finally(() => inFlight.delete(step))
    }
    await pause(intervalMs, undefined, { signal }).catch(() => undefined)
  }
  await Promise.all([...inFlight, working])
  await context.orders.close()
  await own.end()
  await mill.close()
}

// Exits with its parent. The IPC channel keeps it alive, so it disconnects at the end.
process.on('disconnect', () => process.exit())
if (!process.connected) process.exit()
const settings: ChaosProducerSettings = JSON.parse(process.argv[2] ?? '')
await produce(settings)
process.disconnect?.()
