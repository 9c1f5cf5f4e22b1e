import { RESTORE_PLANS } from '../../database/database.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { COMPLETE_RUNS } from '../settle/complete-statements.ts'
import type { CompleteParams } from '../settle/complete-statements.ts'

export type LeaseParams = { readonly id: string; readonly run: number; readonly worker: string }
export type LeaseState = 'locked' | 'cancelled' | 'missing'
export type LockRow = { readonly outcome: string; readonly role: string }

// Locks the lease until the transaction ends. Renewals and cancels can still update it. A statement that
// would delete it, to give the job to another worker, waits or skips it.
const LOCKED_LEASE = `
from millrace.leases
where job_id = $id::text and run = $run::int and worker = $worker::text
for key share`

const STATE = `case when cancel_requested_at is null then 'locked' else 'cancelled' end`

/** Locks the lease, and returns its `LeaseState`. */
const LOCK_LEASE = `coalesce((select ${STATE}${LOCKED_LEASE}), 'missing')`

export const lockLease: Statement<LeaseParams, { state: LeaseState; cancel_by: string | null }> =
  statement(
    'lock_lease',
    `
select ${STATE} as state, cancel_by${LOCKED_LEASE}`,
  )

// Checks the isolation level in the same round trip. At another level it does not try the lock, which could fail there,
// and the outcome is that level.
export const checkAndLock: Statement<LeaseParams, LockRow> = statement(
  'check_and_lock',
  `
select case
  when pg_catalog.current_setting('transaction_isolation') <> 'read committed'
    then pg_catalog.current_setting('transaction_isolation')
  else ${LOCK_LEASE}
end as outcome, current_user::text as role`,
)

export interface BoundRow {
  readonly bound: string
  readonly pid: number
  readonly began: string
  readonly role: string
}

// Without this limit a handler that hangs, or a host that died, would keep its lease locked forever. The
// session and the start of the transaction, in microseconds, identify it later.
const BOUND = `
select
  pg_catalog.set_config('idle_in_transaction_session_timeout', $idle_ms::text, true) as bound,
  pg_catalog.pg_backend_pid() as pid,
  (extract(epoch from pg_catalog.transaction_timestamp()) * 1000000)::bigint::text as began,
  pg_catalog.current_setting('role') as role`

export const boundTransaction: Statement<{ idle_ms: string }, BoundRow> = statement(
  'bound_transaction',
  BOUND,
)

// Both in one round trip.
export const boundAndLock: Statement<
  LeaseParams & { idle_ms: string },
  BoundRow & { state: LeaseState; restored: string }
> = statement(
  'bound_and_lock',
  `${BOUND},
  ${LOCK_LEASE} as state,
  ${RESTORE_PLANS} as restored`,
)

// For the embedded database, whose only session has the settings of Millrace.
export const defaultPlans: Statement<
  Record<string, never>,
  { restored: string; role: string }
> = statement(
  'default_plans',
  `select ${RESTORE_PLANS} as restored, pg_catalog.current_setting('role') as role`,
)

/** The SQLSTATE of `complete_run` if the lease is gone. */
export const NO_LEASE = '22012'

// The commit may be sent together with this statement. So it fails, by a division by zero, if it completes no run.
// Deferred triggers of the application run at that commit, so it restores the planner's defaults too.
export const completeRun: Statement<
  CompleteParams & { is_pinned: boolean },
  { applied: number; restored: string | null }
> = statement(
  'complete_run',
  `${COMPLETE_RUNS}
select (1 / count(*))::int4 as applied, case when $is_pinned::boolean then ${RESTORE_PLANS} end as restored
from completed`,
)

// `kept` stores the error in the record that this run has completed, unless that has one. The journal entry only lets
// `errors_after_transaction` find the job.
export const keepError: Statement<LeaseParams & { error: string }, never> = statement(
  'keep_error_after_transaction',
  `
with kept as (
  update millrace.finished
  set error = $error::text::json
  where job_id = $id::text and run = $run::int and worker = $worker::text and state = 'completed' and error is null
  returning job_id, run, failures
)
insert into millrace.journal (job_id, at, outcome, run, failures)
select job_id, $now::text::timestamptz, 'error-after-transaction', run, failures
from kept`,
)

// Ends the session of a transaction whose run has ended in another way. The session is ours and no
// longer used. Behind a pooler another client may have it after the transaction; the start time keeps
// it from being ended then.
export const endTransaction: Statement<{ pid: number; began: string }, { ended: boolean }> =
  statement(
    'end_transaction',
    `
select pg_terminate_backend(pid) as ended
from pg_catalog.pg_stat_activity
where pid = $pid::int and (extract(epoch from xact_start) * 1000000)::bigint = $began::text::bigint`,
  )

// Whether the session may still have this transaction open. `state` is null if this role may not see it, and
// `disabled` if the server does not track it.
export const openTransaction: Statement<{ pid: number; began: string }, { pid: number }> =
  statement(
    'open_transaction',
    `
select pid
from pg_catalog.pg_stat_activity
where pid = $pid::int
  and state is distinct from 'idle'
  and coalesce((extract(epoch from xact_start) * 1000000)::bigint = $began::text::bigint, true)`,
  )

// Sent first in a transaction that the application's library opened. At a stricter level the settlement
// would fail if the lease was renewed meanwhile.
export const readCommitted: Statement<Record<string, never>, never> = statement(
  'read_committed',
  'set transaction isolation level read committed',
)

// Unlike a `select`, it takes no snapshot, so the level can still be changed.
export const showIsolation: Statement<
  Record<string, never>,
  { transaction_isolation: string }
> = statement('show_isolation', 'show transaction_isolation')

// The tables and functions that a role cannot fully use.
export const missingPrivileges: Statement<
  { role: string | null; schema: string; grants: string },
  { name: string }
> = statement(
  'missing_privileges',
  `
select g.name
from json_to_recordset($grants::text::json) g (what text, name text, privilege text)
cross join coalesce($role::text::name, current_user) grantee
join pg_catalog.pg_namespace n on n.nspname = $schema::text
left join pg_catalog.pg_class c
  on g.what = 'table' and c.relnamespace = n.oid and c.relname = g.name and c.relkind <> 'v'
left join pg_catalog.pg_proc p
  on g.what = 'function' and p.pronamespace = n.oid and p.proname = g.name and p.prorettype <> 'trigger'::regtype
where not has_schema_privilege(grantee, n.oid, 'usage')
  or not has_table_privilege(grantee, c.oid, g.privilege)
  or not has_function_privilege(grantee, p.oid, g.privilege)`,
)
