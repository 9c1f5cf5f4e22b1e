/** Written by `npx vitest run test/database/verify/verify.test.ts -u`, never by hand. */
export const A_TO_L: Readonly<Record<string, string>> = {
  acknowledge_jobs: 'text, text, text, text, text, text, text → text, boolean, text',
  allow_idling: '→ text',
  announce_ends: 'text → integer',
  announce_rerun: 'boolean, text → integer',
  announce_slots: 'text → integer',
  announce_waits: 'text, text, text → integer',
  announce_worker: 'text → integer',
  append_logs: 'text, text → integer',
  append_outputs: 'text, text, text, text → integer, text, integer, double precision',
  append_rollups: 'text, text → integer',
  await_schedule: 'text → text',
  awaited_steps: 'text, integer → integer, boolean, text, text, text, text, text, text',
  begin_fire:
    'text → text, text, text, text, text, text, text, text, integer, double precision, double precision, text, double precision',
  blocked_messages: 'text → integer, boolean, text',
  bound_and_lock: 'text, text, integer, text → text, integer, text, boolean, text',
  bound_transaction: 'text → text, integer, text',
  break_lock: 'text, text, double precision, text, text, boolean → text',
  bypassed_policies: 'text, text → text',
  call_jobs: 'text, text, text, text, boolean, text → text, integer, text',
  cancel_children: 'text, integer, text, text, text, text → text, text, text, integer, text',
  cancel_jobs: 'text, text, text, text, text → text, text, text, integer, text',
  cancelled_runs: 'text → text, integer, text, boolean',
  check_and_lock: 'text, integer, text → text',
  check_bare_job: 'text → boolean',
  check_keys: 'text, text → text, text',
  check_suspensions: 'text, text, text, boolean, integer → integer, boolean',
  check_waiting_jobs: 'text, text → text, boolean, double precision',
  claim_handles:
    'text, text, text, integer, text, text, double precision, integer → text, integer, integer, text, text, integer, integer, double precision, double precision, text, double precision, double precision, text, text, text, boolean',
  claim_jobs:
    'text, text, text, integer, integer, text, text, integer, text, text, integer, double precision, text → text, text, text, text, text, text, text, boolean',
  claim_jobs_within_caps:
    'text, text, text, integer, integer, text, text, integer, text, text, integer, double precision, text → text, text, text, text, text, text, text, boolean',
  claim_limited_jobs:
    'text, text, text, text, integer, text, text, integer, integer, text, double precision, integer, text, text, integer, double precision, text → text, text, text, text, text, text, text, boolean, boolean, boolean, text',
  claim_metered_jobs:
    'text, text, text, text, integer, text, text, integer, integer, text, double precision, integer, text, text, integer, double precision, text → text, text, text, text, text, text, text, boolean, boolean, boolean, text',
  claim_slot_jobs:
    'text, text, text, text, text, integer, text, text, integer, integer, text, double precision, integer, text, text, integer, double precision, text → text, text, text, text, text, text, text, boolean, boolean, boolean, text',
  claimed_texts: 'text → text, text',
  clean_up_finished: 'text, integer, text, text, text → integer, integer, text',
  close_job_decision: 'integer, text, text →',
  complete_alike_runs: 'text[], integer, text, text, double precision → integer, text, text',
  complete_run: 'text, text, text, boolean → integer, text',
  complete_runs: 'text, text, text → integer, text, text',
  completed_kinds: 'text → text, text',
  confirm_starts: 'text, text → text, text',
  connection_counts: '→ integer, integer, integer, integer, integer, integer, integer',
  copied_functions: 'text, text, text → text',
  copy_job: 'text, text, text, text, text, text, text, boolean → text, text, boolean, text',
  copy_job_as:
    'text, text, text, integer, text, double precision, text, text, text, text, text, text, boolean → text, text, boolean, text',
  count_crashes: 'text → text, integer',
  count_deaths: 'text, text, text, text, text, double precision → double precision',
  count_finished: 'text, integer, text, text, text → integer, integer, text',
  count_queue_jobs:
    'text, text, text, text, text, text, text, text, double precision → double precision',
  crowded_queues: '→ text',
  current_role: '→ text',
  date_migrations: 'timestamp with time zone, text →',
  dead_kinds:
    'text, integer → text, text, text, text, boolean, boolean, integer, boolean, double precision, double precision, text, boolean, boolean, text',
  dead_rows: 'text, text → text, double precision, double precision, double precision, boolean',
  declare_limits: 'text, text, text → text',
  default_plans: '→ text',
  delete_consumer: 'text, text, text → text',
  described_statement: '→ text',
  detach_children: 'text → integer',
  due_jobs: 'text, integer → text, text, double precision, boolean, boolean, double precision',
  due_probes: 'text, text, text → text, integer, integer, double precision',
  due_slots: 'text, text, text, text, text, integer → text, text, double precision',
  end_transaction: 'integer, text → boolean',
  ended_heads: 'text, text, integer → text, integer, text, text',
  ended_jobs: 'text → text',
  enqueue_alike_jobs:
    'text, text, smallint, text, text, text[], text, text, text, bigint, boolean, text → integer',
  enqueue_job: 'text, text, text, text, smallint, text, text, text, text, bigint, text, boolean →',
  enqueue_job_cached:
    'text, text, text, text, smallint, text, text, text, text, bigint, text, boolean → text',
  enqueue_jobs: 'text, text, boolean, text → integer',
  enqueue_missing_jobs: 'text, text, boolean, text → text',
  enqueue_starting_job: 'text, text, text, text, smallint, text, text, text, bigint →',
  enqueue_starting_jobs: 'text, text, boolean, text → integer',
  enqueued_jobs: 'text, text → text',
  environments: '→ text',
  erase_child_outputs: 'text → text',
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
  finished_indexes: '→ text, text, boolean, boolean, double precision',
  fire_schedules: 'text, text, boolean, text → text, text, text, text',
  first_event_since: 'text, double precision, integer, text → double precision, double precision',
  first_lease_end: 'text → text, text, double precision',
  force_cancel_jobs: 'text, text, text, text, text → text, text, text, integer, text',
  forced_cancels: 'text, text → text, integer, text, text',
  forget_kind: 'text, text, text, text → boolean, text',
  forget_messages: 'text, integer → integer, text',
  forget_worker: 'text, text, text → text',
  free_refused: 'text, text, text, text, boolean, text → integer',
  full_start_state: 'text, text, text → text, text, text, boolean',
  get_declaration: 'text → text',
  get_job:
    'text, text → text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, double precision, text, text, text, text, text',
  get_schedule:
    'text → text, text, text, text, text, text, text, text, double precision, integer, boolean, integer, double precision, double precision, text, double precision',
  granted_privileges: 'text, text, text → text, text, boolean, text, text',
  growing_queues: 'text, text → text, double precision, double precision',
  halted_keys: 'text, integer → text, text, text, double precision, integer',
  held_leases: 'text, text → text, integer, double precision, integer',
  held_locks: 'text, text → text, text, double precision',
  hidden_kinds: 'text, text, text → text, text, double precision, double precision',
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
    'text, text → text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, double precision, text, text, text, text, text',
  late_schedules: 'text, integer → text, text, boolean, double precision',
  later_jobs: 'text, integer → text, text, double precision',
  latest_signal: 'text, text → double precision, text',
  leave_lock: 'text, text → text',
  limit_lock_wait: '→ text',
  limit_migration: 'text → text',
  list_by_kind_newest:
    'text, text, text, text, integer, text, text, text, text, text, boolean, text, text, boolean, text, text, text, text, text, integer, text, text, text, text, text, text, text, text, integer, boolean → text, integer, text, integer, text, boolean, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, double precision, text, text, text, text, text',
  list_by_kind_oldest:
    'text, text, text, text, integer, text, text, text, text, text, boolean, text, text, boolean, text, text, text, text, text, integer, text, text, text, text, text, text, text, text, integer, boolean → text, integer, text, integer, text, boolean, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, double precision, text, text, text, text, text',
  list_by_queue_newest:
    'text, text, text, text, integer, text, text, text, text, text, boolean, text, text, boolean, text, text, text, text, text, integer, text, text, text, text, text, text, text, text, integer, boolean → text, integer, text, integer, text, boolean, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, double precision, text, text, text, text, text',
  list_by_queue_oldest:
    'text, text, text, text, integer, text, text, text, text, text, boolean, text, text, boolean, text, text, text, text, text, integer, text, text, text, text, text, text, text, text, integer, boolean → text, integer, text, integer, text, boolean, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, double precision, text, text, text, text, text',
  list_children_newest:
    'text, text, text, text, integer, text, text, text, text, text, text, text, text, text, boolean, text, text, text, text, text, text, text, text, text, text, text, text, integer, integer, boolean → text, integer, text, integer, text, boolean, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, double precision, text, text, text, text, text',
  list_children_oldest:
    'text, text, text, text, integer, text, text, text, text, text, text, text, text, text, boolean, text, text, text, text, text, text, text, text, text, text, text, text, integer, integer, boolean → text, integer, text, integer, text, boolean, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, double precision, text, text, text, text, text',
  list_consumers: 'text, text → text, double precision, double precision, text',
  list_dead:
    'text, text, integer, text, text, text, text, text, text, text, text, text, integer, text → text, text, integer, text, integer, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, double precision, text, text, text, text, text',
  list_decisions:
    'text, text, text, integer → text, double precision, text, text, text, text, text, integer',
  list_fired_newest:
    'text, text, text, integer, text, text, text, text, text, text, text, text, text, text, boolean, text, text, text, text, text, text, text, text, text, text, text, integer, integer, boolean → text, integer, text, integer, text, boolean, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, double precision, text, text, text, text, text',
  list_fired_oldest:
    'text, text, text, integer, text, text, text, text, text, text, text, text, text, text, boolean, text, text, text, text, text, text, text, text, text, text, text, integer, integer, boolean → text, integer, text, integer, text, boolean, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, double precision, text, text, text, text, text',
  list_groups:
    'text, text, integer, text → text, double precision, double precision, double precision, boolean, double precision, text',
  list_ids_newest:
    'text, text, integer, text, text, text, text, text, text, text, text, text, text, boolean, text, text, text, text, text, text, text, text, text, text, text, text, integer, text, integer, boolean → text, integer, text, integer, text, boolean, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, double precision, text, text, text, text, text',
  list_ids_oldest:
    'text, text, integer, text, text, text, text, text, text, text, text, text, text, boolean, text, text, text, text, text, text, text, text, text, text, text, text, integer, text, integer, boolean → text, integer, text, integer, text, boolean, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, double precision, text, text, text, text, text',
  list_installations: 'integer → text, text',
  list_jobs_newest:
    'text, text, text, integer, text, text, text, text, text, text, boolean, text, text, boolean, text, text, text, text, text, integer, text, text, text, text, text, text, text, text, integer, boolean, boolean → text, integer, text, integer, text, boolean, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, double precision, text, text, text, text, text',
  list_jobs_oldest:
    'text, text, text, integer, text, text, text, text, text, text, boolean, text, text, boolean, text, text, text, text, text, integer, text, text, text, text, text, text, text, text, integer, boolean, boolean → text, integer, text, integer, text, boolean, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, double precision, text, text, text, text, text',
  list_keyed_newest:
    'text, text, text, integer, text, text, text, text, text, text, boolean, text, text, boolean, text, text, text, text, text, integer, text, text, text, text, text, text, text, text, integer, boolean → text, integer, text, integer, text, boolean, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, double precision, text, text, text, text, text',
  list_keyed_oldest:
    'text, text, text, integer, text, text, text, text, text, text, boolean, text, text, boolean, text, text, text, text, text, integer, text, text, text, text, text, text, text, text, integer, boolean → text, integer, text, integer, text, boolean, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, double precision, text, text, text, text, text',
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
    'text, text, text → text, double precision, double precision, boolean, boolean, boolean, integer, integer, text, text, text, text, text, text, integer, text, text, text, text, double precision, text, double precision, text, text, integer, integer, text, double precision, boolean, double precision, text, double precision, double precision, double precision, double precision, double precision, text, double precision, double precision, double precision, text, text, text, text, text, double precision, text, text, text, text, text',
  live_catalogue: 'text, text, text → text, text, text, boolean',
  lock_environments: 'text → text',
  lock_holders:
    'text, text, text, text, text → text, integer, text, text, text, double precision, text',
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
}
