-- compatible-from: 96
--
-- A `RateLimited` that delays only its job stores no hold, and its row in `ready` looks like that of any pause or retry.
-- This index has no entry for other runs. The statement `rate_limited_jobs` repeats its condition.
create index if not exists {{journal_rate_limited}} on millrace.journal (due_at)
  where (outcome = 'paused' and starts_with(note, 'rate limited: ')) or (outcome = 'retried' and strpos(error::text, '"outageUntil":') > 0);

comment on index millrace.journal_rate_limited is 'Finds the jobs that wait after a rate limit or an outage.';
