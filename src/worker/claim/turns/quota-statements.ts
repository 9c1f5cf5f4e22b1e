import { NOW, statement } from '../../../database/statement.ts'
import type { Statement } from '../../../database/statement.ts'
import { bucketsOf, startable } from '../../../jobs/inspect/explain/capacity-statements.ts'
import { sqlCostOf } from '../limits/limit-statements.ts'

export interface QuotaUse {
  readonly tokens: number
  readonly tokens_per_ms: number
  readonly bucket_size: number
  /** The index in `$names` of a group that can start a job again. */
  readonly open_group: number | null
  /**
   * How much longer the cheap runs of the groups amount to half of the tokens that were added since they started.
   * Negative: they no longer do. Null: there are none.
   */
  readonly busy_ms: number | null
}

type QuotaUseParams = {
  readonly queue: string
  /** The queue, and then the stored names of the groups. */
  readonly names: string
  readonly cost: number
}

// Reads the bucket of the queue that a job of `$cost` would block longest. No row: no rate counts cost. It takes no lock.
// Runs are summed from the newest, so that a hung run does not hide the others.
export const quotaUse: Statement<QuotaUseParams, QuotaUse> = statement(
  'quota_use',
  `
with capacity as materialized (
  select * from millrace.limit_capacity($queue::text, $names::text::text[], $now::text::timestamptz, false, null)
),
runs as materialized (
  select date_part('epoch', ${NOW} - l.started_at) * 1000 as age_ms, ${sqlCostOf('j.id = l.job_id')} as cost
  from millrace.leases l
  where l.limited_queue <= $queue::text
    and (l.limited_queue, l.lease_ends_at) >= ($queue::text, (select first_lease_end from capacity where place = 0))
    and (l.queue in (select queue from capacity where place > 0)) is true
  order by l.limited_queue, l.lease_ends_at
)
select
  b.tokens, b.tokens_per_ms, b.bucket_size,
  (select min(g.place) from capacity g where g.place > 0 and ${startable('g')} > 0) as open_group,
  (
    select max(2 * r.spent / b.tokens_per_ms - r.age_ms)
    from (select age_ms, sum(cost) over (order by age_ms) as spent from runs where 2 * cost <= $cost::float8) r
  ) as busy_ms
from capacity c, ${bucketsOf('c')}
where c.place = 0 and b.counts = 'cost'
order by (b.tokens - $cost::float8) / b.tokens_per_ms
limit 1`,
)
