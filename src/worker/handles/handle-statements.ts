import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import type { LeaseParams } from '../transaction/transaction-statements.ts'

// Only before the lease has ended, even if no worker has taken the job. Running it twice does no
// harm: the end never moves back. A locked lease is skipped.
export const extendLease: Statement<
  LeaseParams & { readonly extend_ms: number },
  { lease_ends_at: number }
> = statement(
  'extend_lease',
  `
update millrace.leases
set lease_ends_at = greatest(lease_ends_at, $now::text::timestamptz + $extend_ms::float8 * interval '1 millisecond')
where job_id = (select k.job_id from millrace.leases k where k.job_id = $id::text for no key update skip locked)
  and run = $run::int
  and worker = $worker::text
  and (lease_ends_at > $now::text::timestamptz) is true
returning (extract(epoch from lease_ends_at) * 1000)::float8 as lease_ends_at`,
)

// For `strict`: locks the lease if it has not ended, for the settlement that follows in the
// transaction. Renewals and cancels pass this lock; workers that would take the job skip it.
export const lockLivingLease: Statement<LeaseParams, { locked: number }> = statement(
  'lock_living_lease',
  `
select 1 as locked
from millrace.leases
where job_id = $id::text
  and run = $run::int
  and worker = $worker::text
  and lease_ends_at > $now::text::timestamptz
for key share`,
)
