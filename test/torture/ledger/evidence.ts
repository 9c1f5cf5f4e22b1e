import type { Pool } from 'pg'
import { ACCOUNT_KIND } from './accounts.ts'
import type { Deposit, Sender } from './accounts.ts'
import { HOOK_KIND, ORDER_KINDS } from './order-workflow.ts'

/** What the database holds at the end, and what the workload has done. */
export interface Ledger {
  readonly placed: readonly number[]
  readonly orders: readonly OrderRow[]
  readonly accounts: readonly AccountRow[]
  readonly senders: readonly Sender[]
  /** In the order in which they were written. */
  readonly credits: readonly Deposit[]
  /** What the operator has done. */
  readonly operations: readonly string[]
  /** How often each kind of event has occurred. */
  readonly counts: Readonly<Record<string, number>>
}

export interface OrderRow {
  readonly number: number
  /** Null: it has not ended. */
  readonly state: string | null
  /** Both without those that were undone. */
  readonly payments: number
  readonly shipments: number
  readonly hasHooks: boolean
  /** `cancelled` or `dead` for each such end, and for each hook that was enqueued. Both are sorted. */
  readonly ends: readonly string[]
  readonly hooks: readonly string[]
  /** Its steps and their outcomes, to explain a violation. */
  readonly steps: string | null
}

export interface AccountRow {
  readonly id: string
  /** Null: it has not completed. */
  readonly balance: number | null
}

const PAYMENT = `operation in ('card', 'debit')`
const IS_ORDER = `kind in ('${ORDER_KINDS.join(`', '`)}')`

const ORDERS = `
with hooks as (
  select payload ->> 'id' as id, array_agg(state order by state) as states
  from millrace.jobs, lateral (select case payload ->> 'reason' when 'cancelled' then 'cancelled' else 'dead' end) s (state)
  where kind = '${HOOK_KIND}'
  group by 1
)
select
  number, f.state, e.payments, e.shipments, j.kind = 'order' as "hasHooks", coalesce(h.states, '{}') as hooks,
  array(select outcome from millrace.timeline where job_id = j.id and outcome in ('cancelled', 'dead') order by 1) as ends,
  (select string_agg(name || ' ' || outcome, ', ' order by entry) from millrace.job_steps where job_id = j.id) as steps
from (select id, kind, (payload ->> 'number')::int as number from millrace.jobs where ${IS_ORDER}) j
left join millrace.finished f on f.job_id = j.id
left join hooks h on h.id = j.id
cross join lateral (
  select count(*) filter (where ${PAYMENT})::int as payments, count(*) filter (where operation = 'ship')::int as shipments
  from entries where order_number = number and state = 'active'
) e
order by number`

const ACCOUNTS = `
select j.id, f.result as balance
from millrace.jobs j left join millrace.finished f on f.job_id = j.id
where j.kind = '${ACCOUNT_KIND}'`

const ORDER_IDS = `select id from millrace.jobs where ${IS_ORDER}`
const CHARGED = `select order_number from entries where ${PAYMENT}`

/** Each count is the number of rows of a query. */
const COUNTS = {
  shipped: `select from entries where operation = 'ship' and state = 'active'`,
  refunded: `${CHARGED} except ${CHARGED} and state = 'active'`,
  'never charged': `select (payload ->> 'number')::int from millrace.jobs where ${IS_ORDER} except ${CHARGED}`,
  'paid by fallback': `select from entries where operation = 'debit' and state = 'active'`,
  'cancelled shipments': `select from entries where operation = 'ship' and state = 'undone'`,
  'in-doubt steps': `select from millrace.job_steps where outcome = 'failed' and value ->> 'inDoubt' = 'true'`,
  'job timeouts': `select from millrace.timeline where job_id in (${ORDER_IDS}) and error ->> 'name' like '%Timeout%'`,
  hooks: `select from millrace.jobs where kind = '${HOOK_KIND}'`,
  'dead hooks': `select from millrace.timeline t join millrace.jobs j on j.id = t.job_id where j.kind = '${HOOK_KIND}' and outcome = 'dead'`,
  signals: 'select from credits',
  resends: 'select from resends',
  // The journal keeps only the newest entries of a job, but each restart changes the keys.
  'restarts after a signal': `select distinct split_part(key, '/', 1) from credits where key like '%.%/%'`,
}

export async function readLedger(
  pool: Pool,
  workload: Pick<Ledger, 'placed' | 'operations'>,
): Promise<Ledger> {
  const counts: Record<string, number> = {}
  for (const [name, query] of Object.entries(COUNTS))
    counts[name] = (await pool.query(query)).rows.length
  return {
    ...workload,
    counts,
    orders: (await pool.query<OrderRow>(ORDERS)).rows,
    accounts: (await pool.query<AccountRow>(ACCOUNTS)).rows,
    senders: (await pool.query<Sender>('select name, account, accepted from senders')).rows,
    credits: (await pool.query<Deposit>('select sender, number from credits order by id')).rows,
  }
}
