import { STALL_NOTE } from '../../../core/contracts/stored-markers.ts'
import { notice } from '../../../core/contracts/telemetry.ts'
import type { ActiveRun, JobAtWork } from '../execution/active-run.ts'
import { noteStall } from '../../presence/heartbeat-statements.ts'
import type { WorkerEnv } from '../../part.ts'

/** Reports a blocked event loop: in the log, in the worker's heartbeat, and in the journal of each run that it cost. */
export interface StallReports {
  report(durationMs: number, runs: readonly ActiveRun[]): void
  /** The run has lost its lease. Never rejects. */
  lost(run: ActiveRun): Promise<void>
  readonly latest: StoredStall | null
  /** Called when `latest` has changed. */
  onChange?: () => void
}

/** The column `workers.stall`. */
export interface StoredStall {
  /** When it ended, in milliseconds since the epoch. */
  readonly at: number
  readonly durationMs: number
  readonly jobs: readonly JobAtWork[]
}

const MAX_JOBS = 20
const MESSAGE =
  'the event loop was blocked or the process suspended, so no lease was renewed; move CPU-heavy work to a worker thread, or raise the lease'

export function createStallReports({ worker, executor, warn }: WorkerEnv): StallReports {
  const onFailure = warn('a blocked event loop could not be recorded')
  const { clock, origin } = executor
  const notes = new WeakMap<ActiveRun, string>()
  let latest: StoredStall | null = null

  const reports: StallReports = {
    report(durationMs, runs) {
      const jobs = runs.slice(0, MAX_JOBS).map(({ id, kind, run }) => ({ id, kind, run }))
      const leaseMs = runs.reduce((min, run) => Math.min(min, run.leaseMs), Infinity)
      const more = runs.length > MAX_JOBS ? ` and ${runs.length - MAX_JOBS} more` : ''
      const running = jobs.map(({ id, kind }) => `${kind} ${id}`).join(', ') + more
      notice({
        origin,
        level: 'warn',
        message: MESSAGE,
        facts: { worker, durationMs, leaseMs, running },
      })

      const kinds = [...new Set(runs.map(({ kind }) => kind))].slice(0, MAX_JOBS).join(', ')
      const note = `${STALL_NOTE} for ${(durationMs / 1_000).toFixed(1)} s, or the process suspended; running: ${kinds}`
      const at = clock.now()
      for (const run of runs) if (run.leaseEndsAt < at) notes.set(run, note)
      latest = { at, durationMs, jobs }
      reports.onChange?.()
    },
    async lost(run) {
      const note = notes.get(run)
      if (note === undefined) return
      const params = { id: run.id, run: run.run, worker, note }
      await executor.lane('maintenance').run(noteStall, params).catch(onFailure)
    },
    get latest() {
      return latest
    },
  }
  return reports
}
