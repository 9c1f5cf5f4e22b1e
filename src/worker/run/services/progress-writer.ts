import type { Progress } from '../../../jobs/job.ts'
import { saveProgress } from '../../lease/lease-statements.ts'
import type { WorkerEnv } from '../../part.ts'

/**
 * Writes the progress of runs: the latest of each run, all in one statement, at most once a second.
 * What was not written yet is lost with the process.
 */
export interface ProgressWriter {
  report(run: { readonly id: string; readonly run: number }, progress: Progress): void
  stop(): void
}

const WRITE_INTERVAL_MS = 1_000

export function createProgressWriter({ worker, clock, executor, warn }: WorkerEnv): ProgressWriter {
  const lane = executor.lane('renew')
  const onFailure = warn('progress could not be written')
  const latest = new Map<string, object>()
  let cancel: (() => void) | undefined
  let stopped = false

  async function write(): Promise<void> {
    cancel = undefined
    const rows = JSON.stringify([...latest.values()])
    latest.clear()
    try {
      await lane.run(saveProgress, { runs: rows, worker })
    } catch (error) {
      onFailure(error)
    }
  }

  return {
    report({ id, run }, progress) {
      if (stopped) return
      latest.set(`${id} ${run}`, { id, run, ...progress })
      cancel ??= clock.after(WRITE_INTERVAL_MS, () => void write())
    },
    stop() {
      stopped = true
      cancel?.()
      latest.clear()
    },
  }
}
