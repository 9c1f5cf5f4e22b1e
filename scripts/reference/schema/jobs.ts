import type { RelationTexts } from './text.ts'

/** The tables that a job goes through. */
export const JOB_TABLES: RelationTexts = {
  jobs: {
    about: 'What a job was created with. One row for each job; it is deleted with the record.',
    columns: {
      id: 'A ULID, made by the client. Enqueueing the same id again does nothing.',
      kind: 'The name given to `defineJob`.',
      queue: 'The queue.',
      payload: 'The input, as `json`: the text is stored exactly as it was sent.',
      priority: '0 (first) to 9 (last).',
      created_at: 'When the job was enqueued, by the clock of the client.',
      dedup_key: 'The dedup key. Null: none.',
      options:
        'The retry, timeout and retention options that differ from the defaults; the key of a message; `traceparent` and `tracestate` of the enqueue. Null: none of these.',
      schedule: 'The schedule that created the job. Null: none.',
      boundary: 'The time of the schedule that the job stands for.',
    },
    indexes: {
      jobs_fires: 'A schedule creates one job for each of its times.',
    },
  },
  ready: {
    about: 'One row for each pending job. Workers claim jobs from here.',
    columns: {
      job_id: 'The job.',
      queue: 'The queue.',
      kind: 'The kind. Workers claim only kinds that they have a handler for.',
      due_at: 'The job does not start before this time.',
      expires_at: 'If the job has not started by this time, it is dead. Null: no limit.',
      lease_ms: 'How long a worker may hold the job without renewing its lease, in milliseconds.',
      run: 'How many runs have started.',
      failures: 'Failures that count towards the limit.',
      priority: '0 (first) to 9 (last).',
      reason:
        'Why the job is back in the queue: `retry`, `pause`, `suspend` (a workflow waits), `release` (the worker shut down), `recover` (the worker was lost) or `redrive` (retried by hand). `rerun`: it waits for the running job of its key. `line`: it waits for its turn in an outbox. Null: it has never run, or a signal or a child has woken it.',
      dedup_key: 'The dedup key. Null: none.',
      sibling:
        'Empty: new jobs with this dedup key merge with this job. Otherwise its own id: it came back to the queue after another job had taken the key.',
    },
    indexes: {
      ready_claim: 'Finds the next due jobs of a queue and priority.',
      ready_key: 'One job for each dedup key is open to merges.',
      ready_expiry: 'Finds expired jobs.',
      ready_rerun: 'Finds the job that waits for the running job of its key.',
    },
  },
  leases: {
    about:
      'One row for each running job: the lease of the worker that runs it. A worker writes the result of a run only if `job_id`, `run` and `worker` still match.',
    columns: {
      job_id: 'The job.',
      worker: 'The worker that runs it.',
      queue: 'As in `ready`, for when the job goes back there.',
      kind: 'As in `ready`.',
      started_at: 'When the job was claimed.',
      lease_ends_at: 'If the worker has not renewed the lease by then, another one takes over.',
      cancel_requested_at: 'When a cancel was requested. Null: none was.',
      due_at: 'As in `ready`. A job that is handed back at a shutdown keeps its place.',
      expires_at: 'As in `ready`.',
      lease_ms: 'By how much a renewal extends the lease, in milliseconds.',
      run: 'The number of this run. It is used again only if the job is returned unstarted.',
      failures: 'Failures before this run.',
      priority: 'As in `ready`.',
      dedup_key: 'As in `ready`.',
      cancel_by: 'Who requested the cancel: the option `by`.',
      cancel_why: 'The option `why` of the cancel.',
      progress_done: 'The last progress that the handler reported.',
      progress_total: 'The total that goes with it. Null: not known.',
      claim:
        'Which claim of the worker created this lease. It fences the return of an unstarted job. Null: an enqueue or an older release did.',
      is_cancel_forced: 'True: a forced cancel waits for the rollback of `run.transaction`.',
    },
    indexes: {
      leases_end: 'Finds leases that have run out.',
      leases_cancel: 'Finds cancels requested for the runs of a worker.',
      leases_key: 'Finds the running job of a dedup key.',
    },
  },
  finished: {
    about: 'One row for each job that has ended, until its record is deleted.',
    columns: {
      job_id: 'The job.',
      state: '`completed`, `dead` or `cancelled`.',
      kind: 'The kind.',
      queue: 'The queue.',
      finished_at: 'When the job ended.',
      started_at: 'When its last run started. Null: it never ran.',
      prune_at: 'When the record may be deleted. Null: never.',
      run: 'The number of the last run. 0: it never ran.',
      failures: 'Failures that count towards the limit.',
      reason: 'Why the job is dead: `failed`, `gave-up`, `expired` or `undecodable`.',
      worker: 'The worker that ran it last.',
      recovered_by:
        'The worker that ended the job after the one that ran it was lost. `forced`: a forced cancel ended it. Null: its own run did.',
      decided_by: 'Who cancelled the job: the option `by`.',
      why: 'The option `why` of the cancel.',
      note: 'What the handler passed to `run.note`.',
      attachment: 'What the handler attached.',
      result: 'What the handler returned, if the kind declares a result.',
      error: 'The last error of a dead job, at most 32 kB.',
    },
    indexes: {
      finished_prune: 'Finds records to delete.',
      finished_deaths: 'Lists and counts dead jobs, the newest death first.',
      finished_rare: 'Lists dead and cancelled jobs among many completed ones.',
    },
  },
  journal: {
    about:
      'One row for each run that did not end its job, and for each change made from outside. Rows are only added. The view `timeline` adds the end from `finished`.',
    columns: {
      id: 'The order within a job.',
      job_id: 'The job.',
      at: 'When it happened.',
      started_at: 'When the run started. Null for a change.',
      due_at: 'When the job is due again.',
      run: 'The number of the run. For a change, the last run before it.',
      failures: 'Failures by then that count towards the limit.',
      outcome: 'What happened, as in `timeline`.',
      reason: 'Why the job was dead before it was retried by hand.',
      worker: 'The worker that ran it.',
      recovered_by: 'The worker that took the job over, after the one that ran it was lost.',
      decided_by: 'Who made the change: the option `by`.',
      why: 'The option `why` of the call.',
      decision: 'How a new job was merged into this one: `keep`, `replace` or `merge`.',
      asked_id: 'The id of the job that was merged into this one.',
      note: 'What the handler passed to `run.note`.',
      attachment: 'What the handler attached.',
      error: 'The error of a failed run, at most 32 kB.',
      schedule: 'If the merged job came from a schedule: its name.',
      boundary: 'The time of the schedule that the merged job stood for.',
    },
    indexes: {
      journal_job: 'Reads the history of a job.',
      journal_failures: 'Finds the newest failed runs.',
      journal_asked: 'A repeated enqueue finds that its job was merged already.',
      journal_fires: 'A schedule merges one job for each of its times.',
    },
  },
  carries: {
    about: 'What a job keeps between its runs. Most jobs have no row.',
    columns: {
      job_id: 'The job.',
      carry: 'The carry, exactly as the last run left it.',
    },
  },
}
