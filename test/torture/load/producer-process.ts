import { open } from 'millrace'
import { setTimeout as pause } from 'node:timers/promises'
import { loadInputs, loadKind } from './kind.ts'
import { onCommand, REPORT_INTERVAL_MS, sendToParent } from './messages.ts'
import type { Command } from './messages.ts'

/**
 * A producer in a process of its own. With a rate it enqueues all jobs that are due at that rate,
 * however long its enqueues take: the load does not slow down because the database does. Without
 * one it keeps enough jobs waiting for a busy worker.
 */
export interface LoadProducerSettings {
  readonly url: string
}

const TICK_MS = 10
const MAX_BATCH_SIZE = 5_000
const TARGET_BACKLOG = 5_000

async function produce({ url }: LoadProducerSettings): Promise<void> {
  const mill = await open(url, { logger: false })
  let enqueued = 0
  let done = 0
  let isStopped = false
  let owed = owesNothing

  function setRate(perSecond: number | null): void {
    const [from, at] = [enqueued, performance.now()]
    owed =
      perSecond === null
        ? () => TARGET_BACKLOG - (enqueued - done)
        : () => Math.floor(from + ((performance.now() - at) / 1_000) * perSecond) - enqueued
  }

  function handleCommand(command: Command): void {
    if (command.what === 'rate') setRate(command.perSecond)
    if (command.what === 'done') done = command.count
    if (command.what === 'stop') isStopped = true
  }

  onCommand(handleCommand)
  const reportTimer = setInterval(
    () => sendToParent({ what: 'count', count: enqueued }),
    REPORT_INTERVAL_MS,
  )
  sendToParent({ what: 'ready' })
  while (!isStopped) {
    const count = Math.min(MAX_BATCH_SIZE, owed())
    if (count > 0) await mill.enqueueMany(loadKind, loadInputs(count))
    enqueued += Math.max(0, count)
    await pause(TICK_MS)
  }
  clearInterval(reportTimer)
  sendToParent({ what: 'count', count: enqueued })
  await mill.close()
  process.disconnect?.()
}

function owesNothing(): number {
  return 0
}

const settings: LoadProducerSettings = JSON.parse(process.argv[2] ?? '')
await produce(settings)
