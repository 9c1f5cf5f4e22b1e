import { runSql } from '../../support/sql.ts'

/** What a storm over an outbox left behind. */
export interface OutboxEvidence {
  readonly committed: number
  readonly violations: readonly string[]
}

// The first delivery or death of each message, and the pairs that have a required order.
const FIRSTS = `
  with ended as (
    select d.key, d.id, min(d.n) as n from deliveries d where d.what in ('ends', 'dies') group by 1, 2
  ),
  sent as (
    select c.*, e.n as ended from committed c left join ended e on e.id = c.id
  ),
  pairs as (
    select one.key, one.id as first, other.id as second, one.ended as first_ended, other.ended as second_ended
    from sent one
    join sent other on other.key = one.key
      and ((one.xid <> other.xid and pg_visible_in_snapshot(one.xid, other.snapshot)) or (one.xid = other.xid and one.n < other.n))
  )`

const VIOLATIONS: readonly (readonly [what: string, query: string])[] = [
  ['committed and not delivered', `${FIRSTS} select key, id from sent where ended is null`],
  [
    'delivered and never committed',
    'select distinct key, id from deliveries where id not in (select id from committed)',
  ],
  [
    'delivered before one committed earlier',
    `${FIRSTS} select * from pairs where first_ended > second_ended`,
  ],
  [
    'started while another of its key was in progress',
    `select * from (
       select *, lag(id) over w as last_id, lag(what) over w as last_what from deliveries window w as (partition by key order by n)
     ) d
     where id <> last_id and (last_what not in ('ends', 'dies') or what <> 'begins')`,
  ],
  [
    'restarted after another of its key had started',
    `select key, id from (
       select *, lag(id) over (partition by key order by n) is distinct from id as is_change from deliveries
     ) d
     where is_change group by 1, 2 having count(*) > 1`,
  ],
  ['left in the line', 'select job_id, key from millrace.outbox_line where not is_over'],
  ['left with a turn', 'select key, job_id from millrace.outbox_heads'],
  ['left in the inbox', 'select job_id from millrace.outbox_inbox'],
]

export async function evidenceOf(url: string): Promise<OutboxEvidence> {
  const violations: string[] = []
  for (const [what, query] of VIOLATIONS) {
    const rows = await runSql(url, query)
    violations.push(...rows.map((row) => `${what}: ${JSON.stringify(row)}`))
  }
  const [counts] = await runSql(url, 'select count(*) from committed')
  return { committed: Number(counts?.['count']), violations }
}
