import { isTimeout } from '../../core/timeout-states.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { DatabaseError } from '../../errors.ts'

/** The statements, by name, without whose rows findings are only missing, and none is wrong. */
const OPTIONAL_READS: ReadonlyMap<string, string> = new Map([
  ['due_jobs', 'the waiting jobs'],
  ['growing_queues', 'the growth of backlogs'],
  ['rate_limited_queues', 'the rate-limited runs'],
  ['rate_limited_jobs', 'the rate-limited jobs'],
  ['long_runs', 'the long runs'],
  ['recent_runs', 'the failed runs'],
  ['failing_jobs', 'the jobs that keep failing'],
  ['hung_key_blockers', 'the blocked keys'],
  ['lost_runs', 'the lost runs'],
  ['dead_kinds', 'the dead jobs'],
  ['stuck_waits', 'the waiting workflows'],
  ['missing_patches', 'the missing patches'],
  ['outlived_locks', 'the locks'],
  ['late_schedules', 'the late schedules'],
  ['record_schedules', 'the keys of schedules'],
  ['failed_schedules', 'the failed schedules'],
  ['resetting_schedules', 'the failed schedules'],
  ['halted_keys', 'the outboxes'],
  ['lagging_consumers', 'the consumers'],
  ['run_time_periods', 'the run times'],
])

// Each timeout may take half a minute. After this many, the whole database is probably affected.
const MAX_TIMEOUTS = 3

/** A runner on which an optional read that times out returns no rows. */
export function allowTimeouts(runner: Runner, onTimeout: (what: string) => void): Runner {
  let timeouts = 0
  return {
    async run(statement, params) {
      try {
        return await runner.run(statement, params)
      } catch (error) {
        const what = OPTIONAL_READS.get(statement.name)
        if (!(error instanceof DatabaseError && isTimeout(error.sqlstate))) throw error
        timeouts += 1
        if (what === undefined || timeouts > MAX_TIMEOUTS) throw error
        onTimeout(what)
        return []
      }
    },
  }
}
