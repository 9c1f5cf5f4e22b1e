// Which workers are alive, serve a queue and have room. `worker/inspect/claimers.ts` is the counterpart in TypeScript.

/** A worker that has not reported for this long counts as dead. It reports twice as often. */
export const WORKER_ALIVE_TTL_MS = 120_000

/** A subquery for the workers that report, died or stopped. One that has stopped was last seen at its stop. */
export const KNOWN_WORKERS = `(
    select w.worker, w.started_at, w.seen_at, w.concurrency, w.busy, w.queues, w.kinds, w.stall, false as is_stopped
    from millrace.workers w
    union all
    select s.worker, s.started_at, s.stopped_at, s.concurrency, 0, s.queues, s.kinds, s.stall, true
    from millrace.stopped_workers s
    where s.stopped_at > $now::text::timestamptz - interval '24 hours'
      and s.worker not in (select worker from millrace.workers)
  )`

export const LIVE_WORKERS = `(select * from millrace.workers where seen_at > $alive_after::text::timestamptz)`

/** For a row of `KNOWN_WORKERS`. */
export const isAlive = (worker: string): string =>
  `(${worker}.seen_at > $alive_after::text::timestamptz and not ${worker}.is_stopped)`

// Workers report their queues as patterns: * stands for any string, [*] for a star.
export const isPattern = (name: string): string => `strpos(replace(${name}, '[*]', ''), '*') > 0`
const asLike = (name: string): string =>
  `replace(replace(regexp_replace(${name}, '([\\\\%_])', '\\\\\\1', 'g'), '*', '%'), '[%]', '*')`

/** A subquery for the worker's `cap` in a queue. It has no row if the worker does not serve that queue. */
export const servedQueue = (worker: string, queue: string, stored: string = queue): string => `(
    select (served.cap #>> '{}')::int4 as cap
    from json_each(${worker}.queues) with ordinality served (name, cap, ordinal)
    where served.name in (${queue}, ${stored}) or (strpos(served.name, '*') > 0 and ${queue} like ${asLike('served.name')})
    order by ${isPattern('served.name')}, served.ordinal
    limit 1
  )`

/**
 * Adds the `jobs` that each worker holds, and its `used_slots`. A job normally takes one slot, but a batch shares one and a
 * prefetched job has none. Only the last report tells these apart. It is used if there are more jobs than slots, or if it
 * covers all of them. The margin is for a claim that was in progress during the report.
 */
export const withUsedSlots = (workers: string, leaseCondition = 'true'): string => `(
    select w.*, coalesce(l.jobs, 0) as jobs, case
      when l.jobs > w.concurrency then greatest(1, w.busy)
      when w.busy > 0 and l.claimed_at < w.seen_at - interval '10 seconds' then least(l.jobs, w.busy)
      else coalesce(l.jobs, 0)
    end as used_slots
    from ${workers} w
    left join (
      select worker, count(*) as jobs, max(started_at) as claimed_at from millrace.leases where ${leaseCondition} group by worker
    ) l on l.worker = w.worker
  )`
