import { setTimeout as pause } from 'node:timers/promises'
import type { Bench } from './enqueue-phases.ts'
import type { Latency } from './results.ts'
import { NOOP } from './noop.ts'
import { elapsedSince } from './stopwatch.ts'
import { percentile } from '../../core/numbers.ts'

/** Enqueues one job at a time, so that the worker is idle each time. */
export async function measureLatency(bench: Bench, jobs: number): Promise<Latency> {
  const waits = (await measureWaits(bench, jobs + WARM_UP_JOBS)).slice(WARM_UP_JOBS)
  return { jobs, p50: percentile(waits, 0.5), p99: percentile(waits, 0.99) }
}

const ENQUEUE_INTERVAL_MS = 20
// Jobs that are not counted: at first the worker checks its listening connection and prepares
// statements.
const WARM_UP_JOBS = 25

async function measureWaits({ mill, signal }: Bench, jobs: number): Promise<readonly number[]> {
  const enqueuedAt = new Map<number, bigint>()
  const waits: number[] = []
  const worker = mill.worker().handle(NOOP, ({ number }) => {
    const start = enqueuedAt.get(number)
    if (start !== undefined) waits.push(elapsedSince(start))
  })
  await worker.start()
  try {
    for (let number = 0; number < jobs; number += 1) {
      enqueuedAt.set(number, process.hrtime.bigint())
      await Promise.all([
        mill.enqueue(NOOP, { number }),
        pause(ENQUEUE_INTERVAL_MS, undefined, { signal }),
      ])
    }
    while (waits.length < jobs) await pause(ENQUEUE_INTERVAL_MS, undefined, { signal })
  } finally {
    await worker.stop()
  }
  return waits
}
