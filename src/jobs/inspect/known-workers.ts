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
