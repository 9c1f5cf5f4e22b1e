import { isReadyRowOf } from '../../database/statement.ts'

/**
 * The part of `redrive_jobs` that returns the outbox messages in `deleted` to their positions.
 *
 * - `in_line` restores them. `arrived` adds them to the inbox, so that `take_turns` chooses the first of their key.
 * - `later_heads` locks a later message that has the turn and is still pending, as in a paused queue or a backoff. If
 *   it is locked already, it is probably being claimed.
 * - `demoted` makes it wait again, and frees its slot, which the earlier one may need. `kept_times` saves its due time.
 */
export const RETRIED_MESSAGES: string = `
in_line as (
  update millrace.outbox_line l
  set is_over = false, due_at = (select d.due_at from deleted d where d.job_id = l.job_id)
  where job_id = any (array(select job_id from deleted))
  returning job_id, kind, key, due_at, halts, position
),
arrived as (
  insert into millrace.outbox_inbox (job_id, kind, key, due_at, halts, sent_at)
  select job_id, kind, key, due_at, halts, null
  from in_line
),
later_heads as materialized (
  select r.ctid as tid, r.job_id, r.due_at
  from millrace.ready r
  where ${isReadyRowOf(`array(
      select h.job_id
      from in_line i
      cross join lateral (select job_id from millrace.outbox_heads h where h.kind = i.kind and h.key = i.key limit 1) h
      where i.position < (select l.position from millrace.outbox_line l where l.job_id = h.job_id)
    )`)}
    and r.reason is distinct from 'line'
  for update skip locked
),
demoted as (
  update millrace.ready
  set due_at = 'infinity', reason = 'line', slot = null
  where ctid = any (array(select tid from later_heads))
  returning job_id
),
kept_times as (
  update millrace.outbox_line l
  set due_at = (select h.due_at from later_heads h where h.job_id = l.job_id)
  where job_id = any (array(select job_id from demoted))
)`
