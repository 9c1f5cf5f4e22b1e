import type { RelationDescriptions } from './text.ts'

export const WORKFLOW_TABLES: RelationDescriptions = {
  steps: {
    about:
      'The log of a workflow: one row for each name. Only a run that holds the lease writes it. It is deleted with the record of the job.',
    columns: {
      job_id: 'The job.',
      name: 'As in `job_steps`.',
      type: 'As in `job_steps`.',
      outcome: 'As in `job_steps`.',
      started_at: 'As in `job_steps`.',
      finished_at: 'As in `job_steps`.',
      until: 'As in `job_steps`.',
      start_order: 'The order in which the handler began its steps.',
      end_order: 'The order in which every run gets the outcomes. Null while it waits.',
      run: 'As in `job_steps`.',
      retried_after:
        'For a call: the job was retried manually after this run, so its children are retried too.',
      children: 'As in `job_steps`.',
      is_starting: 'Whether the call has more children to start.',
      failures: 'The failed attempts of a step.',
      is_last_attempt: 'Whether the last attempt of the step has started.',
      accepts: 'For `run.receive`: the names of its signals.',
      signal_id: 'The signal that the wait has read.',
      is_handled:
        'Whether the handler continued after this failure, in which case a manual retry keeps it.',
      generation:
        'Part of the idempotency key of a step that a retry with `from` repeats. In the row with an empty name, it applies to all steps since the last `run.restart`.',
      renamed_from: 'The `renamedFrom` option of the step.',
      value: 'As in `job_steps`.',
    },
  },
  signals: {
    about: 'Signals that were sent to jobs. They are deleted with the record of the job.',
    columns: {
      id: 'The order of the signals.',
      job_id: 'The receiving job.',
      name: 'The name of the signal, or of a call.',
      sent_at: 'When it was sent.',
      is_of_child:
        'Whether the row reports that the children of a call have ended. Such a row only wakes the parent.',
      is_new: 'Whether a worker may still have to wake the job for this signal.',
      value: 'The data.',
      key: 'A job stores one signal per key: `id:` with the name and the `id` option, or a ULID for the retries of one call.',
      prune_at:
        'Set if the signal was read before a restart, and only its key remains. A restart after this time deletes it.',
    },
    indexes: {
      signals_new: 'Finds the signals whose jobs must be woken.',
      signals_key: 'Ensures that a repeated signal is stored only once.',
      signals_prune: 'Finds old keys.',
    },
  },
  suspensions: {
    about:
      'Runs that were suspended in the last minute. Their workers delete the rows. If a worker stops or dies before that, another one with a handler for the kind wakes the job.',
    columns: {
      check_at: 'When the worker deletes the row. `-infinity` if it has stopped.',
      job_id: 'The job.',
      run: 'The run that was suspended.',
      worker: 'The worker of the run.',
      kind: 'The kind of the job.',
    },
  },
  children: {
    about:
      'One row per job that a workflow has called. It is deleted with the record of the parent.',
    columns: {
      child_id: 'The job that was called.',
      parent_id: 'The workflow.',
      name: 'The name of the call.',
      position: '0 for `run.call`; from 1 up for `run.callMany`.',
      run: 'The run of the parent that started the child, or retried it.',
      outcome:
        '`completed`, `dead` or `cancelled`. Null until a worker reports the end of the child.',
      finished_at: 'When the child ended.',
      value: 'For `run.call`: a copy of the result or the error.',
    },
    indexes: {
      children_position: 'Ensures that a call starts each child only once.',
      children_open: 'Finds children whose end has not been reported.',
      children_list: 'Lists the children of a parent in the order of their ids.',
    },
  },
  deferred_cancels: {
    about:
      'One row per call of `cancel_job` for a running job, a parent or a child. The commit deletes it, so no other transaction sees it.',
    columns: {
      transaction_id: 'The transaction of the call.',
      key_lock: 'The id of the lock on the dedup key of the job.',
      job_id: 'The job.',
      decided_by: 'Who cancelled it.',
      why: 'The reason.',
    },
    indexes: {},
  },
  former_children: {
    about:
      'One row per child whose parent was deleted, has restarted, or has repeated the call. It stays while the child or one of its descendants has a record.',
    columns: {
      child_id: 'The job that was called.',
      parent_id: 'The workflow.',
      is_caught: 'Whether the child did not complete, and the workflow continued without it.',
    },
    indexes: { former_children_parent: 'Finds the descendants of a job for `jobs.remove`.' },
  },
}
