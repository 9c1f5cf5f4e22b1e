/**
 * What each migration made that still is as it made it. Written by
 * `npx vitest run test/database/verify/expected-catalogue.test.ts -u`, never by hand.
 */
export const EXPECTED_CATALOGUE: Readonly<Record<number, Readonly<Record<string, string>>>> = {
  1: {
    'function enqueue':
      'kind text, payload json, queue text, priority integer, due_at timestamp with time zone, id text returns text',
  },
  5: {
    'function sequence_events':
      'of_stream text, after_place bigint, most integer, at_instant timestamp with time zone, is_announced boolean, OUT moved integer, OUT skipped boolean, OUT head bigint, OUT head_place bigint returns record',
  },
  6: {
    'function line_up_message': ' returns trigger',
  },
  14: {
    'function readable': 'document json returns json',
  },
  31: {
    'function enqueue_hook': ' returns trigger',
  },
  36: {
    'function queue_capacity':
      'of_queue text, names text[], at_instant timestamp with time zone, takes_lock boolean returns record',
    'function save_limit_usage':
      'name text, tokens_left double precision, at_instant timestamp with time zone, first_end timestamp with time zone, refill_ms double precision returns boolean',
  },
  37: {
    'function enqueue_in_group':
      'group_name text, kind text, payload json, queue text, priority integer, due_at timestamp with time zone, id text returns text',
  },
  38: {
    'function payload_contains': 'payload json, pattern jsonb returns boolean',
  },
  51: {
    'function check_key': ' returns trigger',
    'function claimed_job_of_key': 'of_kind text, of_key text, new_id text returns text',
    'function lock_keys': 'locks json returns integer',
  },
  52: {
    'function add_declaration':
      'new_id text, of_kind text, declared jsonb, at_instant timestamp with time zone returns void',
    'function apply_declarations': 'at_instant timestamp with time zone, actor text returns void',
    'function expire_publishers': 'at_instant timestamp with time zone returns boolean',
    'function forget_kind':
      'of_kind text, at_instant timestamp with time zone, actor text, reason text returns record',
    'function has_jobs_in': 'of_queue text, of_kind text returns boolean',
    'function publish_kinds':
      'publisher text, declarations jsonb, one_off boolean, at_instant timestamp with time zone returns text',
    'function store_declared_limits':
      'of_queue text, limits jsonb, by_kinds text[], at_instant timestamp with time zone, actor text, reason text returns void',
    'function strictest_limits': 'candidates jsonb[] returns jsonb',
  },
  53: {
    'function checked_name': 'what text, value text returns text',
    'function duration_ms': 'value jsonb, min_ms integer, max_days integer returns numeric',
    'function hook_fields': 'declaration jsonb returns text',
    'function number_between':
      'value jsonb, min numeric, max numeric, is_integer boolean returns numeric',
    'function policy_fields': 'settings jsonb returns text',
    'function read_backoff': 'backoff jsonb returns jsonb',
    'function read_call':
      'options jsonb, computed jsonb, OUT settings jsonb, OUT chosen_field text returns record',
    'function read_dedup': 'mode jsonb, scope text, on_duplicate text, due text returns jsonb',
    'function read_defaults': 'defaults json returns jsonb',
    'function read_option': 'name text, value jsonb returns jsonb',
    'function reject_argument': 'name text, value text, fix text returns void',
    'function truncate_text': 'value text, max_bytes integer returns text',
  },
  54: {
    'function announce_job':
      'queue text, due_at timestamp with time zone, reason text returns void',
    'function expire_key': 'job record, at timestamp with time zone returns void',
    'function find_key': 'job record, at timestamp with time zone, is_live boolean returns record',
    'function is_own_write': 'row_xmin xid returns boolean',
    'function job_of_id': 'of_id text returns text',
    'function merge_job':
      'job record, pending record, before record, mode jsonb, at timestamp with time zone, has_custom_id boolean returns boolean',
    'function new_job_id': 'at timestamp with time zone returns text',
    'function newest_job_of_key': 'job record returns text',
    'function prune_time':
      'of_id text, state text, at timestamp with time zone returns timestamp with time zone',
    'function require_trigger': 'of_table oid, trigger_name text returns boolean',
    'function take_throttle': 'job record, window_ms double precision returns text',
  },
  55: {
    'function add_job':
      'kind text, payload anycompatible, queue text, due_at timestamp with time zone, priority integer, group_name text, cost integer, failures integer, dedup_key text, dedup_scope text, on_duplicate text, dedup_due text, expires_at timestamp with time zone, options jsonb, id text returns text',
    'function write_job':
      'job record, pending record, mode jsonb, has_custom_id boolean returns text',
  },
  56: {
    'function apply_cancel':
      'of_id text, by_whom text, for_reason text, may_lock_lease boolean returns text',
    'function apply_key_cancels': 'lock_id bigint returns void',
    'function cancel_if_deferred': 'of_id text returns boolean',
    'function cancel_job': 'id text, decided_by text, why text returns boolean',
    'function finish_cancels': ' returns trigger',
    'function free_throttle': ' returns trigger',
    'function holds_key_lock': 'of_id text returns boolean',
    'function key_lock_id': 'VARIADIC names text[] returns bigint',
    'function send_signal':
      'kind text, name text, data anycompatible, job_id text, dedup_key text, signal_id text returns integer',
  },
  57: {
    'function record_legacy_limits': ' returns trigger',
  },
  58: {
    'function expire_on_heartbeat': ' returns trigger',
  },
  60: {
    'function check_deferred_hint': ' returns trigger',
    'function has_worker_without_relay': ' returns boolean',
    'function insert_plain_job':
      'id text, kind text, queue text, payload json, priority smallint, options json, created_at timestamp with time zone, due_at timestamp with time zone, expires_at timestamp with time zone, lease_ms bigint, hint text, may_defer boolean returns void',
    'function relay_hints': 'client text, lease_ms integer returns text',
    'function send_hint': 'hint text returns void',
  },
  61: {
    'function announce_hold': ' returns trigger',
  },
  62: {
    'function repair_hooks': 'of_kind text, since timestamp with time zone returns integer',
    'function repair_outbox': 'outbox text returns integer',
    'function skipped_hooks': 'since timestamp with time zone returns record',
    'function stranded_messages': ' returns record',
  },
  66: {
    'function release_slot': ' returns trigger',
  },
  68: {
    'function bucket_tokens':
      'size double precision, per_ms double precision, burst double precision, saved double precision, age interval returns double precision',
    'function limit_capacity':
      'of_queue text, names text[], at_instant timestamp with time zone, takes_lock boolean, with_slot text returns record',
    'function lock_limits': 'of_queue text returns boolean',
  },
  69: {
    'function deadlocked_children': 'parent_ids text[], by_queue jsonb returns text[]',
    'function offer_slots': 'parent_ids text[], first_position integer returns integer',
    'function offer_slots_to_children': ' returns trigger',
  },
  71: {
    'function block_commit': 'is_blocked boolean returns text',
  },
}
