/**
 * The types of every statement's parameters and columns, as the server describes them on what the
 * migrations make. Written by `npx vitest run test/database/verify/verify.test.ts -u`, never by hand.
 */
export const EXPECTED_STATEMENTS: Readonly<Record<string, string>> = {
  allow_idling: '→ text',
  announce_ends: 'text → integer',
  announce_rerun: 'text → integer',
  announce_waits: 'text, text, text → integer',
  announce_worker: 'text → integer',
  append_logs: 'text, text → integer',
  append_rollups: 'text, text → integer',
  await_schedule: 'text → text',
  awaited_steps: 'text, integer → integer, boolean, text, text, text, text, text, text',
  begin_fire:
    'text → text, text, text, text, text, text, text, text, integer, double precision, double precision, text, double precision',
  bound_and_lock: 'text, text, integer, text → text, integer, text, boolean, text',
  bound_transaction: 'text → text, integer, text',
  break_lock: 'text, text, text, text, boolean → text',
  call_jobs: 'text, text, text, text, text → text, integer, text',
  cancel_children: 'text, integer, text, text, text, text → text, text, text, integer, text',
  cancel_jobs: 'text, text, text, text, text → text, text, text, integer, text',
  cancelled_runs: 'text → text, integer, text, boolean',
  check_bare_job: 'text → boolean',
  check_keys: 'text, text → text, text',
  check_suspensions: 'text, text, text, boolean, integer → integer, boolean',
  claim_handles:
    'text, text, text, integer, text, text, double precision, integer → text, integer, integer, text, text, integer, integer, double precision, double precision, text, double precision, double precision, text, text, text, boolean',
  claim_jobs:
    'text, text, text, integer, integer, text, text, integer, text, text, integer, double precision, text → text, text, text, text, text, text, text, boolean',
  claim_jobs_within_caps:
    'text, text, text, integer, integer, text, text, integer, text, text, integer, double precision, text → text, text, text, text, text, text, text, boolean',
  claim_limited_jobs:
    'text, text, text, text, text, text, integer, text, double precision, integer, text, text, integer, double precision, text → text, text, text, text, text, text, text, boolean, text',
  claimed_texts: 'text → text, text',
  clean_up_finished: 'text, integer, text, text, text → integer, integer, text',
  close_job_decision: 'integer, text, text →',
  complete_alike_runs: 'text[], integer, text, text, double precision → integer, text, text',
  complete_run: 'text, text, text, boolean → integer, text',
  complete_runs: 'text, text, text → integer, text, text',
  completed_kinds: 'text → text, text',
  confirm_starts: 'text, text → text, text',
  connection_counts: '→ integer, integer, integer, integer, integer, integer, integer',
  copy_job: 'text, text, text, text, text, text, text → text, text, boolean, text',
  copy_job_as:
    'text, text, integer, text, double precision, text, text, text, text, text, text → text, text, boolean, text',
  count_crashes: 'text → text, integer',
  count_deaths: 'text, text, text, text, text, double precision → double precision',
  count_finished: 'text, integer, text, text, text → integer, integer, text',
  count_queue_jobs:
    'text, text, text, text, text, text, text, text, double precision → double precision',
  crowded_queues: '→ text',
  current_role: '→ text',
  date_migrations: 'timestamp with time zone, text →',
  dead_kinds:
    'text, integer → text, text, integer, boolean, double precision, double precision, text, boolean, boolean, text',
  dead_rows: 'text, text → text, double precision, double precision, double precision, boolean',
  declare_limits: 'text, text, text → text',
  default_plans: '→ text',
  delete_consumer: 'text, text, text → text',
  described_statement: '→ text',
  due_jobs: 'text, integer → text, text, double precision, boolean, double precision',
  end_transaction: 'integer, text → boolean',
  ended_heads: 'text, text, integer → text, integer, text, text',
  ended_jobs: 'text → text',
  enqueue_alike_jobs:
    'text, text, smallint, text, text, text[], text, text, text, bigint, text → integer',
  enqueue_job: 'text, text, text, text, smallint, text, text, text, text, bigint, text →',
  enqueue_jobs: 'text, text, text → integer',
  enqueue_missing_jobs: 'text, text, text → text',
  enqueue_starting_job: 'text, text, text, text, smallint, text, text, text, bigint →',
  enqueue_starting_jobs: 'text, text, text → integer',
  enqueued_jobs: 'text, text → text',
  environments: '→ text',
  event_offset_of: 'text, text → double precision',
  expire_jobs: 'text, text → text, text, text, integer',
  expired_jobs: 'text, integer → text, text',
  expired_leases: 'text, integer → integer, double precision',
  explain_job:
    'text, text, text → text, text, text, text, double precision, double precision, text, text, text, boolean, text, integer, text, text, double precision, double precision, double precision, double precision, text, double precision, double precision, boolean, text, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision',
  extend_lease: 'text, double precision, text, integer, text → double precision',
  failed_schedules: 'integer, text → text, text, boolean, text, double precision',
  failure_groups:
    'text, integer, text, text, integer → text, text, text, text, text, integer, integer, integer, double precision, double precision, text, text, text, double precision',
  find_relatives: 'text → text, text',
  fire_schedules: 'text, text, text → text, text, text, text',
  first_event_since: 'text, double precision, integer, text → double precision, double precision',
  force_cancel_jobs: 'text, text, text, text, text → text, text, text, integer, text',
  forced_cancels: 'text, text → text, integer, text, text',
  forget_kind: 'text, text, text, text → boolean, text',
  forget_messages: 'text, integer → integer, text',
  forget_worker: 'text, text, text → text',
  free_refused: 'text, text, text, text, text → integer',
  get_declaration: 'text → text',
  get_job:
    'text, text → text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, text, text, text',
  get_schedule:
    'text → text, text, text, text, text, text, text, text, double precision, integer, boolean, integer, double precision, double precision, text, double precision',
  granted_privileges: 'text, text, text → text, text, boolean, text, text',
  growing_queues: 'text, text → text, double precision, double precision',
  halted_keys: 'text, integer → text, text, text, double precision, integer',
  held_leases: 'text, text → text, integer, double precision',
  held_locks: 'text, text → text, text, double precision',
  hold_queue: 'text, text, text → integer',
  hooks_among: 'text → text',
  idle_slots: '→ text, double precision',
  include_running_jobs: 'text, text → boolean',
  index_states: 'text, text, text → text, boolean, boolean, boolean',
  job_journal_newest:
    'text, text, text, integer → text, text, double precision, text, integer, integer, text, double precision, double precision, text, text, text, text, text, text, text, text, text',
  job_journal_oldest:
    'text, text, text, integer → text, text, double precision, text, integer, integer, text, double precision, double precision, text, text, text, text, text, text, text, text, text',
  job_rates: 'integer, text, double precision → text, text, text, text, text, text, text',
  job_rates_by_hour: 'integer, text, double precision → text, text, text, text, text, text, text',
  job_stats:
    'text, text, text → text, text, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, boolean, boolean, boolean, double precision, double precision, double precision',
  job_totals:
    'integer, text → text, text, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, text, text',
  jobs_in_cleanup: 'text → text',
  keep_consumer:
    'text, text, double precision, double precision, text, double precision → double precision',
  keep_follow_ups: 'text, integer, integer, text, text → text',
  kinds_in_queues: 'text, integer, integer → text, text, text',
  label_first: 'text, timestamp with time zone →',
  lagging_consumers:
    'text, integer, integer → text, text, boolean, double precision, double precision',
  lagging_sequences: 'boolean → text, text',
  lapsed_leases:
    'text, text, integer → text, integer, text, integer, text, integer, boolean, double precision, double precision, text',
  last_fired_jobs:
    'text, text → text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, text, text, text',
  late_schedules: 'text, integer → text, text, boolean, double precision',
  later_jobs: 'text, integer → text, text, double precision',
  latest_signal: 'text, text → double precision, text',
  leave_lock: 'text, text → text',
  limit_lock_wait: '→ text',
  limit_migration: 'text → text',
  list_children_newest:
    'text, text, text, text, integer, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, integer, integer, boolean → text, integer, text, integer, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, text, text, text',
  list_children_oldest:
    'text, text, text, text, integer, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, integer, integer, boolean → text, integer, text, integer, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, text, text, text',
  list_consumers: 'text, text → text, double precision, double precision, text',
  list_dead:
    'text, text, integer, text, text, text, text, text, text, text, text, text, integer, text → text, text, integer, text, integer, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, text, text, text',
  list_decisions:
    'text, text, text, integer → text, double precision, text, text, text, text, text, integer',
  list_fired_newest:
    'text, text, text, integer, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, integer, integer, boolean → text, integer, text, integer, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, text, text, text',
  list_fired_oldest:
    'text, text, text, integer, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, integer, integer, boolean → text, integer, text, integer, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, text, text, text',
  list_groups:
    'text, text, integer, text → text, double precision, double precision, double precision, boolean, double precision, text',
  list_ids_newest:
    'text, text, integer, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, integer, text, integer, boolean → text, integer, text, integer, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, text, text, text',
  list_ids_oldest:
    'text, text, integer, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, integer, text, integer, boolean → text, integer, text, integer, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, text, text, text',
  list_installations: 'integer → text, text',
  list_jobs_newest:
    'text, text, text, integer, text, text, text, text, text, text, boolean, text, text, text, text, text, integer, text, text, text, text, text, text, text, text, integer, boolean → text, integer, text, integer, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, text, text, text',
  list_jobs_oldest:
    'text, text, text, integer, text, text, text, text, text, text, boolean, text, text, text, text, text, integer, text, text, text, text, text, text, text, text, integer, boolean → text, integer, text, integer, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, text, text, text',
  list_keyed_newest:
    'text, text, text, integer, text, text, text, text, text, text, boolean, text, text, text, text, text, integer, text, text, text, text, text, text, text, text, integer, boolean → text, integer, text, integer, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, text, text, text',
  list_keyed_oldest:
    'text, text, text, integer, text, text, text, text, text, text, boolean, text, text, text, text, text, integer, text, text, text, text, text, text, text, text, integer, boolean → text, integer, text, integer, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, text, text, text',
  list_kinds: 'text, text → text, text, double precision, text',
  list_locks:
    'text, text, integer → text, text, double precision, double precision, double precision, integer',
  list_outboxes:
    'integer, integer → text, double precision, double precision, double precision, double precision, boolean, boolean',
  list_queues: '→ text, double precision, text, text, text, boolean',
  list_schedules:
    '→ text, text, text, text, text, text, text, text, double precision, integer, boolean, integer, double precision, double precision, text, double precision',
  list_signals: 'text, text, integer, integer → text, text, double precision, boolean',
  list_steps:
    'text, integer, integer, integer → integer, text, text, text, integer, integer, double precision, double precision, double precision, text, text, text, integer, integer, boolean',
  list_streams: '→ text, double precision, double precision, integer',
  list_workers:
    'text, text, text → text, double precision, double precision, boolean, boolean, boolean, integer, integer, text, text, text, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, text, text, text',
  live_catalogue: 'text, json, text → text, text, text, boolean',
  lock_environments: 'text → text',
  lock_indexes: 'bigint → boolean',
  lock_keys: 'text → integer',
  lock_lease: 'text, integer, text → integer',
  lock_living_lease: 'text, integer, text, text → integer',
  lock_migrations: 'bigint → text',
  long_runs: 'text, text → text, text, text, double precision, boolean, text',
  look_at_consumer: 'text, text → double precision, double precision, text, double precision',
  look_at_keys:
    'text, text → text, text, double precision, text, text, double precision, text, text, text, text, integer, integer, integer, boolean, double precision, double precision, double precision, text, text',
  look_before_mark: 'text, double precision → double precision, double precision',
  look_before_marks:
    'text, text, text → text, integer, integer, double precision, text, double precision, boolean',
  look_beside_workflows:
    'text, text → text, text, double precision, text, text, double precision, text, text, text, text, integer, integer, integer, boolean, double precision, double precision, double precision, text, text',
  lost_runs: 'text, integer, text, text, text → integer, double precision, text, text, boolean',
  lost_together: 'text → text, text, boolean, double precision, integer, integer',
  make_consumer: 'text, text → text',
  mark_fires: 'text, text, text, text, boolean → text',
  mark_follow_ups: 'text, text → text',
  mark_handled: 'text, integer, text, text → text',
  mark_outlived_lock: 'text, text, text, text → text',
  mark_overtaken: 'text → text',
  matching_children:
    'text, text, text, text, integer, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, integer → text, text',
  matching_follow_ups:
    'text, text, text, text, text, text, text, integer, integer → text, integer, integer, text',
  matching_ids:
    'text, text, integer, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, integer → text, text',
  matching_jobs:
    'text, text, text, integer, text, text, text, text, text, text, boolean, text, text, text, text, text, integer, text, text, text, text, text, text, text, text → text, text',
  matching_keyed:
    'text, text, text, integer, text, text, text, text, text, text, boolean, text, text, text, text, text, integer, text, text, text, text, text, text, text, text → text, text',
  matching_receivers:
    'text, text, text, integer, text, text, text, text, text, text, boolean, text, text, text, text, text, integer, text, text, text, text, text, text, text, text → text, text',
  merge_into_keys: 'text, text, text, text → text',
  merged_asks: 'text, text → text',
  messages_among: 'text → text, boolean',
  migration_history: '→ integer, text, text, integer, double precision, text',
  missing_rights: 'text, text → text',
  move_consumer:
    'double precision, text, text, double precision, double precision → double precision',
  newest_journals:
    'text, integer → text, text, double precision, text, integer, integer, text, double precision, double precision, text, text, text, text, text, text, text, text, text',
  next_due: 'text, text, text → double precision, boolean',
  next_due_by_queue: 'text, text, text → text, double precision',
  next_jobs:
    'text, text, integer → text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, text, text, text',
  note_stall: 'text, text, integer, text →',
  notify_channel: 'text, text → integer',
  notify_events: 'text → integer',
  notify_parents: 'text, text, text → integer',
  old_snapshots: '→ text, text, text, text, text, double precision, double precision',
  older_workers: 'text, integer → text',
  open_job_decision: 'text, text, text, text, text, text → text',
  open_transaction: 'integer, text → integer',
  order_message: 'text, text, text, text, boolean, text → integer',
  outlived_locks: 'text, integer → text, text, text, double precision',
  override_limits: 'text, text, text, text, text → text',
  pause_queue: 'text, text, text, text → text',
  pause_schedule: 'text, text, text, text → text',
  pending_hooks_among: 'text → text',
  place_beside_workflows: 'text, text, text, text → text',
  place_independent: 'text, text, text, text → text',
  place_keyed: 'text, text, text, text → text',
  place_unless_recorded: 'text, text, text, text → text, text, boolean, double precision',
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
  publish_events: 'text, text, boolean → integer',
  publish_kinds: 'text, text, boolean, text → text',
  queue_in_use: 'text → boolean',
  queue_stats:
    'text, text, text, text → text, text, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, double precision, boolean, boolean, boolean, double precision, double precision, double precision',
  queues_and_workers: 'text, integer, text, text → text, text',
  read_candidates:
    'text, boolean, text, text, text, text, text, text, integer, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, text, integer, boolean → text, text, text, text',
  read_claimed_jobs:
    'text, text, integer, text, text, integer, double precision, text → text, text, text, text, text, text, text',
  read_events:
    'text, double precision, integer → double precision, text, text, text, double precision',
  read_events_of_key:
    'text, text, double precision, integer → double precision, text, text, text, double precision',
  read_job_options: 'boolean, text, text → text, text, text, text, integer, boolean, text, text',
  read_log_newest: 'text, integer, integer, integer → double precision, integer, integer, text',
  read_log_oldest: 'text, integer, integer, integer → double precision, integer, integer, text',
  read_queues: '→ text, double precision, text, text',
  read_steps:
    'text[], text[] → text, text, integer, text, text, text, double precision, double precision, integer, integer, integer, integer, boolean, text, boolean, integer, integer, boolean, text, double precision, text, text, double precision, text, double precision, boolean',
  recent_runs:
    'text, text → text, double precision, double precision, double precision, double precision, double precision, double precision, boolean, double precision',
  record_migration: 'integer, text, text, integer, timestamp with time zone, text →',
  recover_runs: 'text, text, text, text, text → text, integer, text, text, text, text, text',
  redrive_jobs: 'text, text, text, boolean, text, boolean, boolean, text, text, text → text',
  refusals_before: 'text[], text → text, integer',
  refused_inputs: 'text, text, text, text → text, text',
  register_schedule:
    'text, text, text, text, text, text, text, text, text, text, text, double precision, double precision, double precision, integer, integer, boolean → text',
  relabel: 'text, timestamp with time zone → text',
  related_jobs: 'text → text, text, integer, boolean, text',
  release_consumer: 'text, text, double precision, double precision, boolean → integer',
  release_locks: 'text, text, boolean → text, text',
  release_reruns: 'text, text → integer, boolean',
  release_reruns_of: 'text, text, text → integer, boolean',
  release_suspensions: 'text →',
  remove_jobs:
    'text, text, text, text, text, text, text → text, text, text, text, text, boolean, text',
  remove_links: 'text → integer',
  remove_schedule: 'text, text, text, text → text',
  renew_leases: 'text, text, text → text, integer, double precision',
  renew_locks: 'text, text → text, text, double precision',
  reopen_children: 'text, text, integer, integer, integer, integer → text, integer, text',
  reported_workers: 'text, integer → text, double precision, boolean, integer, text, text',
  reschedule_jobs:
    'text, text, text, text, double precision, integer, text, text, text, text → text, text, boolean',
  resetting_schedules: 'integer → text, text, text, integer, double precision',
  restart_job: 'text, text, integer, text, text → text',
  restricted_queues:
    'text, text → text, text, text, text, text, double precision, double precision, double precision, boolean, text',
  resume_queue: 'text, text, boolean, text, text → text',
  resume_schedule: 'text, text, integer, text, text, text → text',
  retriable_jobs:
    'text, text → text, text, integer, text, text, boolean, text, integer, text, boolean, boolean, text, text',
  retrying_kinds: 'text, integer → text, integer',
  run_times: 'text, text, integer → text, double precision, text, text',
  running_by_worker: 'text → text, text, text, integer, text, double precision',
  sample_backlog: 'text → integer',
  sample_clock: '→ double precision',
  save_carry: 'text, integer, text, text → text',
  save_follow_ups: 'text, integer, text, integer, text, text → text',
  save_offset: 'text, text, double precision → double precision, boolean',
  save_progress: 'text, text → text',
  save_step:
    'text, text, text, text, text, text, integer, integer, integer, boolean, text, text, integer, boolean, text, bigint, text, integer, text → text, integer, text',
  save_steps: 'text, text, text → text, integer, text',
  scan_children: 'text, text, integer, integer → text, text, integer, text, text, integer',
  scan_ended_newest: 'text, text, text, integer → integer, text, text',
  scan_ended_oldest: 'text, text, text, integer → integer, text, text',
  scan_jobs_newest:
    'text, text, boolean, text, text, text, text, text, text, text, integer → integer, text, text',
  scan_jobs_oldest:
    'text, text, boolean, text, text, text, text, text, text, text, integer → integer, text, text',
  scan_source_newest:
    'text, text, boolean, text, text, text, text, text, text, text, text, text, integer, text, text → integer, text, text',
  scan_source_oldest:
    'text, text, boolean, text, text, text, text, text, text, text, text, text, integer, text, text → integer, text, text',
  schedule_options: 'text → text, integer, double precision',
  schedules_of_kinds: 'text → text, text, integer, integer',
  seek_queues:
    'text, text, integer, text, text → text, text, integer, boolean, integer, double precision, text, double precision',
  send_messages: 'text, text, text → text',
  send_signals:
    'text, boolean, text, text, boolean, text, text, text, text → integer, integer, integer',
  sequence_events:
    'text, double precision, integer, text, boolean → integer, boolean, double precision, double precision, double precision',
  server_facts:
    '→ text, integer, boolean, boolean, text, text, text, text, text, text, text, text, text, boolean, double precision',
  set_queue_defaults: 'text, text, text, text, text → text',
  settle_run: 'text, text, text, text, text → text, integer, text, text, text, text, text',
  settle_runs: 'text, text, text, text, text → integer, text, text',
  settled_runs: 'text, text → text, integer',
  skip_halted: 'text, text, text, text, text, text → text',
  soonest_schedules:
    'text, boolean, integer → text, text, text, text, text, text, text, text, double precision, integer, boolean, integer, double precision, double precision, text, double precision',
  start_delays: 'text, text → text, double precision',
  still_pending: 'text → text, text, text',
  stray_leases:
    'text, text → text, integer, text, integer, text, integer, boolean, double precision, double precision, text',
  stream_ends: 'text → double precision, double precision',
  stuck_waits:
    'integer, text → text, integer, boolean, text, double precision, double precision, text',
  sum_rollups: 'text, integer → integer',
  sum_time_steps: 'text, integer → integer',
  supersede_jobs: 'text, text → text, text, text, integer, text',
  take_consumer: 'text, text, text, text, double precision → double precision',
  take_follow_ups: 'text → integer, text',
  take_lock:
    'text, text, text, text, double precision, text, text, text → double precision, double precision, double precision, integer',
  take_turns: 'integer, text, text, text → integer, integer, boolean, boolean',
  tell_worker:
    'text, text, text, text, integer, integer, text, text, integer, text, integer → text',
  throttle_ask: 'text, text, text, text → text, text, boolean, double precision',
  time_series:
    'integer, integer, text, text, text → double precision, double precision, double precision, double precision, text, text, integer, boolean',
  trim_events:
    'text, double precision, double precision, integer, text → integer, double precision',
  trim_journal: 'text, integer, integer → integer, text',
  undeclared_schedules: 'text, text → text',
  unlock_indexes: 'bigint → boolean',
  waiting_levels: 'text, text, text → text, integer, integer',
  waiting_queues: 'text, text, integer → text',
  waiting_streams: '→ text',
  wake_again: 'text, text, text → integer',
  wake_jobs: 'text, text, integer, text, text → integer, text, integer, integer, text, boolean',
  worker_connections: 'integer, text → integer, double precision, double precision',
  worker_replicas: 'text, text → text',
  write_job_options: 'text, text, text, text, text → text',
  written_times: '→ double precision, double precision',
}
