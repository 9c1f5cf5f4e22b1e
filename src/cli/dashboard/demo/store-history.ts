import type { PGlite } from '@electric-sql/pglite'
import type { History } from './history.ts'

/** Writes the generated history into the tables of a database that no worker uses yet. */
export async function storeHistory(database: PGlite, history: History): Promise<void> {
  await database.transaction(async (tx) => {
    await tx.query(JOBS, [JSON.stringify(history.jobs)])
    await tx.query(FINISHED, [JSON.stringify(history.finished)])
    await tx.query(JOURNAL, [JSON.stringify(history.journal)])
    await tx.query(ROLLUPS, [JSON.stringify(history.rollups)])
    await tx.query(STEPS, [JSON.stringify(history.steps)])
  })
  await database.exec('analyze millrace.jobs, millrace.finished, millrace.journal')
}

const JOBS = `
insert into millrace.jobs (id, kind, queue, payload, priority, created_at, options)
select id, kind, queue, payload, 5, created_at, options
from json_populate_recordset(null::millrace.jobs, $1::text::json)`

const FINISHED = `
insert into millrace.finished
  (job_id, state, kind, queue, finished_at, started_at, prune_at, run, failures, reason, worker, error)
select job_id, state, kind, queue, finished_at, started_at, prune_at, run, failures, reason, worker, error
from json_populate_recordset(null::millrace.finished, $1::text::json)`

const JOURNAL = `
insert into millrace.journal
  (job_id, at, started_at, due_at, run, failures, outcome, worker, error)
select job_id, at, started_at, due_at, run, failures, outcome, worker, error
from json_populate_recordset(null::millrace.journal, $1::text::json)`

const ROLLUPS = `
insert into millrace.rollups
  (at, queue, kind, enqueued, completed, failed, dead, run_ms, wait_ms, run_times, waits, fine_run_times, fine_waits)
select at, queue, kind, enqueued, completed, failed, dead, run_ms, wait_ms, run_times, waits, fine_run_times, fine_waits
from json_populate_recordset(null::millrace.rollups, $1::text::json)`

const STEPS = `
insert into millrace.time_series (every_ms, at, queue, kind, enqueued, completed, failed, dead, waits, fine_waits, due)
select every_ms, at, queue, kind, enqueued, completed, failed, dead, waits, fine_waits, due
from json_populate_recordset(null::millrace.time_series, $1::text::json)`
