import { open } from 'millrace'
import { quantile } from '../ratio.ts'
import { loadKind } from './kind.ts'
import { onCommand, REPORT_INTERVAL_MS, sendToParent } from './messages.ts'
import type { Command, Percentiles } from './messages.ts'
import { statementTimes } from './statement-times.ts'

/**
 * A worker in a process of its own that does nothing in its jobs, and measures claim times and
 * start latency.
 */
export interface LoadWorkerSettings {
  readonly url: string
  readonly concurrency: number
}

async function work({ url, concurrency }: LoadWorkerSettings): Promise<void> {
  const mill = await open(url, { logger: false })
  let count = 0
  let starts: number[] = []
  let claims: number[] = []
  const worker = mill.worker({ concurrency }).handle(loadKind, ({ enqueuedAt }) => {
    count += 1
    starts.push(Date.now() - enqueuedAt)
  })
  const stopListening = statementTimes({ lane: 'claim' }, ({ statement, ms, rows }) => {
    // An empty claim scans less, so it does not count.
    if (statement.startsWith('claim_') && rows > 0) claims.push(ms)
  })
  const reportTimer = setInterval(() => sendToParent({ what: 'count', count }), REPORT_INTERVAL_MS)

  function report(): void {
    const { user, system } = process.cpuUsage()
    const cpuMs = (user + system) / 1_000
    sendToParent({
      what: 'report',
      report: { claims: percentiles(claims), starts: percentiles(starts), cpuMs },
    })
    starts = []
    claims = []
  }

  async function stop(): Promise<void> {
    clearInterval(reportTimer)
    stopListening()
    await worker.stop()
    await mill.close()
    process.disconnect?.()
  }

  async function handleCommand(command: Command): Promise<void> {
    if (command.what === 'go') await worker.start()
    if (command.what === 'report') report()
    if (command.what === 'stop') await stop()
  }

  onCommand((command) => void handleCommand(command))
  sendToParent({ what: 'ready' })
}

function percentiles(values: readonly number[]): Percentiles {
  return { count: values.length, p50: quantile(values, 0.5), p99: quantile(values, 0.99) }
}

const settings: LoadWorkerSettings = JSON.parse(process.argv[2] ?? '')
await work(settings)
