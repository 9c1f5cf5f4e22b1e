import { KEYED_READY_COLUMNS } from '../../jobs/enqueue/enqueue-statements.ts'
import { NOW } from '../../database/statement.ts'

// The SQL that settlement and recovery share.

export const UPDATES = `
x as materialized (
  select *
  from json_to_recordset($fates::text::json) as x(
    id text, run int, worker text, outcome text, reason text, failures int, delay_ms float8, keep_ms float8,
    cancelled_keep_ms float8, carry text, note text, attachment text, result text, error text, unstarted_claim int,
    check_ms float8, is_unread boolean
  )
)`

// An unstarted job is claimed again with the same run number, perhaps by the same worker. Its return
// therefore names the claim, or a late duplicate would delete the new lease.
export const IS_SAME_RUN = `(
      (job_id, run) in (select id, run from x where unstarted_claim is null)
      or (job_id, run, coalesce(claim, 0)) in (select id, run, unstarted_claim from x where unstarted_claim is not null)
    ) is true`

export const GONE_COLUMNS = `
  job_id, run, worker, queue, kind, priority, started_at, due_at, expires_at, lease_ms, failures, dedup_key,
  cancel_requested_at, cancel_by, cancel_why, coalesce(claim, 0) as claim, slot`

/**
 * Moves jobs whose leases were deleted: back to `ready` with an entry in the journal, or to
 * `finished`. All parts read the rows that the DELETE returned, so an update whose lease was
 * gone writes nothing. A job that was cancelled meanwhile becomes `cancelled`, unless its
 * handler returned. A job that was not started gets its previous run number and no entry.
 *
 * A job keeps its slot unless its handler was never called, or waits for another job of its key, which may need that slot.
 *
 * A job with a dedup key that goes back to `ready` gets its own id as `sibling`. So the unique
 * index on keys never makes it fail, or wait, because of another job with the same key.
 */
export const moveJobs = (
  recoveredBy: string,
  { unlessEnded, ifEnded, ifWaiting }: ConflictClauses,
): string => `
settled as materialized (
  select
    d.job_id, d.run, d.worker, d.queue, d.kind, d.priority, d.started_at, d.expires_at, d.lease_ms, d.dedup_key,
    case when c.is_cancelled then 'cancelled' else x.outcome end as outcome,
    case when not c.is_cancelled then x.reason end as reason,
    case when not c.is_cancelled then x.error end as error,
    case when c.is_cancelled then d.cancel_by end as decided_by,
    case when c.is_cancelled then d.cancel_why end as why,
    x.unstarted_claim is null as has_run,
    case when x.unstarted_claim is null then d.run else d.run - 1 end as last_run,
    case
      when (x.unstarted_claim is null or d.run > 1) and x.is_unread is null and x.reason is distinct from 'rerun' then d.slot
      when d.slot = 'shared' then 'offered'
    end as slot,
    x.carry, x.note, x.attachment, x.result,
    case when c.is_cancelled then d.failures else coalesce(x.failures, d.failures) end as failures,
    coalesce(${NOW} + x.delay_ms * interval '1 millisecond', case when x.reason in ('suspend', 'rerun', 'retry') then 'infinity' else d.due_at end) as due_at,
    ${NOW}
      + case when c.is_cancelled then x.cancelled_keep_ms else x.keep_ms end * interval '1 millisecond' as prune_at,
    ${NOW} + x.check_ms * interval '1 millisecond' as check_at,
    not c.is_cancelled
      and x.outcome in ('paused', 'retried', 'released', 'stale-recovered')${unlessEnded} as is_requeued
  from deleted d
  join x on x.id = d.job_id and x.run = d.run and (x.unstarted_claim = d.claim) is not false
  cross join lateral (select d.cancel_requested_at is not null and x.outcome <> 'completed' as is_cancelled) c
),
again as (
  insert into millrace.ready as existing (${KEYED_READY_COLUMNS}, slot)
  select
    job_id, queue, kind, priority, due_at, expires_at, lease_ms, last_run, failures, reason, dedup_key,
    case when dedup_key is null then '' else job_id end, slot
  from settled
  where is_requeued
  on conflict (job_id) ${ifWaiting}
  returning queue, due_at
),
ended as (
  insert into millrace.finished (
    job_id, state, reason, kind, queue, run, failures, worker, recovered_by, started_at, finished_at, prune_at,
    decided_by, why, note, attachment, result, error
  )
  select
    job_id, outcome, reason, kind, queue, last_run, failures, case when has_run then worker end, ${recoveredBy},
    case when has_run then started_at end, ${NOW}, prune_at,
    decided_by, why, note, attachment::json, result::json, error::json
  from settled
  where outcome in ('completed', 'dead', 'cancelled')${ifEnded}
),
logged as (
  insert into millrace.journal (
    job_id, at, outcome, run, failures, worker, recovered_by, started_at, due_at, note, attachment, error
  )
  select
    job_id, ${NOW}, outcome, run, failures, worker, ${recoveredBy}, started_at, due_at,
    note, attachment::json, error::json
  from settled
  where is_requeued and has_run
),
carried as (
  insert into millrace.carries (job_id, carry)
  select job_id, carry::json
  from settled
  where carry is not null and is_requeued and outcome in ('paused', 'retried')
  on conflict (job_id) do update set carry = excluded.carry
)`

/**
 * What to do about a job that already is in `ready` or `finished`. That should never happen to a
 * job with a lease, but it can after a failover.
 */
interface ConflictClauses {
  readonly unlessEnded: string
  readonly ifEnded: string
  readonly ifWaiting: string
}

// If a finished job is settled again, the statement fails, and recovery removes the lease.
// Preventing that would cost more: `on conflict` writes another 48 bytes of WAL for each row, and a
// subquery on `finished` may get a cached plan with the wrong index.
export const SETTLEMENT_CONFLICTS: ConflictClauses = {
  unlessEnded: '',
  ifEnded: '',
  ifWaiting: 'do nothing',
}

// A finished job stays finished. A row in `ready` is updated without a change, because a claim with
// an older snapshot would still see the lease: now it skips the row.
export const RECOVERY_CONFLICTS: ConflictClauses = {
  unlessEnded: `
      and (select true from millrace.finished f where f.job_id = d.job_id limit 1) is not true`,
  ifEnded: `
  on conflict (job_id) do nothing`,
  ifWaiting: 'do update set due_at = existing.due_at',
}
