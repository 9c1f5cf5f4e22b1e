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

/**
 * Adds each worker's jobs `by_queue` and `by_kind`, as JSON objects. `running` counts the leases by `worker`, `queue` (without
 * the group) and `kind`.
 */
export const withJobCounts = (workers: string, running: string): string => `(
    select w.*, c.by_queue, c.by_kind
    from ${workers} w
    left join (
      select worker, jsonb_object_agg(queue, of_queue) as by_queue, jsonb_object_agg(kind, of_kind) as by_kind
      from (
        select worker, queue, kind, sum(jobs) over (partition by worker, queue) as of_queue, sum(jobs) over (partition by worker, kind) as of_kind
        from ${running}
      ) r
      group by worker
    ) c on c.worker = w.worker
  )`

/**
 * A subquery for those `workers` (from `withJobCounts`) that claim one of the `kinds` from a queue. `queue_slots` and `kind_slots`
 * are the slots that their caps allow for these jobs. `is_capped`: their caps let none of them start, even in a free slot.
 */
export const workersFor = (workers: string, queue: string, kinds: string): string => `(
    select
      w.*, least(w.concurrency, served.cap) as queue_slots, least(w.concurrency, handled.slots) as kind_slots,
      ((w.by_queue ->> ${queue})::int4 >= served.cap or handled.are_capped) is true as is_capped
    from ${workers} w
    cross join lateral ${servedQueue('w', queue)} served
    cross join lateral (
      select
        sum(coalesce((w.kinds ->> k.kind)::int4, w.concurrency)) as slots,
        bool_and(((w.by_kind ->> k.kind)::int4 >= (w.kinds ->> k.kind)::int4) is true) as are_capped
      from unnest(${kinds}) k (kind)
      where (w.kinds -> k.kind) is not null
    ) handled
    where handled.slots is not null
  )`
