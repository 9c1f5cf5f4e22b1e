import type { WorkerOptions } from '../../index.ts'
import type { Bench } from './enqueue-phases.ts'
import type { Phase } from './results.ts'
import { NOOP } from './noop.ts'
import { startStopwatch } from './stopwatch.ts'
import type { Stopwatch } from './stopwatch.ts'

/**
 * Runs jobs that were enqueued before the worker starts. The time is from the start of the first
 * handler until the last job is recorded, including what the worker still writes after the last
 * handler.
 */
export async function drain(
  bench: Bench,
  phase: Pick<Phase, 'name' | 'title' | 'jobs'>,
  options: WorkerOptions = {},
): Promise<Phase> {
  bench.signal.throwIfAborted()
  const worker = bench.mill.worker(options)
  let stopwatch: Stopwatch | undefined
  let remaining = phase.jobs
  const drained = new Promise<void>((resolve) => {
    bench.signal.addEventListener('abort', () => resolve(), { once: true })
    worker.handle(NOOP, () => {
      stopwatch ??= startStopwatch()
      remaining -= 1
      if (remaining === 0) resolve()
    })
  })
  await worker.start()
  await drained
  await worker.stop()
  bench.signal.throwIfAborted()
  return { ...phase, ...(stopwatch ?? startStopwatch()).stop() }
}
