import { runDetached } from '../../../core/async/run-detached.ts'
import { afterRealTime } from '../../../core/time/clock.ts'
import { confirmStarts } from '../../../jobs/dedup/admission-statements.ts'
import { allowsOverlap } from '../../../jobs/dedup/key-rules.ts'
import { releaseRerunsOf } from '../../../jobs/dedup/rerun-statements.ts'
import type { ClaimedRow } from '../../claimed-row.ts'
import type { WorkerEnv } from '../../part.ts'

/**
 * To be called with the handler. A lease does not show whether its job has started or is only prefetched, so a newer job of
 * its dedup key is held until this report, or until the run ends.
 */
export type ReportStart = (run: StartedRun) => void

interface StartedRun {
  readonly row: ClaimedRow
  readonly isDecided: boolean
}

// Runs that end sooner need no report.
const REPORT_DELAY_MS = 100

export function createStartReporter({ worker, executor, hintUntil, warn }: WorkerEnv): ReportStart {
  const lane = executor.lane('maintenance')
  const onFailure = warn(
    'the start of a run could not be recorded; a newer job of its dedup key waits for its end',
  )
  const unreported: StartedRun[] = []

  async function report(): Promise<void> {
    const runs = unreported
      .splice(0)
      .flatMap(({ row, isDecided }) => (isDecided ? [] : { id: row.job_id, run: row.run }))
    if (runs.length === 0) return
    const keys = await lane.run(confirmStarts, { runs: JSON.stringify(runs), worker })
    if (keys.length > 0)
      await lane.run(releaseRerunsOf, { keys: JSON.stringify(keys), hint_until: hintUntil() })
  }

  return (run) => {
    if (!allowsOverlap(run.row)) return
    unreported.push(run)
    if (unreported.length === 1)
      runDetached(() => afterRealTime(REPORT_DELAY_MS, () => void report().catch(onFailure)))
  }
}
