/** Written by `npx vitest run test/database/verify/verify.test.ts -u`, never by hand. */
export const M_TO_Z: Readonly<Record<string, string>> = {
  make_consumer: 'text, text → text',
  mark_fires: 'text, text, text, text, boolean → text',
  mark_follow_ups: 'text, text → text',
  mark_handled: 'text, integer, text, text → text',
  mark_outlived_lock: 'text, text, text, text → text',
  mark_overtaken: 'text → text',
  matching_carries: 'text, text, text, text, text, text, text → text, boolean',
  matching_children:
    'text, text, text, text, integer, text, text, text, text, text, text, text, text, text, boolean, text, text, text, text, text, text, text, text, text, text, text, text, integer → text, text',
  matching_follow_ups:
    'text, text, text, text, text, text, text, integer, integer → text, integer, integer, text',
  matching_ids:
    'text, text, integer, text, text, text, text, text, text, text, text, text, text, boolean, text, text, text, text, text, text, text, text, text, text, text, text, integer → text, text',
  matching_jobs:
    'text, text, text, integer, text, text, text, text, text, text, boolean, text, text, boolean, text, text, text, text, text, integer, text, text, text, text, text, text, text, text → text, text',
  matching_keyed:
    'text, text, text, integer, text, text, text, text, text, text, boolean, text, text, boolean, text, text, text, text, text, integer, text, text, text, text, text, text, text, text → text, text',
  matching_receivers:
    'text, text, text, integer, text, text, text, text, text, text, boolean, text, text, boolean, text, text, text, text, text, integer, text, text, text, text, text, text, text, text → text, text',
  merge_into_keys: 'text, text, text, boolean, text → text',
  merged_asks: 'text, text → text',
  messages_among: 'text → text, boolean',
  migration_history: '→ integer, text, text, integer, double precision, text',
  missing_rights: 'text, text → text',
  move_children: 'text, text → text',
  move_consumer:
    'double precision, text, text, double precision, double precision → double precision',
  move_postponed: 'text, boolean, text → integer',
  newest_journals:
    'text, integer → text, text, double precision, text, integer, integer, text, double precision, double precision, text, text, text, text, text, text, text, text, text',
  next_due: 'text, text, text → double precision, boolean',
  next_due_by_queue: 'text, text, text → text, double precision',
  next_jobs:
    'text, text, integer → text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, double precision, text, text, text, text, text',
  next_run:
    'text → text, integer, text, text, integer, integer, boolean, double precision, double precision, text, text, text, text',
  note_stall: 'text, text, integer, text →',
  notify_channel: 'text, text → integer',
  notify_events: 'text → integer',
  notify_parents: 'text, text, boolean, text → integer',
  offer_slots: 'text, text → integer, text',
  old_snapshots: '→ text, text, text, text, text, double precision, double precision',
  older_workers: 'text, integer → text',
  open_job_decision: 'text, text, text, text, text, text → text',
  open_transaction: 'integer, text → integer',
  order_message: 'text, text, text, text, boolean, text → integer',
  outlived_locks: 'text, integer → text, text, text, double precision, double precision',
  override_limits: 'text, text, text, text, text → text',
  pause_queue: 'text, text, text, text → text',
  pause_schedule: 'text, text, text, text → text',
  pending_hooks_among: 'text → text',
  place_beside_workflows: 'text, text, text, boolean, text → text',
  place_independent: 'text, text, text, boolean, text → text',
  place_keyed: 'text, text, text, boolean, text → text',
  place_unless_recorded: 'text, text, text, boolean, text → text, text, boolean, double precision',
  places_of_jobs: 'text → text, text',
  poll_all: 'text, text, text, text → double precision, boolean, text, double precision',
  preview_jobs: 'integer, text → text, text, text, text, integer',
  prune_decisions: 'text, integer → integer',
  prune_jobs: 'text, integer → integer',
  prune_leftovers: 'text, integer → integer, text',
  prune_limits: 'text, integer → integer',
  prune_lock_waiters: 'text, integer → integer',
  prune_locks: 'text, integer → integer',
  prune_rollup_hours: 'text, integer → integer',
  prune_rollup_minutes: 'text, integer → integer',
  prune_schedules: 'text, text → text',
  prune_throttles: 'text, integer → integer',
  prune_time_series: 'text, integer → integer',
  publish_events: 'text, text, boolean, boolean → integer',
  publish_kinds: 'text, text, boolean, text → text',
  queue_backlog:
    'text, text → text, double precision, double precision, double precision, integer, integer, double precision, double precision, double precision',
  queue_in_use: 'text → boolean',
  queue_stats:
    'text, text, text, text → text, text, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, boolean, boolean, boolean, double precision, double precision, double precision',
  queues_and_workers: 'text, integer, text, text → text, text',
  quota_use:
    'text, text, text, double precision → double precision, double precision, double precision, integer, double precision',
  rank_groups:
    'text, text, integer, integer → text, double precision, double precision, double precision, boolean, double precision, text',
  read_candidates:
    'text, boolean, text, text, text, text, text, text, integer, text, text, text, text, text, text, text, text, text, text, boolean, text, text, text, text, text, text, text, text, text, text, text, text, integer, boolean → text, text, text, text',
  read_child_inputs: 'text, text, integer, integer → text, integer, integer, text, text',
  read_claimed_jobs:
    'text, text, integer, text, text, integer, double precision, text → text, text, text, text, text, text, text',
  read_events:
    'text, double precision, integer → double precision, text, text, text, double precision',
  read_events_of_key:
    'text, text, double precision, integer → double precision, text, text, text, double precision',
  read_job_options: 'boolean, text, text → text, text, text, text, integer, boolean, text, text',
  read_log_newest: 'text, integer, integer, integer → double precision, integer, integer, text',
  read_log_oldest: 'text, integer, integer, integer → double precision, integer, integer, text',
  read_output_history:
    'text, integer, boolean → text, integer, double precision, text, text, text, integer, integer',
  read_outputs:
    'text, integer → integer, text, double precision, text, text, text, boolean, text, text, boolean',
  read_queues: '→ text, double precision, text, text, text, text',
  read_steps:
    'text[], text[] → text, text, integer, text, text, text, double precision, double precision, integer, integer, integer, integer, boolean, text, boolean, integer, integer, boolean, text, double precision, text, text, double precision, text, double precision, boolean, text',
  recent_deaths:
    'text, integer, text → text, double precision, double precision, double precision, double precision',
  recent_runs:
    'text, text → text, double precision, double precision, double precision, double precision, double precision, double precision, boolean, double precision',
  record_migration: 'timestamp with time zone, text, text →',
  recover_runs:
    'text, text, text, text, boolean, text → text, integer, text, text, text, text, text',
  redrive_jobs: 'text, text, text, boolean, text, boolean, boolean, text, text, text → text',
  refusals_before: 'text[], text → text, integer',
  refused_inputs: 'text, text, text, text → text, text',
  refused_queues: 'text → text, text, text, double precision, double precision',
  register_schedule:
    'text, text, text, text, text, text, text, text, text, text, text, double precision, double precision, double precision, integer, integer, boolean → text',
  relabel: 'text, timestamp with time zone → text',
  related_jobs: 'text → text, text, integer, boolean, text',
  relay_hints: 'text, integer → text',
  release_consumer: 'text, text, double precision, double precision, boolean → integer',
  release_locks: 'text, text, boolean → text, text',
  release_reruns: 'text, boolean, text → integer, boolean',
  release_reruns_of: 'text, text, boolean, text → integer, boolean',
  release_suspensions: 'text →',
  remove_jobs:
    'text, text, text, text, text, text, text → text, text, text, text, text, boolean, boolean, text',
  remove_links: 'text → integer',
  remove_schedule: 'text, text, text, text → text',
  renew_leases: 'text, text, text → text, integer, double precision',
  renew_locks: 'text, text → text, text, double precision',
  reopen_children: 'text, text, integer, integer, integer, integer, integer → text, integer, text',
  reported_workers: 'text, integer → text, double precision, boolean, integer, text, text',
  reschedule_jobs:
    'text, text, text, text, double precision, integer, text, text, text, boolean, text → text, text, boolean',
  resetting_schedules: 'integer → text, text, text, integer, double precision',
  restart_job: 'text, text, integer, text, text → text',
  restricted_queues:
    'text, text → text, text, text, text, text, double precision, double precision, double precision, double precision, boolean, text',
  resume_queue: 'text, text, boolean, text, text → text',
  resume_schedule: 'text, text, integer, text, text, text → text',
  retriable_jobs:
    'text, text → text, text, integer, text, text, boolean, text, integer, text, boolean, boolean, text, text',
  retrying_kinds: 'text, integer → text, integer',
  run_periods:
    'text, text, text, text → text, double precision, double precision, double precision, double precision, double precision, double precision',
  run_times: 'text, text, integer → text, double precision, text, text',
  running_by_worker: 'text → text, text, text, integer, text, double precision',
  sample_backlog: 'text → integer',
  sample_clock: '→ double precision, boolean',
  save_carry: 'text, integer, text, text → text',
  save_follow_ups: 'text, integer, text, integer, text, text → text',
  save_offset: 'text, text, double precision → double precision, boolean',
  save_progress: 'text, text → text',
  save_step:
    'text, text, text, text, text, text, integer, integer, integer, boolean, text, text, integer, boolean, text, bigint, text, integer, text → text, integer, text',
  save_steps: 'text, text, text → text, integer, text',
  scan_children: 'text, text, integer, integer → text, text, integer, text, text, integer',
  scan_ended_newest: 'text, boolean, text, text, integer → integer, text, text, text',
  scan_ended_oldest: 'text, boolean, text, text, integer → integer, text, text, text',
  scan_jobs_newest:
    'text, text, boolean, text, text, text, text, text, boolean, text, text, integer → integer, text, text, text',
  scan_jobs_oldest:
    'text, text, boolean, text, text, text, text, text, boolean, text, text, integer → integer, text, text, text',
  scan_source_newest:
    'text, text, boolean, text, text, text, text, text, boolean, text, text, text, text, integer, text, text → integer, text, text, text',
  scan_source_oldest:
    'text, text, boolean, text, text, text, text, text, boolean, text, text, text, text, integer, text, text → integer, text, text, text',
  schedule_options: 'text → text, integer, double precision',
  schedules_of_kinds: 'text → text, text, integer, integer',
  seek_queues:
    'text, text, integer, text, text → text, text, integer, boolean, integer, double precision, text, double precision',
  send_messages: 'text, text, boolean, text → text',
  send_signals:
    'text, boolean, text, text, boolean, text, text, text, boolean, text → integer, integer, integer',
  sequence_events:
    'text, double precision, integer, text, boolean → integer, boolean, double precision, double precision, double precision',
  server_facts:
    '→ text, integer, boolean, boolean, boolean, text, text, text, text, text, text, text, text, text, boolean, double precision',
  set_queue_defaults: 'text, text, text, text, text → text',
  settle_run: 'text, text, text, text, boolean, text → text, integer, text, text, text, text, text',
  settle_runs: 'text, text, text, text, boolean, text → integer, text, text',
  settled_runs: 'text, text → text, integer',
  skip_halted: 'text, text, text, text, text, text → text',
  skipped_hooks: '→ text, text, integer, text, double precision',
  skipped_triggers: 'text, text → text, text, boolean',
  snapshot_holders: 'text → text, integer, text, text, text, double precision, text',
  soonest_schedules:
    'text, boolean, integer → text, text, text, text, text, text, text, text, double precision, integer, boolean, integer, double precision, double precision, text, double precision',
  start_delays: 'text, text, text → text, double precision',
  start_state: 'text, text → text, text, text, boolean',
  still_pending: 'text → text, text, text',
  stranded_messages: '→ text, text, integer, text',
  stray_leases:
    'text, text → text, integer, text, integer, text, integer, boolean, double precision, double precision, text',
  stream_ends: 'text → double precision, double precision',
  stuck_waits:
    'integer, text, text → text, integer, boolean, boolean, text, double precision, double precision, text',
  sum_rollups: 'text, integer → integer',
  sum_time_steps: 'text, integer → integer',
  supersede_jobs: 'text, text → text, text, text, integer, text',
  take_consumer: 'text, text, text, text, double precision → double precision',
  take_follow_ups: 'text → integer, text',
  take_lock:
    'text, text, text, text, double precision, text, text, text → double precision, double precision, double precision, integer',
  take_turns: 'integer, text, text, boolean, text → integer, integer, boolean, boolean',
  tell_worker:
    'text, text, text, text, integer, integer, text, text, integer, text, integer → text',
  throttle_ask: 'text, text, text, boolean, text → text, text, boolean, double precision',
  time_series:
    'integer, integer, text, text, text → double precision, double precision, double precision, double precision, text, text, integer, boolean',
  trim_events:
    'text, double precision, double precision, integer, text → integer, double precision',
  trim_journal: 'text, integer, integer → integer, text',
  undeclared_schedules: 'text, text → text',
  unlock_indexes: 'bigint → boolean',
  waiting_commits: '→ integer',
  waiting_levels: 'text, text, text → text, integer, integer',
  waiting_queues: 'text, text, integer → text',
  waiting_streams: '→ text',
  wake_again: 'text, text, boolean, text → integer',
  wake_jobs:
    'text, text, integer, boolean, text, text → integer, text, integer, integer, text, boolean',
  worker_connections: 'integer, text → integer, double precision, double precision',
  worker_replicas: 'text, text → text',
  write_job_options: 'text, text, text, text, boolean, text → text',
  written_times: '→ double precision, double precision',
}
