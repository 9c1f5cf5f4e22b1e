-- compatible-from: 96
--
-- An error after `run.transaction` is stored in `finished`. A journal entry marks its job, because an index on `finished`
-- would cost every completion. Release 0.8.0 skips entries with an unknown outcome.
alter table millrace.journal drop constraint if exists {{journal_outcome}};

-- The existing rows have passed a stricter check.
alter table millrace.journal add constraint {{journal_outcome}} check (
  outcome in (
    'completed', 'released', 'paused', 'retried', 'stale-recovered', 'dead', 'cancelled', 'merged', 'redriven', 'rescheduled',
    'error-after-transaction'
  )
) not valid;

create index if not exists {{journal_after_transaction}} on millrace.journal (at) where outcome = 'error-after-transaction';

comment on index millrace.journal_after_transaction is 'Finds the newest completed jobs that have an error.';
comment on column millrace.finished.error is 'The last error of a dead job, or the error that followed the transaction of a completed one. At most 32 kB.';
comment on column millrace.timeline.outcome is 'For a run: `completed`, `retried`, `paused` (also a workflow that waits), `released` (returned to the queue at shutdown), `stale-recovered` (its worker was lost), `dead` or `cancelled`. For a change: `merged`, `redriven` (retried manually), `rescheduled` or `error-after-transaction` (the `completed` row got an `error`).';
