import type { RelationDescriptions } from './text.ts'

const MEASURED = {
  dead: 'Jobs that died.',
  lost: 'Runs whose lease expired.',
  run_ms: 'How long handlers ran in all, in milliseconds.',
  wait_ms: 'How long jobs were due before they ran in all, in milliseconds.',
  run_times:
    'Runs by the time that their handler took: up to 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 900 and 3600 seconds, and longer.',
  waits: 'Runs by how long the job was due before, in the same buckets.',
}

const FINE = {
  fine_run_times:
    '`run_times` in narrower buckets, for percentiles: 100 × count + bucket, separated by commas. It lacks what older releases counted or summed.',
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
      paused_at: 'Since when the queue is paused. Null: it is not.',
      defaults: 'Options for new jobs, used where neither the call nor the kind sets them.',
    },
  },
  throttles: {
    about:
      'Dedup keys that are throttled at the moment. A key with scope `record` has a row for an hour, so that a transaction with an older snapshot cannot create a second job.',
    columns: {
      kind: 'The kind.',
      dedup_key: 'The dedup key.',
      until: 'Until then, enqueueing with this key returns the job below.',
      job_id: 'The job that started the window.',
    },
    indexes: { throttles_until: 'Finds rows to delete.' },
  },
  workers: {
    about:
      'What each worker reported last. It does so once a minute. Used for `stats` and `explain` only: leases decide who runs a job.',
    columns: {
      worker: 'Host, process id and a random part.',
      started_at: 'When the worker started.',
      seen_at: 'When it reported last. After two minutes without a report it counts as gone.',
      concurrency: 'How many jobs it runs at once.',
      busy: 'How many it was running.',
      queues: 'Its queues, each with its limit or null.',
      kinds: 'Its kinds, each with its limit or null.',
      connections: 'The max number of connections of its client. Null: no limit.',
      schema_version: 'The latest migration that its release knows. Null: one before 23.',
      stall:
        'When its event loop was last blocked, for how long, and which jobs were running. Null: never.',
    },
  },
  stopped_workers: {
    about:
      'Workers that stopped cleanly, with their last report. A worker that stops deletes the rows that are older than a day, and keeps 1 000 with the same queues and kinds.',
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
      'Counts for `stats`, `rates` and `totals`. Each client adds rows every ten seconds; a process that is killed loses the counts of its last ten. After a minute or two a worker moves them to the three tables of sums.',
    columns: {
      id: 'A number.',
      at: 'The end of the ten seconds.',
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
      'What the charts show: sums of `rollups` and samples of the backlog, for at most 522 steps of each queue, each kind and each pair of them.',
    columns: {
      every_ms: 'The length of the step. Each range of the charts has its own.',
      at: 'When the step began.',
      queue: 'The queue. Empty: all queues.',
      kind: 'The kind. Empty: all kinds.',
      enqueued:
        'Jobs enqueued. Null, like the other sums: nothing happened, or the step is not summed yet.',
      completed: 'Runs that completed.',
      failed: 'Runs that failed.',
      dead: 'Jobs that died.',
      waits: 'The coarse histogram of waits, separated by commas.',
      fine_waits: 'The fine histogram of waits, as in rollups.',
      due: 'The highest sample of due jobs. Null: none was due, or no sample was taken.',
      has_more_due: 'A sample stopped counting at its limit.',
      omits_due: 'In the row of all queues and kinds: a sample left out the smallest backlogs.',
    },
  },
  totals: {
    about: 'The sums of all `rollups` since the first one. They never fall.',
    columns: {
      id: 'The order in which queues and kinds were first seen.',
      ...SUMMED,
      step_failures: 'Attempts of steps that threw or timed out. Clients add to it directly.',
    },
  },
  schedules: {
    about: 'One row for each schedule, with everything needed to create its next job.',
    columns: {
      schedule: 'The name.',
      kind: 'The kind of its jobs.',
      queue: 'The queue of its jobs.',
      payload: 'The input of its jobs.',
      options: 'The options of its jobs, as in `jobs`.',
      dedup_key: 'The dedup key of its jobs. Null: none.',
      dedup: 'The dedup rule of the kind: scope, throttle or debounce, with its duration.',
      merge:
        'What happens if a job with the key is pending: `keep`, `replace`, `independent` or `function`. With `function`, only a worker that handles the kind can create the job.',
      cron: 'The cron pattern. Null: an interval.',
      timezone: 'The time zone of the pattern.',
      next_fire_at: 'When the next job is due. Null: never again.',
      last_fire_at: 'The time that the last job stands for.',
      last_job_id: 'The last job, or the one that it was merged into.',
      paused_at: 'Since when the schedule is paused. Null: it is not.',
      lease_ms: 'The lease of its jobs, in milliseconds.',
      expires_after_ms: 'A job that has not started after so long is dead. Null: no limit.',
      every_ms: 'The interval in milliseconds. Null: a cron pattern.',
      catch_up: 'How many missed times get a job after an outage, the newest ones. 0: none.',
      revision:
        'Grows with every change of the schedule, so that a worker does not use an old one.',
      priority: 'The priority of its jobs.',
      skips_overlap: 'Whether a time is skipped while the last job has not ended.',
    },
    indexes: { schedules_due: 'Finds the schedule that is due next.' },
  },
  locks: {
    about: 'Locks that are held, and those released or run out within the last day.',
    columns: {
      name: 'The name of the lock.',
      holder: 'An id of the current holder. Null: the lock was released.',
      owner: 'Host and process id of the holder, for people.',
      token: 'The fencing token. Each holder gets a larger one than the last.',
      acquired_at: 'When the holder got the lock.',
      expires_at: 'When the lock runs out unless it is renewed, or since when it is free.',
      ttl_ms: 'How long the lock lasts without a renewal, in milliseconds.',
    },
    indexes: { locks_end: 'Finds rows to delete.' },
  },
  lock_waiters: {
    about: 'Clients that wait for a lock.',
    columns: {
      name: 'The name of the lock.',
      holder: 'An id of the client that waits. Ids sort by the time of arrival.',
      seen_at: 'When the client last tried. After five seconds without a try it is ignored.',
    },
    indexes: { lock_waiters_seen: 'Finds rows to delete.' },
  },
  event_inbox: {
    about: 'Events that were published and have no offset yet. They stay here for moments.',
    columns: {
      stream: 'The stream.',
      place: 'The order of publishing. It has gaps.',
      published_at: 'When the event was published, by the clock of the publisher.',
      id: 'A ULID, made by the publisher. Publishing the same id again does nothing.',
      key: 'The key of the event. Null: none.',
      data: 'The data, exactly as it was sent.',
    },
  },
  events: {
    about: 'Events with their offsets. A row is never changed; trimming deletes it.',
    columns: {
      stream: 'The stream.',
      event_offset: 'The offset: 1, 2, 3 … in each stream, without gaps.',
      place: 'The place that the event had in `event_inbox`.',
      published_at: 'When the event was published, by the clock of the publisher.',
      id: 'The id from the publisher.',
      key: 'The key of the event. Null: none.',
      data: 'The data, exactly as it was sent.',
    },
    indexes: {
      events_id: 'An event that is published twice is stored once.',
      events_key: 'Reads the events of a key.',
    },
  },
  streams: {
    about: 'One row for each stream that has events. It is locked while events get their offsets.',
    columns: {
      stream: 'The name.',
      created_at: 'When its first events got their offsets.',
    },
  },
  consumers: {
    about: 'How far each consumer of a stream has come, and which process reads for it.',
    columns: {
      stream: 'The stream.',
      consumer: 'The name of the consumer.',
      holder: 'The process that reads. Null: none does.',
      lease_ends_at: 'If the process has not renewed its lease by then, another one takes over.',
      saved_offset: 'The last event that was processed. Null: none was.',
      token: 'Grows with each process that takes over. An older one can no longer save an offset.',
    },
  },
  outbox_inbox: {
    about: 'Messages with a key that were just sent. A worker soon gives them their turn.',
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
      position:
        'The order of the commits. It is given while the transaction of the sender commits.',
      job_id: 'The message.',
      kind: 'The outbox.',
      key: 'The key.',
      due_at: 'The message is not delivered before this time, even if it is its turn.',
      halts: "Whether the key stops if this message is dead (`onDead: 'halt'`).",
      is_over:
        'The message is dead or cancelled, and the next ones go on without it. If it is retried, it goes back to its position.',
    },
    indexes: {
      outbox_line_order: 'Finds the next message of a key.',
      outbox_line_over: 'Finds rows to delete.',
    },
  },
  outbox_heads: {
    about: 'The one message of each key that may be delivered at the moment.',
    columns: {
      kind: 'The outbox.',
      key: 'The key.',
      job_id:
        'The message. It is due, is being delivered, waits for a retry, or is dead and stops its key.',
    },
  },
  environments: {
    about:
      'The environment that the data belongs to. No row: no client has named one. Two rows: data of two environments was brought together.',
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
      'Changes by hand to queues, schedules, locks, outboxes and jobs: who made them, and why. Kept for 90 days.',
    columns: {
      id: 'A number. Later decisions have higher ones.',
      at: 'When.',
      what: 'What was done, such as `pause-queue`.',
      name: 'The queue, schedule, lock or outbox. For jobs: their kind, or `jobs`.',
      job_id: 'The job that it enqueued or changed, or the message that it skipped. Null: none.',
      decided_by: 'Who did it. Null: the caller did not say.',
      why: 'The reason. Null: the caller gave none.',
      job_count:
        'Of a change to jobs: how many it has changed. Null until that is known. Of a change to a queue: how many limits it has set, or pauses it has ended.',
    },
    indexes: {
      decisions_name: 'Finds who paused a queue.',
      decisions_time: 'Finds rows to delete.',
    },
  },
  migrations: {
    about: 'One row for each migration that was applied.',
    columns: {
      id: 'The number at the start of the file name.',
      name: 'The file name.',
      checksum: 'SHA-256 of the file as it was released.',
      compatible_from:
        'Releases whose newest migration has this number or a higher one still work with the database.',
      applied_at: 'When it was applied.',
      release: 'The release that applied it. Null: another tool ran the exported file.',
    },
  },
}
