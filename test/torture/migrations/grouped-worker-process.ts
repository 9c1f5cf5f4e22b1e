import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { open, shutdownSignal } from 'millrace'
import type { Run } from 'millrace'
import { createExecutionLog } from '../limits/execution-log.ts'
import type { ProgramSettings } from '../process.ts'
import { defineKinds } from './grouped-kinds.ts'
import type { Sync } from './grouped-kinds.ts'

/** A worker of either release. It imports only what both export. */
export interface GroupedWorkerSettings extends ProgramSettings {
  readonly hasGroups: boolean
  readonly queues: 'all' | string[]
}

async function work({ url, log, hasGroups, queues }: GroupedWorkerSettings): Promise<void> {
  const { sync, flow } = defineKinds(hasGroups)
  const mill = await open(url, { logger: false })
  const worker = mill.worker({ concurrency: 6, queues })
  const begin = createExecutionLog(log, worker.id)

  async function execute({ firstRun }: Sync, run: Pick<Run, 'id' | 'number'>): Promise<undefined> {
    const write = begin(run)
    const fault = run.number === 1 ? firstRun : undefined
    await pause(fault === 'hangs' ? 3_600_000 : 30)
    write({ to: Date.now(), hasSucceeded: fault === undefined })
    if (fault === 'fails') throw new Error('a planned failure')
  }

  worker.handle(sync, execute).handle(flow, async (input, run) => {
    await run.sleep('nap', '1200ms')
    await run.call(sync, {}, { delay: '1200ms' })
    await run.step('last', () => execute(input, run))
  })
  const signal = shutdownSignal()
  await worker.start()
  process.send?.(worker.id)
  await once(signal, 'abort')
  await mill.close()
}

// Exits with its parent. The IPC channel keeps it alive, so it disconnects at the end.
process.on('disconnect', () => process.exit())
const settings: GroupedWorkerSettings = JSON.parse(process.argv[2] ?? '')
await work(settings)
process.disconnect()
