import type { RelationDescriptions } from './text.ts'

export const VIEWS: RelationDescriptions = {
  all_jobs: {
    about: 'One row for each job, with its state.',
    columns: {
      id: 'The id of the job, a ULID. Ids sort by the time of creation.',
      kind: 'The name given to `defineJob`.',
      queue: 'The queue.',
      state: '`pending`, `running`, `completed`, `dead` or `cancelled`.',
      detail:
        'Pending: `paused`, `retrying`, `suspended` (a workflow waits, until `due_at` at the latest), or `scheduled or due`. Dead: `failed`, `gave-up`, `expired` or `undecodable`.',
      priority: '0 (first) to 9 (last).',
      run: 'How many runs have started.',
      failures: 'Failures that count towards the limit.',
      due_at:
        'The job does not start before this time. `infinity` while the time is not known. Null once it has ended.',
      expires_at: 'The job is dead if it has not started by this time. Null: no limit.',
      worker: 'The worker that runs the job, or ran it last.',
      started_at: 'When the current or last run started.',
      lease_ends_at: 'If the worker has not renewed its lease by then, another one takes over.',
      finished_at: 'When the job ended.',
      created_at: 'When the job was enqueued.',
      payload: 'The input.',
      result: 'What the handler returned, if the kind declares a result.',
      last_error: 'The newest error of any run: `name`, `message`, `stack` and more.',
      group_name: 'The group of the job. Null: it has none.',
    },
  },
  timeline: {
    about:
      'The history of each job: one row for each run, and for each change made from outside, such as a cancel. Sort by `job_id, entry`.',
    columns: {
      job_id: 'The job.',
      at: 'When it happened.',
      outcome:
        'Of a run: `completed`, `retried`, `paused`, `released` (handed back at a shutdown), `stale-recovered` (its worker was lost), `dead` or `cancelled`. Of a change: `merged`, `redriven` (retried by hand) or `rescheduled`.',
      run: 'The number of the run. For a change, the last run before it.',
      failures: 'Failures by then that count towards the limit.',
      worker: 'The worker that ran it.',
      started_at: 'When the run started. Null for a change.',
      due_at: 'When the job is due again. Null if it ended.',
      reason: 'Why the job is dead: `failed`, `gave-up`, `expired` or `undecodable`.',
      recovered_by: 'The worker that took the job over, after the one that ran it was lost.',
      decided_by: 'Who made the change: the option `by` of the call.',
      why: 'The option `why` of the call.',
      decision: 'How a new job was merged into this one: `keep`, `replace` or `merge`.',
      asked_id: 'The id of the job that was merged into this one.',
      note: 'What the handler passed to `run.note`.',
      attachment: 'What the handler attached.',
      error: 'The error of a failed run.',
      result: 'What the handler returned.',
      entry: 'The order within a job.',
    },
  },
  job_steps: {
    about:
      'The steps of each workflow. A wait has a row from its start, a `run.step` once it has ended. Sort by `job_id, entry`.',
    columns: {
      job_id: 'The job.',
      entry: 'The order in which the handler began its steps.',
      name: 'The name that the handler gave it.',
      type: '`step`, `sleep`, `signal`, `call` or `call-many`.',
      outcome:
        '`waiting`, `completed`, `failed` or `timed-out`. The loser of a `Promise.race` may stay `waiting`.',
      run: 'The run that recorded it last.',
      started_at: 'When the wait began, or the last attempt of the step.',
      finished_at: 'When a run recorded the outcome.',
      until: 'The end of a sleep or a timeout.',
      children: 'How many child jobs a call has started.',
      value: 'The result, the data of the signal, or the error.',
    },
  },
  errors: {
    about: 'One row for each failed run. The same as `timeline`, without rows that have no error.',
    columns: {
      job_id: 'The job.',
      at: 'When the run failed.',
      run: 'The number of the run.',
      worker: 'The worker that ran it.',
      outcome: 'As in `timeline`.',
      error: 'The error: `name`, `message`, `stack` and more.',
    },
  },
}

export const FUNCTIONS: Readonly<Record<string, string>> = {
  enqueue:
    'Enqueues a job in the current transaction and returns its id. For triggers and other languages. If a job has this id already, nothing changes. Options and the dedup key from `defineJob` do not apply.',
  enqueue_in_group: 'The same as `enqueue`, for a job with a group.',
  queue_capacity: 'Internal: what the limits of a queue and its groups allow.',
  save_limit_usage: 'Internal: replaces a row of `limit_usage`.',
  payload_contains:
    'Internal: the filter `input`. As `@>`, but a payload that `jsonb` rejects is no error.',
  readable:
    'Returns a payload, result or attachment whose members can be read as text. JSON can hold characters that PostgreSQL text cannot; they become U+FFFD.',
  enqueue_hook: 'Internal: enqueues the `whenDead` or `whenCancelled` job of a job that ends.',
  line_up_message: 'Internal: gives a message of an outbox its position when its sender commits.',
  sequence_events: 'Internal: gives published events their offsets. Do not call it.',
}
