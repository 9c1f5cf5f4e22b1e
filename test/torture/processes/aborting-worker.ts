import type { Mill, Worker, WorkerOptions } from 'millrace'

/** A worker whose shutdown interrupts its runs, so that each restart releases jobs. */
export function createAbortingWorker(mill: Mill, options: WorkerOptions): Worker {
  try {
    return mill.worker({ ...options, abort: 'at-stop' })
  } catch {
    // `rollout` also runs 0.1.0, which rejects the option and always aborts at the stop.
    return mill.worker(options)
  }
}
