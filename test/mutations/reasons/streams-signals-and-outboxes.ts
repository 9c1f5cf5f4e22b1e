import type { Reason } from './reason.ts'

const HINTS_FIT = ['(select pg_notification_queue_usage() < 0.5)']
const REPEATED_GUARD = ['c.token = $token::float8::bigint #2', 'c.holder is not null #2']
const readyRow = (id: string): string[] => [
  `r.job_id = any (array[${id}])`,
  `r.job_id between ${id} and ${id}`,
]

export const STREAMS_SIGNALS_AND_OUTBOXES: readonly Reason[] = [
  {
    reason: 'The insert always returns a row.',
    conditions: { wake_again: ['(select true from stored limit 1)'] },
  },
  {
    reason: 'The statement has already locked the row under the same condition.',
    conditions: {
      take_consumer: [
        '(c.holder is null or c.holder = $holder::text or c.lease_ends_at <= $now::text::timestamptz) #2',
      ],
      keep_consumer: REPEATED_GUARD,
      release_consumer: REPEATED_GUARD,
    },
  },
  {
    reason: 'A count is never null. The condition only refers to the part that sends the hints.',
    conditions: { release_consumer: ['sent is not null'], publish_events: ['sent is not null'] },
  },
  {
    reason: 'Each condition of `readyRow` implies the other.',
    conditions: {
      order_message: readyRow('$id::text'),
      take_turns: [...readyRow('h.job_id'), ...readyRow('l.job_id')],
      wake_jobs: [...readyRow('s.job_id'), ...readyRow('a.job_id')],
    },
  },
  {
    reason:
      'PostgreSQL does not define the result if one statement writes a row twice. With the current plan, the head is replaced, and the signal is deleted.',
    conditions: {
      take_turns: [
        '(select jsonb_object_agg(tid, job_id) from plan where tid is not null) ->> h.ctid::text is null',
      ],
      wake_jobs: ['not is_of_child #2'],
    },
  },
  {
    reason:
      'A row that has changed since the snapshot has a new ctid, which the update does not see.',
    conditions: {
      wake_jobs: [
        "(r.reason = 'suspend' or r.reason = 'retry' and (r.due_at < 'infinity') is true and ( select bool_or(w.type = 'step' and w.until is not null) and bool_or(w.type <> 'step') from millrace.steps w where w.job_id = r.job_id and w.outcome = 'waiting' )) is true",
        "( select bool_or(w.type = 'step' and w.until is not null) and bool_or(w.type <> 'step') from millrace.steps w where w.job_id = r.job_id and w.outcome = 'waiting' ) #2",
        'w.until is not null #2',
        "bool_or(w.type <> 'step') #2",
        'w.job_id = r.job_id #2',
        "w.outcome = 'waiting' #2",
      ],
    },
  },
  {
    reason:
      'It needs a server whose notification queue is full. The slow notification-queue.test.ts requires it in each statement.',
    conditions: {
      release_consumer: HINTS_FIT,
      publish_events: HINTS_FIT,
      skip_halted: HINTS_FIT,
      order_message: HINTS_FIT,
      take_turns: HINTS_FIT,
      wake_again: HINTS_FIT,
      wake_jobs: HINTS_FIT,
    },
  },
]
