import type { RelationDescriptions } from './text.ts'

export const VIEWS: RelationDescriptions = {
  all_jobs: {
    about: 'One row per job, with its state.',
    columns: {
      id: 'The id of the job, a ULID. Ids sort by creation time.',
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
      expires_at: 'The job is dead if it has not started by this time. Null if there is no limit.',
      worker: 'The worker that runs the job, or ran it last.',
      started_at: 'When the current or last run started.',
      lease_ends_at: 'If the worker has not renewed its lease by then, another one takes over.',
      finished_at: 'When the job ended.',
      created_at: 'When the job was enqueued.',
      payload: 'The input.',
      result: 'What the handler returned, if the kind declares a result.',
      last_error: 'The newest error of any run: `name`, `message`, `stack` and more.',
      group_name: 'The group of the job. Null if it has none.',
    },
  },
  timeline: {
    about:
      'The history of each job: one row for each run, and for each external change, such as a cancellation. Sort by `job_id, entry`.',
    columns: {
      job_id: 'The job.',
      at: 'When it happened.',
      outcome:
        'For a run: `completed`, `retried`, `paused`, `released` (returned to the queue at shutdown), `stale-recovered` (its worker was lost), `dead` or `cancelled`. For a change: `merged`, `redriven` (retried manually) or `rescheduled`.',
      run: 'The number of the run. For a change, the last run before it.',
      failures: 'Failures up to that point that count towards the limit.',
      worker: 'The worker that ran it.',
      started_at: 'When the run started. Null for a change.',
      due_at: 'When the job is due again. Null if it ended.',
      reason: 'Why the job is dead: `failed`, `gave-up`, `expired` or `undecodable`.',
      recovered_by: 'The worker that recovered the job after its worker was lost.',
      decided_by: 'Who made the change: the `by` option of the call.',
      why: 'The `why` option of the call.',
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
      'The steps of each workflow. A wait has a row from its start, and a `run.step` once it has ended. Sort by `job_id, entry`.',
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
    about: 'One row per failed run. The same as `timeline`, without rows that have no error.',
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

/** Internal functions that get no section of their own. */
export const ADD_JOB_PARTS: readonly string[] = [
  'announce_job',
  'checked_name',
  'duration_ms',
  'expire_key',
  'find_key',
  'hook_fields',
  'job_of_id',
  'merge_job',
  'new_job_id',
  'newest_job_of_key',
  'number_between',
  'policy_fields',
  'read_backoff',
  'read_call',
  'read_dedup',
  'read_defaults',
  'read_option',
  'reject_argument',
  'take_throttle',
  'write_job',
]

export const FUNCTIONS: Readonly<Record<string, string>> = {
  enqueue:
    'Enqueues a job in the current transaction and returns its id. Use it from triggers and other languages. If a job with this id already exists, nothing changes. Options and the dedup key from `defineJob` do not apply.',
  add_job:
    'Enqueues a job with the options of its kind and queue. See [SQL functions](sql-functions.md#add_job).',
  enqueue_in_group: 'The same as `enqueue`, for a job with a group.',
  queue_capacity: 'Internal: computes what the limits of a queue and its groups allow.',
  strictest_limits: 'Internal: the limits that keep all of the given ones.',
  store_declared_limits:
    'Internal: changes the declared limits of a queue, with an entry in the audit log.',
  expire_publishers:
    'Internal: removes the processes that no longer report. True if there were any.',
  apply_declarations:
    'Internal: derives kinds and the declared limits from the live processes. The caller holds the lock of the kinds.',
  add_declaration:
    'Internal: stores a new declaration, and keeps 50 of its kind besides those in use.',
  publish_kinds:
    'Internal: stores what a process declares, by kind. Null: the same as before. An empty object: it has stopped.',
  forget_kind: 'Internal: deletes a kind, unless a live worker declares it.',
  expire_on_heartbeat:
    'Internal: lets the heartbeat of a 0.2.0 worker remove newer workers that were killed.',
  has_jobs_in: 'Internal: whether a kind has unfinished jobs in a queue.',
  record_legacy_limits:
    'Internal: keeps a worker of release 0.2.0 from overwriting the limits of newer workers.',
  save_limit_usage: 'Internal: replaces a row of `limit_usage`.',
  payload_contains:
    'Internal: implements the `input` filter. Like `@>`, but it does not fail on a payload that `jsonb` rejects.',
  readable:
    'Returns a payload, result or attachment whose fields can safely be read as text. Characters that JSON allows and PostgreSQL text does not are replaced with U+FFFD.',
  lock_keys: 'Internal: locks dedup keys until the transaction ends.',
  claimed_job_of_key: 'Internal: finds the job that `check_key` compares a new job with.',
  check_key: 'Internal: rejects a job whose insert could not see another job with its dedup key.',
  send_signal:
    'Sends a signal in the current transaction, by job id or dedup key. Returns the number of pending and running jobs that have it.',
  cancel_job:
    'Cancels a job in the current transaction. Returns false if the job has ended or does not exist.',
  apply_cancel: 'Internal: cancels one job for `cancel_job`.',
  apply_key_cancels: 'Internal: applies the deferred cancels of a dedup key before an enqueue.',
  cancel_if_deferred: 'Internal: keeps an enqueue from merging into a job that it cancels.',
  free_throttle: 'Internal: ends the throttle window of a job that the transaction cancels.',
  holds_key_lock: 'Internal: whether the transaction has locked the dedup key of a job.',
  is_own_write: 'Internal: whether the transaction wrote a row.',
  truncate_text: 'Internal: truncates text to a number of bytes.',
  prune_time: 'Internal: when a finished job is deleted.',
  key_lock_id: 'Internal: the id of the lock on a kind or a dedup key.',
  finish_cancels:
    'Internal: applies the rows of `deferred_cancels` when their transaction commits.',
  enqueue_hook: 'Internal: enqueues the `whenDead` or `whenCancelled` job of a job that ends.',
  line_up_message: 'Internal: assigns an outbox message its position when the sender commits.',
  sequence_events: 'Internal: assigns offsets to published events. Do not call it.',
}
