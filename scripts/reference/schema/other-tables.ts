import type { RelationDescriptions } from './text.ts'

const MEASURED = {
  dead: 'Jobs that died.',
  lost: 'Runs whose lease expired.',
  run_ms: 'The total run time of handlers, in milliseconds.',
  wait_ms: 'The total time that jobs were due before they started, in milliseconds.',
  run_times:
    'A histogram of run times: up to 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 900 and 3600 seconds, and longer.',
  waits: 'A histogram of wait times, with the same buckets.',
}

const FINE = {
  fine_run_times:
    '`run_times` in narrower buckets, for percentiles: 100 × count + bucket, separated by commas. It omits whatever older releases counted or summed.',
  fine_waits: 'The same for `waits`.',
}

const SUMMED = {
  queue: 'The queue.',
  kind: 'The kind.',
  enqueued: 'Jobs enqueued.',
  completed: 'Runs completed.',
  failed: 'Runs failed.',
  ...MEASURED,
}

export const OTHER_TABLES: RelationDescriptions = {
  queues: {
    about: 'Queues that are paused or have default options. Most queues have no row.',
    columns: {
      queue: 'The queue.',
      paused_at: 'When the queue was paused. Null if it is not paused.',
      defaults: 'Options for new jobs, used where neither the call nor the kind sets them.',
    },
  },
  throttles: {
    about:
      'Dedup keys that are currently throttled. A key with scope `record` has a row for an hour, so that a transaction with an older snapshot cannot create a second job. Rows with an empty kind are the key locks of large transactions: they have a hash of the key, and a transaction id.',
    columns: {
      kind: 'The kind.',
      dedup_key: 'The dedup key.',
      until: 'Until this time, enqueueing with this key returns `job_id`.',
      job_id: 'The job that started the window.',
    },
    indexes: { throttles_until: 'Finds rows to prune.' },
  },
  workers: {
    about:
      'The latest heartbeat of each worker, sent once a minute. It is used for monitoring and to spread claims across workers. Only leases determine who runs a job.',
    columns: {
      worker: 'Host, process id and a random part.',
      started_at: 'When the worker started.',
      seen_at:
        'The time of its last heartbeat. After two minutes without one, the worker is considered lost.',
      concurrency: 'How many jobs it can run concurrently.',
      busy: 'How many jobs it was running.',
      queues: 'Its queues, each with its limit or null.',
      kinds: 'Its kinds, each with its limit or null.',
      connections: 'The maximum number of connections of its client. Null if there is no limit.',
      schema_version:
        'The latest migration that its release knows. Null if that is older than migration 23.',
      stall:
        'When its event loop was last blocked, for how long, and which jobs were running. Null means never.',
    },
  },
  stopped_workers: {
    about:
      'Workers that stopped cleanly, with their last heartbeat. A worker that stops deletes the rows that are older than a day, and keeps at most 1 000 with the same queues and kinds.',
    columns: {
      worker: 'Host, process id and a random part.',
      started_at: 'When the worker started.',
      stopped_at: 'When it stopped.',
      concurrency: 'As in `workers`.',
      queues: 'As in `workers`.',
      kinds: 'As in `workers`.',
      stall: 'As in `workers`.',
    },
  },
  rollups: {
    about:
      'Counts for `stats`, `rates` and `totals`. Each client adds rows every ten seconds; a process that is killed loses the counts of its last ten seconds. After a minute or two a worker moves them to `rollup_minutes`, `rollup_hours` and `totals`.',
    columns: {
      id: 'A sequence number.',
      at: 'The end of the ten-second interval.',
      queue: 'The queue.',
      kind: 'The kind.',
      enqueued: 'Jobs enqueued.',
      completed: 'Runs completed.',
      failed: 'Runs failed.',
      ...MEASURED,
      ...FINE,
    },
    indexes: { rollups_time: 'Reads the last minutes, and finds rows to sum.' },
  },
  rollup_minutes: {
    about: 'The sums of `rollups` by minute, for 24 hours.',
    columns: { at: 'When the minute began.', ...SUMMED, ...FINE },
  },
  rollup_hours: {
    about: 'The sums of `rollups` by hour, for 90 days.',
    columns: { at: 'When the hour began.', ...SUMMED, ...FINE },
  },
  time_series: {
    about:
      'The data points of the charts: sums of `rollups` and samples of the backlog, for at most 522 intervals per queue, per kind and per pair of the two.',
    columns: {
      every_ms: 'The length of the interval. Each chart range has its own.',
      at: 'The start of the interval.',
      queue: 'The queue. Empty for all queues.',
      kind: 'The kind. Empty for all kinds.',
      enqueued:
        'Jobs enqueued. Like the other sums, null if nothing happened or the interval has not been summed yet.',
      completed: 'Runs that completed.',
      failed: 'Runs that failed.',
      dead: 'Jobs that died.',
      waits: 'The coarse histogram of waits, separated by commas.',
      fine_waits: 'The fine histogram of waits, as in rollups.',
      due: 'The highest sample of due jobs. Null if none was due, or no sample was taken.',
      has_more_due: 'Whether a sample stopped counting at its limit.',
      omits_due:
        'In the row of all queues and kinds: whether a sample omitted the smallest backlogs.',
    },
  },
  totals: {
    about: 'The sums of all `rollups` since the first one. They never decrease.',
    columns: {
      id: 'The order in which queues and kinds were first seen.',
      ...SUMMED,
      step_failures: 'Attempts of steps that threw or timed out. Clients add to it directly.',
    },
  },
  schedules: {
    about: 'One row per schedule, with everything needed to create its next job.',
    columns: {
      schedule: 'The name.',
      kind: 'The kind of its jobs.',
      queue: 'The queue of its jobs.',
      payload: 'The input of its jobs.',
      options: 'The options of its jobs, as in `jobs`.',
      dedup_key: 'The dedup key of its jobs. Null if there is none.',
      dedup: 'The dedup rule of the kind: scope, throttle or debounce, with its duration.',
      merge:
        'What happens if a job with the key is pending: `keep`, `replace`, `independent` or `function`. With `function`, only a worker that handles the kind can create the job.',
      cron: 'The cron pattern. Null for an interval.',
      timezone: 'The time zone of the pattern.',
      next_fire_at: 'When the next job is due. Null if the schedule will not fire again.',
      last_fire_at: 'The fire time of the last job.',
      last_job_id: 'The last job, or the one that it was merged into.',
      paused_at: 'When the schedule was paused. Null if it is not paused.',
      lease_ms: 'The lease of its jobs, in milliseconds.',
      expires_after_ms:
        'A job that has not started within this time is dead. Null if there is no limit.',
      every_ms: 'The interval in milliseconds. Null for a cron pattern.',
      catch_up:
        'How many of the most recent missed fire times get a job after an outage. 0 skips them all.',
      revision: 'Increases with every change, so that a worker does not use an outdated schedule.',
      priority: 'The priority of its jobs.',
      skips_overlap: 'Whether a fire time is skipped while the last job has not ended.',
      chosen: 'The names of the job options that `mill.schedule` was called with.',
    },
    indexes: { schedules_due: 'Finds the schedule that is due next.' },
  },
  locks: {
    about: 'Locks that are held, and those that were released or expired within the last day.',
    columns: {
      name: 'The name of the lock.',
      holder: 'An id of the current holder. Null if the lock was released.',
      owner: 'Host and process id of the holder, for display.',
      token: 'The fencing token. Each holder gets a larger one than the last.',
      acquired_at: 'When the holder got the lock.',
      expires_at: 'When the lock expires unless it is renewed, or when it became free.',
      ttl_ms: 'How long the lock lasts without a renewal, in milliseconds.',
    },
    indexes: { locks_end: 'Finds rows to prune.' },
  },
  lock_waiters: {
    about: 'Clients that are waiting for a lock.',
    columns: {
      name: 'The name of the lock.',
      holder: 'An id of the waiting client. Ids sort by arrival time.',
      seen_at: 'When the client last tried. After five seconds without an attempt, it is ignored.',
    },
    indexes: { lock_waiters_seen: 'Finds rows to prune.' },
  },
  event_inbox: {
    about: 'Events that were published and have no offset yet. They stay here only briefly.',
    columns: {
      stream: 'The stream.',
      place: 'The order of publishing. It has gaps.',
      published_at: 'When the event was published, according to the clock of the publisher.',
      id: 'A ULID, generated by the publisher. Publishing the same id again has no effect.',
      key: 'The key of the event. Null if there is none.',
      data: 'The data, exactly as it was sent.',
    },
  },
  events: {
    about: 'Events with their offsets. A row is never changed; trimming deletes it.',
    columns: {
      stream: 'The stream.',
      event_offset: 'The offset: 1, 2, 3 … in each stream, without gaps.',
      place: 'The place that the event had in `event_inbox`.',
      published_at: 'When the event was published, according to the clock of the publisher.',
      id: 'The id from the publisher.',
      key: 'The key of the event. Null if there is none.',
      data: 'The data, exactly as it was sent.',
    },
    indexes: {
      events_id: 'Ensures that an event published twice is stored only once.',
      events_key: 'Reads the events of a key.',
    },
  },
  streams: {
    about: 'One row per stream that has events. It is locked while events get their offsets.',
    columns: {
      stream: 'The name.',
      created_at: 'When its first events got their offsets.',
    },
  },
  consumers: {
    about: 'The offset of each consumer of a stream, and which process reads for it.',
    columns: {
      stream: 'The stream.',
      consumer: 'The name of the consumer.',
      holder: 'The reading process. Null if there is none.',
      lease_ends_at: 'If the process has not renewed its lease by then, another one takes over.',
      saved_offset: 'The last event that was processed. Null if there is none.',
      token:
        'Increases with each takeover. A process with an older token can no longer save an offset.',
    },
  },
  outbox_inbox: {
    about: 'Messages with a key that were just sent, and that no worker has processed yet.',
    columns: {
      arrival: 'The order of sending.',
      job_id: 'The message, which is a job.',
      kind: 'The outbox.',
      key: 'The key. Messages of a key are delivered in the order of their commits.',
      due_at: 'As in `outbox_line`.',
      halts: 'As in `outbox_line`.',
    },
  },
  outbox_line: {
    about: 'The order of the messages of each key.',
    columns: {
      position: 'The order of the commits. It is assigned when the sending transaction commits.',
      job_id: 'The message.',
      kind: 'The outbox.',
      key: 'The key.',
      due_at: 'The message is not delivered before this time, even if it is next.',
      halts: "Whether the key halts if this message is dead (`onDead: 'halt'`).",
      is_over:
        'Whether the message is dead or cancelled, so that later ones continue without it. If it is retried, it returns to its position.',
    },
    indexes: {
      outbox_line_order: 'Finds the next message of a key.',
      outbox_line_over: 'Finds rows to prune.',
    },
  },
  outbox_heads: {
    about: 'The one message of each key that may currently be delivered.',
    columns: {
      kind: 'The outbox.',
      key: 'The key.',
      job_id:
        'The message. It is due, is being delivered, is waiting for a retry, or is dead and halts its key.',
    },
  },
  environments: {
    about:
      'The environment that the data belongs to. It is empty if no client has named one. Two rows mean that data from two environments was mixed.',
    columns: {
      name: 'The name, as in `open({ environment })`.',
      labelled_at: 'When the data got this label.',
    },
  },
  logs: {
    about:
      'The newest 1 000 lines that the runs of a job wrote with `run.log`. They are deleted with the job.',
    columns: {
      job_id: 'The job.',
      at: 'When the handler wrote the line.',
      run: 'The run that wrote it.',
      line: 'Its number within the run, from 1.',
      message: 'The text, at most 2 kB.',
    },
  },
  decisions: {
    about:
      'Manual changes to queues, schedules, locks, outboxes and jobs: who made them, and why. Kept for 90 days.',
    columns: {
      id: 'A sequence number.',
      at: 'When the change was made.',
      what: 'What was done, such as `pause-queue`.',
      name: 'The queue, schedule, lock or outbox. For jobs: their kind, or `jobs`.',
      job_id:
        'The job that it enqueued or changed, or the message that it skipped. Null if there is none.',
      decided_by: 'Who did it. Null if the caller did not specify it.',
      why: 'The reason. Null if the caller gave none.',
      job_count:
        'For a change to jobs: how many changed, or null until that is known. For a change to a queue: how many limits it set, or how many pauses it ended.',
    },
    indexes: {
      decisions_name: 'Finds who paused a queue.',
      decisions_time: 'Finds rows to prune.',
    },
  },
  migrations: {
    about: 'One row per migration that was applied.',
    columns: {
      id: 'The number at the start of the file name.',
      name: 'The file name.',
      checksum: 'SHA-256 of the file as it was released.',
      compatible_from:
        'Releases whose newest migration has this number or a higher one still work with the database.',
      applied_at: 'When it was applied.',
      release: 'The release that applied it. Null if another tool ran the exported file.',
    },
  },
}
