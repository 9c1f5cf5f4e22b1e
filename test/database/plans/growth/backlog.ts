import { escapeLiteral } from 'pg'
import { NOON } from '../../../support/mill.ts'

/**
 * The rows that a busy installation has beside those of the workload, in groups of equal size. Each group is larger
 * than any batch, so a statement with a limit reads the same at both sizes.
 *
 * One group is missing on purpose: due jobs in a worker's queue that are of a kind which it cannot take. `ready_claim`
 * has no kind, so a claim reads past them, and only its scan position keeps the next claim from doing so again.
 */
export function backlogSql(size: number): string {
  const rows = `from generate_series(1, ${size}) i`
  return [
    ...PENDING.map((group) => `${pendingSql(group)} ${rows}`),
    ...OTHERS.map((insert) => `${insert} ${rows}`),
    `insert into jobs (id, kind, queue, payload, priority, created_at, dedup_key, input_at)
     select job_id, kind, queue, json '1', priority, ${PAST}, dedup_key, ${INPUT_AT} from ready
     union all select job_id, kind, queue, json '1', priority, ${PAST}, dedup_key, ${INPUT_AT} from leases
     union all select job_id, kind, queue, json '1', 5, ${PAST}, null, null from finished`,
  ].join(';\n')
}

/** Keeps generated ids above those of the workload's rows. */
export const IDENTITIES_SQL: string = [
  'alter table journal alter id restart 10000',
  'alter table signals alter id restart 10000',
  'alter table rollups alter id restart 10000',
  'alter table totals alter id restart 10000',
  'alter table decisions alter id restart 10000',
  'alter table outbox_inbox alter arrival restart 10000',
  'alter table outbox_line alter position restart 10000',
].join('; ')

/** Tables that keep no history, and so are often empty. */
export const TRANSIENT_TABLES: readonly string[] = [
  'ready',
  'leases',
  'suspensions',
  'follow_ups',
  'throttles',
  'limit_usage',
  'outbox_inbox',
  'outbox_line',
  'outbox_heads',
  'event_inbox',
  'locks',
  'lock_waiters',
  'rollups',
  'deferred_cancels',
  'deferred_hints',
]

/**
 * What `analyze` records for these tables when they have pages but no live rows. It keeps the earlier statistics of their
 * columns. The planner then expects no rows, however large a table becomes.
 */
export const NO_ROWS_SQL: string = `
  update pg_class set reltuples = 0, relpages = 1
  where oid = any ('{${TRANSIENT_TABLES.join(',')}}'::regclass[])`

const AT = `timestamptz ${escapeLiteral(new Date(NOON).toISOString())}`
// The order in time differs from the order in the table, as it does after a vacuum.
const SPREAD = `(i * 7919 % 10007) * interval '1 second'`
const FUTURE = `${AT} + interval '30 days' + ${SPREAD}`
const PAST = `${AT} - interval '100 days'`
const OVERDUE = `${PAST} - ${SPREAD}`
const INPUT_AT = `case when dedup_key is not null then ${PAST} end`
const KEY = `'other key ' || i`

// One workflow has all the children, so the planner expects many for each parent.
export const PARENT = `'01F' || lpad('1', 23, '0')`

function id(group: string): string {
  return `'01${group}' || lpad(i::text, 23, '0')`
}

function oneOf(...values: readonly string[]): string {
  return `(array['${values.join("', '")}'])[1 + i % ${values.length}]`
}

/** Pending jobs. All fields but `group` are SQL. */
interface Pending {
  /** A letter of their ids. */
  readonly group: string
  readonly kind: string
  readonly queue: string
  readonly due: string
  readonly key?: string
  readonly expires?: string
  readonly reason?: string
}

const SERVED = oneOf('default', 'mail', 'tenant-1')
const NEVER = `'infinity'`

const PENDING: readonly Pending[] = [
  // Delayed, of a kind that the workers handle, and of one that they do not.
  { group: 'A', kind: oneOf('plain', 'other'), queue: SERVED, due: FUTURE },
  { group: 'B', kind: `'keyed'`, queue: `'default'`, due: FUTURE, key: KEY },
  // Due, in a queue that only one scenario serves.
  { group: 'C', kind: `'bulk'`, queue: `'bulk'`, due: OVERDUE },
  // Due in a group of a limited queue.
  { group: 'P', kind: `'limited'`, queue: String.raw`E'limited\x1Flarge'`, due: OVERDUE },
  // These wait for a slot.
  { group: 'V', kind: `'order'`, queue: String.raw`E'orders\x1Flarge'`, due: OVERDUE },
  { group: 'D', kind: `'other'`, queue: `'other'`, due: OVERDUE, expires: OVERDUE },
  { group: 'E', kind: `'message'`, queue: `'other'`, due: NEVER, reason: `'line'` },
  { group: 'F', kind: `'flow'`, queue: `'other'`, due: NEVER, key: KEY, reason: `'suspend'` },
  // These wait for the leases of group H.
  { group: 'G', kind: `'rerun'`, queue: `'other'`, due: NEVER, key: KEY, reason: `'rerun'` },
]

function pendingSql({ group, kind, queue, due, key, expires, reason }: Pending): string {
  return `
    insert into ready (job_id, kind, queue, due_at, dedup_key, expires_at, reason, lease_ms, run, failures, priority)
    select ${id(group)}, ${kind}, ${queue}, ${due}, ${key ?? null}, ${expires ?? null}, ${reason ?? null}, 60000, 0, 0, 5`
}

const COUNTS = `1, 1, 0, 0, 0, 1, 1, '{1}', '{1}'`
const COUNTED = 'enqueued, completed, failed, dead, lost, run_ms, wait_ms, run_times, waits'

const OTHERS: readonly string[] = [
  // Running on other workers. Group J has lapsed.
  ...[
    ['H', FUTURE, KEY],
    ['J', OVERDUE, null],
  ].map(
    ([group, end, key]) => `
    insert into leases (job_id, worker, queue, kind, started_at, lease_ends_at, due_at, lease_ms, run, failures, priority, dedup_key)
    select ${id(String(group))}, 'worker ' || i % 20, 'default', 'rerun', ${PAST}, ${end}, ${PAST}, 60000, 1, 0, 5, ${key}`,
  ),
  // Finished. Group M is due for deletion.
  ...[
    ['K', FUTURE],
    ['M', OVERDUE],
  ].map(
    ([group, pruneAt]) => `
    insert into finished (job_id, state, reason, kind, queue, finished_at, prune_at, run, failures, worker)
    select ${id(String(group))}, case when i % 10 = 0 then 'dead' else 'completed' end, case when i % 10 = 0 then 'failed' end,
      'plain', 'default', ${OVERDUE}, ${pruneAt}, 2, 1, 'worker 1'`,
  ),
  `insert into journal (job_id, at, run, failures, outcome, worker)
   select ${id('M')}, ${OVERDUE}, 1, 1, 'retried', 'worker 1'`,
  `insert into journal (job_id, at, run, failures, outcome, asked_id)
   select ${id('B')}, ${OVERDUE}, 0, 0, 'merged', ${id('N')}`,
  String.raw`insert into limit_usage (queue, version, tokens, counted_at, prune_at) select E'limited\x1Forder ' || i, 1, 0, ${PAST}, ${OVERDUE}`,
  `insert into logs (job_id, run, line, at, message) select ${id('H')}, 1, 1, ${PAST}, 'a line'`,
  `insert into outputs select ${id('H')}, 1, 0, false, false, ${id('H')}, 1, '', '[]', '[]'`,
  `insert into follow_ups (job_id, run, first_call, calls) select ${id('M')}, 0, 0, '[]'`,
  `insert into carries (job_id, carry) select ${id('M')}, '1'`,
  `insert into throttles (kind, dedup_key, until, job_id) select 'throttled', ${KEY}, ${OVERDUE}, ${id('K')}`,
  `insert into steps (job_id, name, type, outcome, started_at, start_order, run, is_starting)
   select ${id('F')}, 'call', 'call', 'waiting', ${PAST}, 1, 1, false`,
  `insert into signals (job_id, name, sent_at, is_of_child, is_new) select ${id('K')}, 'approved', ${PAST}, false, false`,
  `insert into signals (job_id, name, sent_at, is_of_child, is_new) select ${id('H')}, 'approved', ${PAST}, false, true`,
  `insert into former_children (child_id, parent_id, is_caught) select ${id('M')}, ${PARENT}, false`,
  `insert into children (child_id, parent_id, name, position, run, outcome)
   select ${id('K')}, ${PARENT}, 'a call that has ended', i, 1, 'completed'`,
  `insert into children (child_id, parent_id, name, position, run) select ${id('A')}, ${PARENT}, 'call', i, 1`,
  `insert into outbox_line (job_id, kind, key, due_at, halts) select ${id('E')}, 'message', ${KEY}, ${PAST}, false`,
  `insert into outbox_heads (kind, key, job_id) select 'message', ${KEY}, ${id('H')}`,
  `insert into schedules (schedule, kind, queue, payload, every_ms, next_fire_at, lease_ms, catch_up, priority, skips_overlap)
   select 'other ' || i, 'plain', 'default', '1', 60000, ${FUTURE}, 60000, 0, 5, false`,
  `insert into locks (name, owner, token, acquired_at, expires_at, ttl_ms) select ${KEY}, 'host', 1, ${PAST}, ${OVERDUE}, 1000`,
  `insert into lock_waiters (name, holder, seen_at) select ${KEY}, 'holder', ${OVERDUE}`,
  `insert into decisions (at, what, name) select ${OVERDUE}, 'resume-queue', 'other'`,
  `insert into rollups (at, queue, kind, ${COUNTED}) select ${PAST} + i % 7 * interval '1 second', 'other', 'other', ${COUNTS}`,
  ...['rollup_minutes', 'rollup_hours'].map(
    (table) =>
      `insert into ${table} (at, queue, kind, ${COUNTED}) select ${OVERDUE}, 'other', ${KEY}, ${COUNTS}`,
  ),
]
