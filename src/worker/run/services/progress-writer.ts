import { createBatcher } from '../../../database/connections/batcher.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import type { Progress } from '../../../jobs/job.ts'
import { saveProgress } from '../../lease/lease-statements.ts'
import { saveLastProgress } from '../../output/output-statements.ts'
import type { WorkerEnv } from '../../part.ts'
import { waitWithTimeout } from '../../real-time.ts'

export type RunProgress = Progress & { readonly id: string; readonly run: number }

/**
 * Writes the progress of runs: the latest of each run, all in one statement, at most once a second.
 * What was not written yet is lost with the process.
 */
export interface ProgressWriter {
  report(run: { readonly id: string; readonly run: number }, progress: Progress): void
  /** Stores the progress so that it outlasts the lease. It rejects only in a transaction. */
  saveLast(progress: RunProgress, transaction?: Runner): Promise<unknown>
  stop(): void
}

const WRITE_INTERVAL_MS = 1_000
const LAST_WRITE_TIMEOUT_MS = 2_000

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

  const send = (runner: Runner, runs: readonly RunProgress[]): Promise<readonly unknown[]> =>
    runner.run(saveLastProgress, { runs: JSON.stringify(runs), worker })
  const lastWrites = createBatcher<RunProgress, void>({
    flush: (runs) => send(executor.lane('carry'), runs).then(() => runs.map(() => undefined)),
    bytes: ({ message = '' }) => message.length,
  })

  return {
    report({ id, run }, progress) {
      if (stopped) return
      latest.set(`${id} ${run}`, { id, run, ...progress })
      cancel ??= clock.after(WRITE_INTERVAL_MS, () => void write())
    },
    saveLast(progress, transaction) {
      if (transaction !== undefined) return send(transaction, [progress])
      return waitWithTimeout(LAST_WRITE_TIMEOUT_MS, lastWrites.add(progress).catch(onFailure))
    },
    stop() {
      stopped = true
      cancel?.()
      latest.clear()
    },
  }
}
