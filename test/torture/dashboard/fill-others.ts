import type { Client } from 'pg'
import { FILLED } from './fill-jobs.ts'
import { bind } from '../../../src/database/statement.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { sumTimeSteps } from '../../../src/jobs/stats/time-series-statements.ts'

const KINDS = 30
const PROCESSES = 10
const SCHEDULES = 100
const EVENTS = 12_000
const HALTED = 20
const LOCKS = 50

/** Fills what the other pages show: rates, workers, schedules, streams, locks and halted outboxes. */
export async function fillOthers(sql: Client): Promise<void> {
  for (const statement of [
    RATES,
    WORKERS,
    ALL_SCHEDULES,
    EVENTS_AND_CONSUMERS,
    OUTBOX,
    ALL_LOCKS,
  ]) {
    await sql.query(statement)
  }
  const params = { now: new Date().toISOString(), max_steps: 1_000 }
  const { text, values } = bind(sumTimeSteps, params, createNamespace('millrace'))
  await sql.query(text, [...values])
}

const NOW = `date_trunc('milliseconds', now())`
const TIMES = `'{1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16,17}'::int[]`
const FINE = `'408,609,910,1111,2212,2813,1514,1015,516,517'`
const NAMES = `kind % 10 as queue_number, kind`

// Two minutes in rollups, and the 90 days before them in sums, as workers keep them.
const RATES = `
insert into rollups (at, queue, kind, enqueued, completed, failed, dead, lost, run_ms, wait_ms, run_times, waits, fine_run_times, fine_waits)
select
  ${NOW} - step * interval '10 seconds', 'queue-' || queue_number, 'kind-' || kind,
  20, 19, 1, 0, 0, 4000, 500, ${TIMES}, ${TIMES}, ${FINE}, ${FINE}
from generate_series(12, 1, -1) step
cross join (select ${NAMES} from generate_series(1, ${KINDS}) kind) k
cross join generate_series(1, ${PROCESSES});
insert into rollup_minutes
select
  date_trunc('minute', ${NOW}) - minute * interval '1 minute', 'queue-' || queue_number, 'kind-' || kind,
  120, 114, 6, 1, 0, 24000, 3000, ${TIMES}, ${TIMES}, ${FINE}, ${FINE}
from generate_series(1440, 3, -1) minute
cross join (select ${NAMES} from generate_series(1, ${KINDS}) kind) k;
insert into rollup_hours
select
  date_trunc('hour', ${NOW}, 'UTC') - hour * interval '1 hour', 'queue-' || queue_number, 'kind-' || kind,
  7200, 6840, 360, 60, 0, 1440000, 180000, ${TIMES}, ${TIMES}, ${FINE}, ${FINE}
from generate_series(2160, 0, -1) hour
cross join (select ${NAMES} from generate_series(1, ${KINDS}) kind) k`

const WORKERS = `
insert into workers (worker, started_at, seen_at, concurrency, busy, queues, kinds)
select
  case when i = 1 then '${FILLED.worker}' else 'app-' || i || ':4121:filled' end,
  ${NOW} - interval '1 hour', ${NOW} + interval '1 hour', 60, 48,
  (select json_object_agg(case n when 10 then '${FILLED.queue}' else 'queue-' || n end, null) from generate_series(0, 10) n),
  (select json_object_agg(case n when 29 then '${FILLED.kind}' else 'kind-' || n end, null) from generate_series(0, 29) n)
from generate_series(1, 10) i`

// Each has a last job, which the page shows.
const ALL_SCHEDULES = `
insert into schedules (
  schedule, kind, queue, payload, every_ms, next_fire_at, last_fire_at, last_job_id, lease_ms, catch_up, priority, skips_overlap
)
select
  case when i = 1 then '${FILLED.schedule}' else 'schedule-' || i end, 'kind-1', 'queue-1', '{}', 60000,
  ${NOW} + interval '1 day', ${NOW}, job_id, 60000, 1, 5, false
from (select job_id, row_number() over () as i from (select job_id from finished order by job_id desc limit ${SCHEDULES}) f) f`

const EVENTS_AND_CONSUMERS = `
insert into streams (stream, created_at) values ('${FILLED.stream}', ${NOW});
insert into events (stream, event_offset, place, published_at, id, data)
select '${FILLED.stream}', i, i, ${NOW}, 'event-' || i, json_build_object('number', i)
from generate_series(1, ${EVENTS}) i;
alter sequence event_inbox_place_seq restart ${EVENTS + 1};
insert into event_inbox (stream, published_at, id, data)
select '${FILLED.stream}', ${NOW}, 'new-' || i, json_build_object('number', i)
from generate_series(1, ${EVENTS}) i;
insert into consumers (stream, consumer, saved_offset, token)
select '${FILLED.stream}', 'consumer-' || i, i, 1
from generate_series(1, 5) i`

// A dead message halts its key, and a hundred wait behind it.
const OUTBOX = `
with halted as materialized (
  select job_id, 'customer-' || row_number() over () as key
  from (select job_id from finished where state = 'dead' order by finished_at desc limit ${HALTED}) f
),
heads as (
  insert into outbox_heads (kind, key, job_id)
  select '${FILLED.outbox}', key, job_id
  from halted
)
insert into outbox_line (job_id, kind, key, due_at, halts)
select case when i = 0 then job_id else job_id || '-' || i end, '${FILLED.outbox}', key, ${NOW}, true
from halted
cross join generate_series(0, 100) i
order by i`

const ALL_LOCKS = `
insert into locks (name, holder, owner, token, acquired_at, expires_at, ttl_ms)
select 'lock-' || i, 'holder-' || i, '${FILLED.worker}', 1, ${NOW}, ${NOW} + interval '1 day', 30000
from generate_series(1, ${LOCKS}) i`
