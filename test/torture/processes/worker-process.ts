import { open, shutdownSignal } from 'millrace'
import { createFactLog } from '../history/log.ts'
import type { ProgramSettings } from '../process.ts'
import { createWarningLogger } from './warnings.ts'
import { task } from './task.ts'
import { createAbortingWorker } from './aborting-worker.ts'
import { logSettlements } from './log-settlements.ts'
import { doTask } from './run-task.ts'

/** A worker that runs tasks until SIGTERM, and logs every run at its beginning and at its end. */
export interface WorkerSettings extends ProgramSettings {
  readonly concurrency: number
}

async function work({ url, log, concurrency }: WorkerSettings): Promise<void> {
  const mill = await open(url, { logger: createWarningLogger(log) })
  const worker = createAbortingWorker(mill, { concurrency })
  const emit = createFactLog(log, worker.id)
  emit({ what: 'joined', worker: worker.id, concurrency, queues: {}, kinds: {} })
  logSettlements(emit, worker.id)
  worker.handle(task, (input, run) => doTask({ input, run, emit, worker: worker.id }))
  process.send?.(worker.id)
  await worker.run({ signal: shutdownSignal() })
  await mill.close()
}

// Exits with its parent. The IPC channel keeps it alive, so it disconnects at the end.
process.on('disconnect', () => process.exit())
const settings: WorkerSettings = JSON.parse(process.argv[2] ?? '')
await work(settings)
process.disconnect?.()
