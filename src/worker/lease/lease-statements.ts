import { sqlQueueOf } from '../../core/stored-queue.ts'
import { NOW, OPAQUE_LIMIT, statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'

export interface HeldRow {
  readonly job_id: string
  readonly run: number
  readonly lease_ends_at: number
}

const RUNS = `
x as materialized (
  select * from json_to_recordset($runs::text::json) as x(id text, run int)
)`

const UNLOCKED_LEASES = `held as materialized (
  select l.job_id
  from millrace.leases l
  where l.job_id = any (array(select id from x))
    and ((l.job_id, l.run) in (select id, run from x)) is true
    and l.worker = $worker::text
  order by l.job_id
  for no key update skip locked
)`

// Finds leases by their runs, not by the worker alone. Otherwise it would also renew leases that the worker
// does not know of, because the response of the claim was lost. Locked rows are skipped, and renewed a second
// later.
export const renewLeases: Statement<{ runs: string; worker: string }, HeldRow> = statement(
  'renew_leases',
  `
with ${RUNS},
${UNLOCKED_LEASES}
update millrace.leases l
set lease_ends_at = greatest(l.lease_ends_at, ${NOW} + l.lease_ms * interval '1 millisecond')
where l.job_id = any (array(select job_id from held))
returning l.job_id, l.run, (extract(epoch from l.lease_ends_at) * 1000)::float8 as lease_ends_at`,
)

// A write, so that it succeeds only after an outage. A job that is put back needs a moment to be claimed.
export const renewExpiredLease: Statement<
  { id: string; run: number; worker: string },
  { may_run_again: boolean }
> = statement(
  'renew_expired_lease',
  `
update millrace.leases l
set lease_ends_at = greatest(l.lease_ends_at, ${NOW} + l.lease_ms * interval '1 millisecond')
where l.job_id = $id::text and l.run = $run::int and l.worker = $worker::text
returning
  l.cancel_requested_at is null and (l.expires_at <= ${NOW} + interval '5 seconds') is not true as may_run_again`,
)

// A renewal does not return leases that were locked, nor those that are lost. This statement tells which of
// them still exist.
export const heldLeases: Statement<
  { runs: string; worker: string },
  HeldRow & { readonly claim: number }
> = statement(
  'held_leases',
  `
with ${RUNS}
select l.job_id, l.run, (extract(epoch from l.lease_ends_at) * 1000)::float8 as lease_ends_at, coalesce(l.claim, 0) as claim
from millrace.leases l
where l.job_id = any (array(select id from x))
  and ((l.job_id, l.run) in (select id, run from x)) is true
  and l.worker = $worker::text`,
)

/**
 * A lease that has expired or is lost, with what the worker needs to decide what becomes of the
 * job.
 */
export interface ExpiredLeaseRow {
  readonly job_id: string
  readonly run: number
  readonly worker: string
  readonly claim: number
  readonly kind: string
  /** 0 if the run has recorded a step: the failures before that no longer count. */
  readonly failures: number
  /** A step of the run was at its last attempt. */
  readonly has_last_attempt: boolean
  readonly started_at: number
  readonly lease_ends_at: number
  readonly options: string | null
}

const DECISION_COLUMNS = `
  l.job_id, l.run, l.worker, coalesce(l.claim, 0) as claim, l.kind,
  case
    when l.failures > 0
      and (select true from millrace.steps s where s.job_id = l.job_id and s.run = l.run and s.outcome <> 'waiting' limit 1)
    then 0
    else l.failures
  end as failures,
  (select true from millrace.steps s where s.job_id = l.job_id and s.run = l.run and s.is_last_attempt and s.outcome = 'waiting' limit 1)
    is true as has_last_attempt,
  (extract(epoch from l.started_at) * 1000)::float8 as started_at,
  (extract(epoch from l.lease_ends_at) * 1000)::float8 as lease_ends_at,
  j.options::text as options`

// Leases that have expired, and those that will before the next call unless they are renewed. The
// scan starts where the last one ended.
export const lapsedLeases: Statement<
  { mark: string; until: string; most: number },
  ExpiredLeaseRow
> = statement(
  'lapsed_leases',
  `
select ${DECISION_COLUMNS}
from (
  select *
  from millrace.leases
  where lease_ends_at >= $mark::text::timestamptz
    and lease_ends_at < $until::text::timestamptz
  order by lease_ends_at
  limit ${OPAQUE_LIMIT}
) l
left join lateral (select options from millrace.jobs j where j.id = l.job_id limit 1) j on true
order by l.lease_ends_at`,
)

/** A job whose lease belongs to a worker, or was recovered from it recently. */
export interface LostRow {
  readonly worker: string
  readonly job_id: string
  /** False if it was recovered already. */
  readonly is_held: boolean
  /** When its lease was last claimed or renewed, or when it was recovered. */
  readonly at: number
  /** How often its lease ran out before, since its failures were last set to 0. */
  readonly lapses: number
  /** How many of those did not count as failures. */
  readonly spared: number
}

/** Joins the counts of a `LostRow` to the jobs `l`, from the journal entries that match. */
const lapsesOf = (entries: string): string => `cross join lateral (
  select
    count(*)::int4 as lapses,
    (count(*) filter (where e.is_spared))::int4 as spared
  from (
    select
      outcome, id, run, error is null as is_spared,
      max(id) filter (where outcome = 'redriven' or decision = 'replace') over () as reset_id
    from millrace.journal
    where ${entries}
  ) e
  where e.outcome = 'stale-recovered' and e.id > coalesce(e.reset_id, 0)
    and e.run > coalesce((select s.generation from millrace.steps s where s.job_id = l.job_id and s.name = ''), 0)
) p`

// All jobs that were lost with a worker. Its leases end at different times, and other workers may
// have recovered some of them. The journal has no index by worker, so those are searched among its
// newest entries. Which entry of a job came first is determined by the ids of the entries, because
// run numbers may start again. The limit is a subquery for the same reason as `OPAQUE_LIMIT`.
export const lostTogether: Statement<{ workers: string }, LostRow> = statement(
  'lost_together',
  `
with held as materialized (
  select
    worker, job_id, run, 9223372036854775807 as entry, true as is_held,
    lease_ends_at - lease_ms * interval '1 millisecond' as at
  from millrace.leases
  where worker = any ($workers::text::text[])
),
recovered as materialized (
  select e.worker, e.job_id, e.run, e.id as entry, false as is_held, e.at
  from (
    select id, worker, job_id, run, outcome, at
    from millrace.journal
    order by id desc
    limit (select 10000)
  ) e
  where e.outcome = 'stale-recovered' and e.worker = any ($workers::text::text[])
)
select
  l.worker, l.job_id, l.is_held,
  (extract(epoch from l.at) * 1000)::float8 as at,
  p.lapses, p.spared
from (select * from held union all select * from recovered) l
${lapsesOf('l.run > 1 and job_id = l.job_id and id < l.entry')}`,
)

export const countCrashes: Statement<{ ids: string }, { job_id: string; crashes: number }> =
  statement(
    'count_crashes',
    `
select l.job_id, p.lapses as crashes
from unnest($ids::text::text[]) as l(job_id)
${lapsesOf('job_id = l.job_id')}`,
  )

const heldUntil = (name: string): string =>
  `(select q.held_until from millrace.queue_limits q where q.queue = ${name})`

/** For jobs that are claimed, and wait for their batch. */
export const checkWaitingJobs: Statement<
  { ids: string },
  { job_id: string; is_held: boolean; expires_at: number | null }
> = statement(
  'check_waiting_jobs',
  `
select
  l.job_id,
  (greatest(${heldUntil('l.queue')}, ${heldUntil(sqlQueueOf('l.queue'))}) > ${NOW}) is true as is_held,
  (extract(epoch from l.expires_at) * 1000)::float8 as expires_at
from millrace.leases l
where l.job_id = any ($ids::text::text[])`,
)

// Leases made by claims whose responses were lost, found by the times of those claims.
export const strayLeases: Statement<{ worker: string; instants: string }, ExpiredLeaseRow> =
  statement(
    'stray_leases',
    `
select ${DECISION_COLUMNS}
from millrace.leases l
left join lateral (select options from millrace.jobs j where j.id = l.job_id limit 1) j on true
where l.worker = $worker::text
  and l.started_at = any ($instants::text::timestamptz[])`,
  )

// Like every write of a run it checks job, run and worker. The lock keeps other workers from taking the job
// meanwhile.
export const saveCarry: Statement<
  { id: string; run: number; worker: string; carry: string },
  { job_id: string }
> = statement(
  'save_carry',
  `
with held as materialized (
  select job_id
  from millrace.leases
  where job_id = $id::text and run = $run::int and worker = $worker::text
  for key share
)
insert into millrace.carries (job_id, carry)
select job_id, $carry::text::json
from held
on conflict (job_id) do update set carry = excluded.carry
returning job_id`,
)

// Progress is only shown, so a locked row is skipped. The next report writes it.
export const saveProgress: Statement<{ runs: string; worker: string }, { job_id: string }> =
  statement(
    'save_progress',
    `
with x as materialized (
  select * from json_to_recordset($runs::text::json) as x(id text, run int, done float8, total float8, message text)
),
${UNLOCKED_LEASES}
update millrace.leases l
set (progress_done, progress_total, progress_message) = (
  select x.done, x.total, x.message from x where x.id = l.job_id and x.run = l.run
)
where l.job_id = any (array(select job_id from held))
returning l.job_id`,
  )

// The worker sends the steps of a skipped row again.
export const saveRunningSteps: typeof saveProgress = statement(
  'save_running_steps',
  `
with x as materialized (
  select * from json_to_recordset($runs::text::json) as x(id text, run int, steps json)
),
${UNLOCKED_LEASES}
update millrace.leases l
set running_steps = (select x.steps from x where x.id = l.job_id and x.run = l.run limit 1)
where l.job_id = any (array(select job_id from held))
returning l.job_id`,
)
