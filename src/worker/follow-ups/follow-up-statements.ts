import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'

/** A carry, and the calls of `run.enqueue` since the run last saved one. */
export type SaveParams = {
  readonly id: string
  readonly run: number
  readonly carry: string
  readonly first_call: number
  readonly calls: string
}

// Appends only the new calls, so a checkpoint costs the same however many came before it. A save whose response was
// lost is overwritten by the next one.
const keep = (job: string): string => `
with job as materialized (
  ${job}
),
overwritten as (
  delete from millrace.follow_ups
  where job_id = (select job_id from job) and run = $run::int and first_call > $first_call::int
),
saved as (
  insert into millrace.follow_ups (job_id, run, first_call, calls)
  select job_id, $run::int, $first_call::int, $calls::text::json
  from job
  on conflict (job_id, run, first_call) do update set calls = excluded.calls
)
insert into millrace.carries as c (job_id, carry, follow_ups_from)
select job_id, $carry::text::json, $run::int
from job
on conflict (job_id) do update
set carry = excluded.carry, follow_ups_from = coalesce(c.follow_ups_from, excluded.follow_ups_from)
returning job_id`

/** For a checkpoint. It returns no row if the lease is lost. */
export const saveFollowUps: Statement<SaveParams & { worker: string }, { job_id: string }> =
  statement(
    'save_follow_ups',
    keep(`select job_id
  from millrace.leases
  where job_id = $id::text and run = $run::int and worker = $worker::text
  for key share`),
  )

// The next statements run in the transaction that has settled the run. That is their guard.

export const keepFollowUps: Statement<SaveParams, { job_id: string }> = statement(
  'keep_follow_ups',
  keep('select $id::text as job_id'),
)

/** The `run` of the row that identifies the follow-ups that a workflow has written. */
export const WRITTEN_RUN = 0

// A job whose input was replaced starts over without its carry. The calls that were saved with that carry are dropped.
export const takeFollowUps: Statement<{ id: string }, { run: number; calls: string }> = statement(
  'take_follow_ups',
  `
with taken as (
  delete from millrace.follow_ups where job_id = $id::text
  returning run, first_call, calls
),
cleared as (
  update millrace.carries set follow_ups_from = null where job_id = $id::text and follow_ups_from is not null
)
select run, calls::text as calls
from taken
where run = ${WRITTEN_RUN} or run >= (select follow_ups_from from millrace.carries where job_id = $id::text)
order by run, first_call`,
)

export const markFollowUps: Statement<{ id: string; calls: string }, { job_id: string }> =
  statement(
    'mark_follow_ups',
    `
insert into millrace.follow_ups (job_id, run, first_call, calls)
values ($id::text, ${WRITTEN_RUN}, 0, $calls::text::json)
on conflict (job_id, run, first_call) do update set calls = excluded.calls
returning job_id`,
  )

/** Only reads, so it needs no transaction. */
export const readFollowUps: Statement<
  { id: string; last_run: number },
  { run: number; calls: string }
> = statement(
  'read_follow_ups',
  `
select run, calls::text as calls
from millrace.follow_ups
where job_id = $id::text and run <= $last_run::int
order by run, first_call`,
)
