import { toArrayLiteral } from '../../core/array-literal.ts'
import { notice } from '../../core/contracts/telemetry.ts'
import { createBatcher } from '../../database/connections/batcher.ts'
import type { Executor } from '../../database/connections/executor.ts'
import { forcedCancels } from '../lease/cancel-statements.ts'
import type { ForcedCancelRow } from '../lease/cancel-statements.ts'

export interface UnrecordedRun {
  readonly id: string
  readonly run: number
  readonly kind: string
}

/**
 * Warns operators of runs that were not recorded, because their leases were gone. Either the worker
 * had lost the lease, or the job was cancelled by force: a query finds out which.
 */
export interface UnrecordedRuns {
  report(run: UnrecordedRun): void
  /** From now on the database is not queried: the client may be closed before the response. */
  close(): void
}

export function createUnrecordedRuns(worker: string, executor: Executor): UnrecordedRuns {
  let isClosing = false
  const lookups = createBatcher<UnrecordedRun, ForcedCancelRow | undefined>({
    flush: findCancels,
    bytes: () => 40,
  })

  async function findCancels(
    runs: readonly UnrecordedRun[],
  ): Promise<readonly (ForcedCancelRow | undefined)[]> {
    const ids = toArrayLiteral(runs.map(({ id }) => id))
    const rows = await executor.lane('read').run(forcedCancels, { ids, worker })
    const found = new Map(rows.map((row) => [`${row.run} ${row.job_id}`, row]))
    return runs.map(({ id, run }) => found.get(`${run} ${id}`))
  }

  function warn({ id: job, run, kind }: UnrecordedRun, cancel: ForcedCancelRow | undefined): void {
    const facts = { worker, job, run, kind }
    const { origin } = executor
    if (cancel === undefined) {
      const message = 'a run lost its lease; what it did is not recorded'
      notice({ origin, level: 'warn', message, facts })
      return
    }
    const { by, why } = cancel
    const message = 'a run was cancelled by force; what it did is not recorded'
    notice({ origin, level: 'warn', message, facts: { ...facts, by, why } })
  }

  return {
    report(run) {
      if (isClosing) {
        warn(run, undefined)
        return
      }
      // If the database is unreachable, assume a lost lease.
      lookups.add(run).then(
        (cancel) => warn(run, cancel),
        () => warn(run, undefined),
      )
    },
    close() {
      isClosing = true
    },
  }
}
