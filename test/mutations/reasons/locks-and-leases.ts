import type { Reason } from './reason.ts'

export const LOCKS_AND_LEASES: readonly Reason[] = [
  {
    reason:
      'PostgreSQL does not define the result if one statement writes a row twice. With the current plan, the waiter stays.',
    conditions: { take_lock: ['w.holder <> all ($waiting::text::text[])'] },
  },
  {
    reason: 'The next condition implies it. It only lets the planner use the primary key.',
    conditions: {
      renew_locks: ['l.name = any (array(select name from x))'],
      release_locks: ['l.name = any (array(select name from x))'],
      renew_leases: ['l.job_id = any (array(select id from x))'],
      save_progress: ['l.job_id = any (array(select id from x))'],
      save_running_steps: ['l.job_id = any (array(select id from x))'],
    },
  },
  {
    reason:
      'It needs a server whose notification queue is full. The slow notification-queue.test.ts requires it in each statement.',
    conditions: {
      break_lock: ['(select pg_notification_queue_usage() < 0.5)'],
      release_locks: ['(select pg_notification_queue_usage() < 0.5)'],
    },
  },
]
