import { defineJob } from 'millrace'
import type { JobKind, Mill } from 'millrace'
import type { FactLog } from '../history/log.ts'
import { task } from '../processes/task.ts'
import { logSettlements } from '../processes/log-settlements.ts'
import { doTask } from '../processes/run-task.ts'

interface PulseTypes {
  name: 'pulse'
  input: undefined
  parsed: undefined
  carry: undefined
  result: unknown
}

export const pulse: JobKind<PulseTypes> = defineJob('pulse')

const CONCURRENCY = 20

/** A worker of tasks and pulses in this process, that logs every run. */
export async function failoverWorker(
  mill: Mill,
  createEmitter: (process: string) => FactLog,
): Promise<{ stop(): Promise<void> }> {
  const worker = mill.worker({ concurrency: CONCURRENCY })
  const emit = createEmitter(worker.id)
  emit({ what: 'joined', worker: worker.id, concurrency: CONCURRENCY, queues: {}, kinds: {} })
  const stopLogging = logSettlements(emit, worker.id)
  worker.handle(pulse, () => undefined)
  worker.handle(task, (input, run) => doTask({ input, run, worker: worker.id, emit }))
  await worker.start()
  return {
    async stop() {
      await worker.stop()
      stopLogging()
    },
  }
}
