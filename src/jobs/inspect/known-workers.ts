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

/**
 * How many slots a worker uses that holds this many leases. More leases than slots are prefetched jobs, or batches, which
 * take one slot each. Only its last report tells these apart.
 */
export const usedSlots = (worker: string, leases: string): string =>
  `case when ${leases} > ${worker}.concurrency then greatest(1, ${worker}.busy) else coalesce(${leases}, 0) end`
