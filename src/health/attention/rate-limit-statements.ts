import { RATE_LIMITED_NOTE } from '../../core/contracts/stored-markers.ts'
import { sqlOption } from '../../core/job-options.ts'
import { sqlQueueOf } from '../../core/stored-queue.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { jobOf } from '../../jobs/dedup/key-rules.ts'
import { hasCompleted, MAX_IDLE_MS } from './hold-statements.ts'
import { activeJob } from './stall-statements.ts'

/** A job that `RateLimited` has kept from making progress for hours. */
export interface RateLimitedJobRow {
  readonly job_id: string
  readonly kind: string
  readonly queue: StoredQueue
  /** The first and the number of such runs since its last progress. */
  readonly since: number
  readonly runs: number
  /** Earlier runs were not read, so `since` is an estimate. */
  readonly has_more: boolean
  /** The end of the wait that its last run has requested. */
  readonly until: number
  /** The provider's error, if that run reported an outage. */
  readonly error: string | null
  /** It is an outbox message with a key. */
  readonly has_key: boolean
  /** No job of its kind has completed in this queue for two hours. */
  readonly is_idle: boolean
}

const MIN_REPEATED_RUNS = 3
// So many in a row are no coincidence, even if each wait was short.
const MANY_RUNS = 10
const MAX_SAMPLE = 2_500
const MAX_JOBS = 50
// The journal of a job keeps no more.
const MAX_ENTRIES = 1_000

const NOW = '$now::text::timestamptz'
const MAX_IDLE = `interval '${MAX_IDLE_MS} ms'`
const RECENT = "interval '4 minutes'"

/** Whether the run of the entry `e` threw `RateLimited`. This is the condition of the index `journal_rate_limited`. */
const IS_RATE_LIMITED = `((e.outcome = 'paused' and starts_with(e.note, '${RATE_LIMITED_NOTE} '))
      or (e.outcome = 'retried' and strpos(e.error::text, '"outageUntil":') > 0))`

const waits = (condition: string): string => `(
    select e.id, e.job_id, e.run, e.at, e.started_at, e.due_at
    from millrace.journal e
    where ${IS_RATE_LIMITED} and ${condition}
    order by e.due_at desc
    limit ${MAX_SAMPLE}
  )`

// - `sample` has the runs whose waits end last. Long and short waits are read separately, so that neither hides the other.
// - `chosen` takes turns among the kinds. The sampled run must be the last of its job, which no one has postponed since. If the
//   next run takes much longer, the service probably accepts its calls.
// - `e` counts such runs since the last step, pause or manual retry. If it cannot read them all, it assumes that the earlier runs
//   of the job had the same pace.
//
// A job that is sent to the back of a long queue may be rate-limited a few times in hours, by chance. So with few runs, only the
// waits that they requested count. A hold has its own findings, so one long wait counts only without a hold.
//
// A job with a carry may make progress, and gets a day. One that is overdue only waits for its turn, unless its kind is idle.
export const rateLimitedJobs: Statement<Record<string, never>, RateLimitedJobRow> = statement(
  'rate_limited_jobs',
  `
with sample as materialized (
  select distinct on (e.job_id) e.*
  from (${waits(`e.due_at > ${NOW} + interval '10 minutes'`)}
  union all ${waits(`e.due_at > ${NOW} - ${MAX_IDLE} and e.due_at <= ${NOW} + interval '10 minutes'`)}) e
  order by e.job_id, e.id desc
),
chosen as materialized (
  select w.id, w.job_id, w.due_at, a.kind, a.queue, a.started_at is not null as is_running, j.created_at, j.options
  from sample w
  cross join lateral ${activeJob('w.job_id')} a
  ${jobOf('a', 'j')}
  where (w.run >= ${MIN_REPEATED_RUNS} or w.due_at > ${NOW}) and j.created_at < ${NOW} - ${MAX_IDLE}
    and case
      when a.started_at is null then a.run = w.run and a.due_at <= w.due_at
      else a.run = w.run + 1 and ${NOW} - a.started_at < w.at - w.started_at + ${RECENT}
    end
  order by row_number() over (partition by a.kind order by w.at < ${NOW} - ${MAX_IDLE} and w.due_at > ${NOW} desc, w.run desc, w.job_id)
  limit ${MAX_JOBS}
),
stalled as materialized (
  select j.*, e.since, e.runs, e.has_more
  from chosen j
  cross join lateral (select max(s.finished_at) as at from millrace.steps s where s.job_id = j.job_id) s
  cross join lateral (
    select
      count(*) as runs, sum(least(e.due_at, ${NOW}) - e.at) as waited, bool_and(e.has_more) as has_more,
      min(e.at) - case
        when bool_and(e.has_more)
        then least((max(e.at) - min(e.at)) / count(*) * (min(e.run) - 1), min(e.at) - greatest(j.created_at, s.at))
        else interval '0'
      end as since
    from (
      select
        e.at, e.due_at, e.run, e.is_rate_limited, bool_or(e.is_progress) over (order by e.id desc) as is_over,
        count(*) over () = ${MAX_ENTRIES} and not bool_or(e.is_progress) over () as has_more
      from (
        select
          e.id, e.at, e.due_at, e.run, ${IS_RATE_LIMITED} as is_rate_limited,
          (e.at < s.at or e.outcome = 'redriven' or e.outcome = 'paused' and ${IS_RATE_LIMITED} is not true) is true as is_progress
        from millrace.journal e
        where e.job_id = j.job_id
        order by e.id desc
        limit ${MAX_ENTRIES}
      ) e
    ) e
    where e.is_rate_limited and not e.is_over
  ) e
  where case
    when e.runs = 0 or e.since >= ${NOW} - ${MAX_IDLE} then false
    when e.since > ${NOW} - interval '24 hours' and (select true from millrace.carries c where c.job_id = j.job_id) then false
    when e.runs >= ${MANY_RUNS} then true
    when e.waited <= ${MAX_IDLE} then false
    else e.runs >= ${MIN_REPEATED_RUNS} or j.due_at > ${NOW} and (
      select true from millrace.queue_limits l where l.queue in (j.queue, ${sqlQueueOf('j.queue')}) and l.held_until > ${NOW} limit 1
    ) is null
  end
)
select
  j.job_id, j.kind, j.queue, (extract(epoch from j.since) * 1000)::float8 as since, j.runs::int4 as runs, j.has_more,
  (extract(epoch from j.due_at) * 1000)::float8 as until,
  (select left(millrace.readable(e.error) ->> 'message', 500) from millrace.journal e where e.id = j.id limit 1) as error,
  ${sqlOption('key')} is not null as has_key, k.is_idle
from stalled j
cross join lateral (select not ${hasCompleted(sqlQueueOf('j.queue'), `${NOW} - ${MAX_IDLE}`, 'j.kind')} as is_idle offset 0) k
where j.due_at > ${NOW} - ${RECENT} or j.is_running or k.is_idle
order by j.since, j.job_id`,
)
