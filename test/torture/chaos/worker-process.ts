import { shutdownSignal } from 'millrace'
import type { Mill } from 'millrace'
import { createFactLog } from '../history/log.ts'
import type { ProgramSettings } from '../process.ts'
import { seededRandom } from '../random.ts'
import { createErrorLog } from './error-log.ts'
import { runConsumers } from './consumers.ts'
import { CAPS, handleAll } from './handlers.ts'
import { runLockHolders } from './lock-holders.ts'
import { tick } from './kinds.ts'
import { createAppPool } from './app-tables.ts'
import { openMill, retryOnDatabaseError } from './retry.ts'
import { createAbortingWorker } from '../processes/aborting-worker.ts'
import { logSettlements } from '../processes/log-settlements.ts'
import { logLostLeases } from './lost-leases.ts'
import { trueNow } from './true-time.ts'

/**
 * A worker of the chaos scenario: it runs jobs, reads the stream, holds locks and fires schedules
 * until SIGTERM.
 */
export interface ChaosWorkerSettings extends ProgramSettings {
  readonly seed: number
  readonly connections?: number | undefined
}

async function work({ url, log, seed, connections }: ChaosWorkerSettings): Promise<void> {
  const signal = shutdownSignal()
  const mill = await openMill(url, connections)
  const { concurrency, queues } = CAPS
  const worker = createAbortingWorker(mill, { concurrency, queues, grace: '5s' })
  const emit = createFactLog(log, worker.id, trueNow)
  const logError = createErrorLog(log)
  const own = createAppPool(url, 6)
  emit({ what: 'joined', worker: worker.id, ...CAPS })
  logSettlements(emit, worker.id)
  logLostLeases(emit)
  handleAll({ worker, emit, own })
  process.send?.(worker.id)
  const reading = runConsumers({ mill, own, signal, logError })
  const holding = runLockHolders({ mill, emit, random: seededRandom(seed), signal, logError })
  const registering = register(mill, signal).catch((error: unknown) => logError('schedule', error))
  await worker.run({ signal })
  await mill.close()
  await Promise.all([reading, holding, registering])
  await own.end()
}

/** Each boundary gets its job, however long no worker could fire it. */
async function register(mill: Mill, signal: AbortSignal): Promise<void> {
  const options = { kind: tick, catchUp: { all: 1_000 } } as const
  await retryOnDatabaseError(
    () => mill.schedule('each second', { ...options, every: '1s' }),
    signal,
  )
  await retryOnDatabaseError(() => mill.schedule('each third', { ...options, every: '3s' }), signal)
}

// Exits with its parent. The IPC channel keeps it alive, so it disconnects at the end.
process.on('disconnect', () => process.exit())
if (!process.connected) process.exit()
const settings: ChaosWorkerSettings = JSON.parse(process.argv[2] ?? '')
await work(settings)
process.disconnect?.()
