/**
 * What each migration made that still is as it made it. Written by
 * `npx vitest run test/database/verify/expected-catalogue.test.ts -u`, never by hand.
 */
export const EXPECTED_CATALOGUE: Readonly<Record<number, Readonly<Record<string, string>>>> = {
  1: {
    'index finished_pkey': 'primary key on finished using btree (job_id)',
    'index finished_prune': 'index on finished using btree (prune_at) WHERE (prune_at IS NOT NULL)',
    'index jobs_fires':
      'unique index on jobs using btree (schedule, boundary) WHERE (schedule IS NOT NULL)',
    'index jobs_pkey': 'primary key on jobs using btree (id)',
    'index journal_asked':
      'unique index on journal using btree (asked_id) WHERE (asked_id IS NOT NULL)',
    'index journal_job': 'index on journal using btree (job_id, id)',
    'index journal_pkey': 'primary key on journal using btree (id)',
    'index leases_cancel':
      'index on leases using btree (worker) WHERE (cancel_requested_at IS NOT NULL)',
    'index leases_end': 'index on leases using btree (lease_ends_at)',
    'index leases_key':
      'index on leases using btree (kind, dedup_key) WHERE (dedup_key IS NOT NULL)',
    'index leases_pkey': 'primary key on leases using btree (job_id)',
    'index migrations_pkey': 'primary key on migrations using btree (id)',
    'index ready_claim': 'index on ready using btree (queue, priority, due_at, job_id)',
    'index ready_expiry': 'index on ready using btree (expires_at) WHERE (expires_at IS NOT NULL)',
    'index ready_key':
      'unique index on ready using btree (kind, dedup_key, sibling) WHERE (dedup_key IS NOT NULL)',
    'index ready_pkey': 'primary key on ready using btree (job_id)',
    'table finished':
      'job_id text collate "C" not null; state text not null; kind text collate "C" not null; queue text collate "C" not null; finished_at timestamp with time zone not null; started_at timestamp with time zone; prune_at timestamp with time zone; run integer not null; failures integer not null; reason text; worker text collate "C"; recovered_by text collate "C"; decided_by text; why text; note text; attachment json; result json; error json',
    'table jobs':
      'id text collate "C" not null; kind text collate "C" not null; queue text collate "C" not null; payload json not null; priority smallint not null; created_at timestamp with time zone not null; dedup_key text collate "C"; options json; schedule text collate "C"; boundary timestamp with time zone',
    'table journal':
      'id bigint generated always as identity not null; job_id text collate "C" not null; at timestamp with time zone not null; started_at timestamp with time zone; due_at timestamp with time zone; run integer not null; failures integer not null; outcome text not null; reason text; worker text collate "C"; recovered_by text collate "C"; decided_by text; why text; decision text; asked_id text collate "C"; note text; attachment json; error json',
    'table leases':
      'job_id text collate "C" not null; worker text collate "C" not null; queue text collate "C" not null; kind text collate "C" not null; started_at timestamp with time zone not null; lease_ends_at timestamp with time zone not null; cancel_requested_at timestamp with time zone; due_at timestamp with time zone not null; expires_at timestamp with time zone; lease_ms bigint not null; run integer not null; failures integer not null; priority smallint not null; dedup_key text collate "C"',
    'table migrations':
      'id integer not null; name text collate "C" not null; checksum text collate "C" not null; compatible_from integer not null; applied_at timestamp with time zone not null; release text collate "C"',
    'table ready':
      'job_id text collate "C" not null; queue text collate "C" not null; kind text collate "C" not null; due_at timestamp with time zone not null; expires_at timestamp with time zone; lease_ms bigint not null; run integer not null; failures integer not null; priority smallint not null; reason text; dedup_key text collate "C"; sibling text collate "C" default \'\'::text not null',
    'view all_jobs':
      'id text collate "C"; kind text collate "C"; queue text collate "C"; state text; detail text; priority smallint; run integer; failures integer; due_at timestamp with time zone; expires_at timestamp with time zone; worker text collate "C"; started_at timestamp with time zone; lease_ends_at timestamp with time zone; finished_at timestamp with time zone; created_at timestamp with time zone; payload json; result json; last_error json',
    'view errors':
      'job_id text collate "C"; at timestamp with time zone; run integer; worker text collate "C"; outcome text; error json',
    'view timeline':
      'job_id text collate "C"; at timestamp with time zone; outcome text; run integer; failures integer; worker text collate "C"; started_at timestamp with time zone; due_at timestamp with time zone; reason text; recovered_by text collate "C"; decided_by text; why text; decision text; asked_id text collate "C"; note text; attachment json; error json; result json; entry bigint',
  },
  2: {
    'column leases.cancel_by': 'text',
    'column leases.cancel_why': 'text',
    'column leases.progress_done': 'double precision',
    'column leases.progress_total': 'double precision',
    'index carries_pkey': 'primary key on carries using btree (job_id)',
    'index queues_pkey': 'primary key on queues using btree (queue)',
    'index ready_rerun':
      "index on ready using btree (kind, dedup_key) WHERE (reason = 'rerun'::text)",
    'index rollups_pkey': 'primary key on rollups using btree (id)',
    'index rollups_time': 'index on rollups using btree (at)',
    'index throttles_pkey': 'primary key on throttles using btree (kind, dedup_key)',
    'index throttles_until': 'index on throttles using btree (until)',
    'index workers_pkey': 'primary key on workers using btree (worker)',
    'table carries': 'job_id text collate "C" not null; carry json not null',
    'table queues':
      'queue text collate "C" not null; paused_at timestamp with time zone; defaults json',
    'table rollups':
      'id bigint generated always as identity not null; at timestamp with time zone not null; queue text collate "C" not null; kind text collate "C" not null; enqueued integer not null; completed integer not null; failed integer not null',
    'table throttles':
      'kind text collate "C" not null; dedup_key text collate "C" not null; until timestamp with time zone not null; job_id text collate "C" not null',
    'table workers':
      'worker text collate "C" not null; started_at timestamp with time zone not null; seen_at timestamp with time zone not null; concurrency integer not null; busy integer not null; queues json not null; kinds json not null',
  },
  3: {
    'index lock_waiters_pkey': 'primary key on lock_waiters using btree (name, holder)',
    'index lock_waiters_seen': 'index on lock_waiters using btree (seen_at)',
    'index locks_end': 'index on locks using btree (expires_at)',
    'index locks_pkey': 'primary key on locks using btree (name)',
    'table lock_waiters':
      'name text collate "C" not null; holder text collate "C" not null; seen_at timestamp with time zone not null',
    'table locks':
      'name text collate "C" not null; holder text collate "C"; owner text not null; token bigint not null; acquired_at timestamp with time zone not null; expires_at timestamp with time zone not null; ttl_ms double precision not null',
  },
  4: {
    'column journal.boundary': 'timestamp with time zone',
    'column journal.schedule': 'text collate "C"',
    'index journal_fires':
      'unique index on journal using btree (schedule, boundary) WHERE (schedule IS NOT NULL)',
    'index schedules_due':
      'index on schedules using btree (next_fire_at) WHERE (paused_at IS NULL)',
    'index schedules_pkey': 'primary key on schedules using btree (schedule)',
    'table schedules':
      'schedule text collate "C" not null; kind text collate "C" not null; queue text collate "C" not null; payload json not null; options json; dedup_key text collate "C"; dedup json; merge text; cron text; timezone text; next_fire_at timestamp with time zone; last_fire_at timestamp with time zone; last_job_id text collate "C"; paused_at timestamp with time zone; lease_ms bigint not null; expires_after_ms bigint; every_ms bigint; catch_up integer not null; revision integer default 1 not null; priority smallint not null; skips_overlap boolean not null',
  },
  5: {
    'index consumers_pkey': 'primary key on consumers using btree (stream, consumer)',
    'index event_inbox_pkey': 'primary key on event_inbox using btree (stream, place)',
    'index events_id': 'unique index on events using btree (stream, id)',
    'index events_key':
      'index on events using btree (stream, key, event_offset) WHERE (key IS NOT NULL)',
    'index events_pkey': 'primary key on events using btree (stream, event_offset)',
    'index streams_pkey': 'primary key on streams using btree (stream)',
    'table consumers':
      'stream text collate "C" not null; consumer text collate "C" not null; holder text; lease_ends_at timestamp with time zone; saved_offset bigint; token bigint not null',
    'table event_inbox':
      'stream text collate "C" not null; place bigint generated always as identity not null; published_at timestamp with time zone not null; id text collate "C" not null; key text collate "C"; data json not null',
    'table events':
      'stream text collate "C" not null; event_offset bigint not null; place bigint not null; published_at timestamp with time zone not null; id text collate "C" not null; key text collate "C"; data json not null',
    'table streams':
      'stream text collate "C" not null; created_at timestamp with time zone not null',
  },
  6: {
    'index outbox_heads_pkey': 'primary key on outbox_heads using btree (kind, key)',
    'index outbox_inbox_pkey': 'primary key on outbox_inbox using btree (arrival)',
    'index outbox_line_order':
      'unique index on outbox_line using btree (kind, key, "position") WHERE (NOT is_over)',
    'index outbox_line_over': 'index on outbox_line using btree ("position") WHERE is_over',
    'index outbox_line_pkey': 'primary key on outbox_line using btree (job_id)',
    'table outbox_heads':
      'kind text collate "C" not null; key text collate "C" not null; job_id text collate "C" not null',
    'table outbox_inbox':
      'arrival bigint generated always as identity not null; job_id text collate "C" not null; kind text collate "C" not null; key text collate "C" not null; due_at timestamp with time zone not null; halts boolean not null',
    'table outbox_line':
      'position bigint generated always as identity not null; job_id text collate "C" not null; kind text collate "C" not null; key text collate "C" not null; due_at timestamp with time zone not null; halts boolean not null; is_over boolean default false not null',
  },
  13: {
    'index environments_pkey': 'primary key on environments using btree (name)',
    'table environments':
      'name text collate "C" not null; labelled_at timestamp with time zone not null',
  },
  15: {
    'index finished_rare':
      "index on finished using btree (job_id) INCLUDE (state, queue, kind, finished_at) WHERE (state <> 'completed'::text)",
  },
  16: {
    'column rollups.dead': 'integer default 0 not null',
    'column rollups.lost': 'integer default 0 not null',
    'column rollups.run_ms': 'bigint default 0 not null',
    'column rollups.run_times': 'integer[]',
    'column rollups.wait_ms': 'bigint default 0 not null',
    'column rollups.waits': 'integer[]',
    'index rollup_hours_pkey': 'primary key on rollup_hours using btree (at, queue, kind)',
    'index rollup_minutes_pkey': 'primary key on rollup_minutes using btree (at, queue, kind)',
    'index totals_pkey': 'primary key on totals using btree (queue, kind)',
    'table rollup_hours':
      'at timestamp with time zone not null; queue text collate "C" not null; kind text collate "C" not null; enqueued bigint not null; completed bigint not null; failed bigint not null; dead bigint not null; lost bigint not null; run_ms bigint not null; wait_ms bigint not null; run_times integer[] not null; waits integer[] not null',
    'table rollup_minutes':
      'at timestamp with time zone not null; queue text collate "C" not null; kind text collate "C" not null; enqueued bigint not null; completed bigint not null; failed bigint not null; dead bigint not null; lost bigint not null; run_ms bigint not null; wait_ms bigint not null; run_times integer[] not null; waits integer[] not null',
    'table totals':
      'id bigint generated always as identity not null; queue text collate "C" not null; kind text collate "C" not null; enqueued bigint not null; completed bigint not null; failed bigint not null; dead bigint not null; lost bigint not null; run_ms bigint not null; wait_ms bigint not null; run_times bigint[] not null; waits bigint[] not null',
  },
  17: {
    'index decisions_name': 'index on decisions using btree (what, name, at)',
    'index decisions_pkey': 'primary key on decisions using btree (id)',
    'index decisions_time': 'index on decisions using btree (at)',
    'table decisions':
      'id bigint generated always as identity not null; at timestamp with time zone not null; what text collate "C" not null; name text collate "C" not null; job_id text collate "C"; decided_by text; why text',
  },
  18: {
    'index journal_failures':
      "index on journal using btree (at) WHERE (outcome = ANY (ARRAY['retried'::text, 'stale-recovered'::text, 'dead'::text]))",
  },
  19: {
    'index finished_deaths':
      "index on finished using btree (finished_at, job_id) INCLUDE (kind, queue) WHERE (state = 'dead'::text)",
  },
  20: {
    'index children_open':
      'index on children using btree (parent_id, name, "position") WHERE (outcome IS NULL)',
    'index children_pkey': 'primary key on children using btree (child_id)',
    'index children_position': 'unique index on children using btree (parent_id, name, "position")',
    'index signals_new': 'index on signals using btree (id) WHERE is_new',
    'index signals_pkey': 'primary key on signals using btree (job_id, name, id)',
    'index steps_pkey': 'primary key on steps using btree (job_id, name)',
    'table children':
      'child_id text collate "C" not null; parent_id text collate "C" not null; name text collate "C" not null; position integer not null; run integer not null; outcome text; finished_at timestamp with time zone; value json',
    'table signals':
      'id bigint generated always as identity not null; job_id text collate "C" not null; name text collate "C" not null; sent_at timestamp with time zone not null; is_of_child boolean not null; is_new boolean not null; value json',
    'table steps':
      'job_id text collate "C" not null; name text collate "C" not null; type text not null; outcome text not null; started_at timestamp with time zone not null; finished_at timestamp with time zone; until timestamp with time zone; start_order integer not null; end_order integer; run integer not null; retried_after integer; children integer; is_starting boolean not null; renamed_from text collate "C"; value json',
    'view job_steps':
      'job_id text collate "C"; entry integer; name text collate "C"; type text; outcome text; run integer; started_at timestamp with time zone; finished_at timestamp with time zone; until timestamp with time zone; children integer; value json',
  },
  21: {
    'index children_list': 'index on children using btree (((parent_id || child_id)))',
  },
  22: {
    'column leases.claim': 'integer',
    'column leases.is_cancel_forced': 'boolean',
  },
  23: {
    'column workers.schema_version': 'integer',
    'column workers.stall': 'json',
  },
  25: {
    'column workers.connections': 'integer',
  },
  26: {
    'column steps.generation': 'integer',
    'column steps.is_handled': 'boolean',
  },
  27: {
    'index jobs_key':
      'index on jobs using btree (kind, dedup_key, id) WHERE (dedup_key IS NOT NULL)',
  },
  28: {
    'column steps.failures': 'integer',
    'column steps.is_last_attempt': 'boolean',
  },
  29: {
    'column steps.accepts': 'json',
    'column steps.signal_id': 'bigint',
  },
  30: {
    'column signals.key': 'text collate "C"',
    'column signals.prune_at': 'timestamp with time zone',
    'index signals_key':
      'unique index on signals using btree (job_id, key) WHERE (key IS NOT NULL)',
    'index signals_prune':
      'index on signals using btree (job_id, prune_at) WHERE (prune_at IS NOT NULL)',
  },
  31: {
    'column finished.hook_id': 'text collate "C"',
    'column finished.is_obsolete': 'boolean',
  },
  32: {
    'index suspensions_pkey': 'primary key on suspensions using btree (check_at, job_id, run)',
    'table suspensions':
      'check_at timestamp with time zone not null; job_id text collate "C" not null; run integer not null; worker text not null; kind text collate "C" not null',
  },
  33: {
    'column totals.step_failures': 'bigint default 0 not null',
  },
  34: {
    'column leases.limited_queue': 'text collate "C"',
  },
  35: {
    'index leases_limited':
      'index on leases using btree (limited_queue, lease_ends_at) WHERE (limited_queue IS NOT NULL)',
  },
  36: {
    'index limit_usage_pkey': 'primary key on limit_usage using btree (queue, version)',
    'index queue_limits_pkey': 'primary key on queue_limits using btree (queue)',
    'index queue_limits_queues':
      "index on queue_limits using btree (queue) WHERE (strpos(queue, ''::text) = 0)",
    'table limit_usage':
      'queue text collate "C" not null; version bigint not null; tokens double precision not null; counted_at timestamp with time zone not null; first_lease_end timestamp with time zone; prune_at timestamp with time zone not null',
    'table queue_limits':
      "queue text collate \"C\" not null; declared jsonb default '{}'::jsonb not null; declared_by text[] default '{}'::text[] not null; override jsonb default '{}'::jsonb not null; override_by text; override_why text; held_until timestamp with time zone; changed_at timestamp with time zone not null; used_at timestamp with time zone not null",
  },
  37: {
    'column all_jobs.group_name': 'text collate "C"',
  },
  38: {
    'column decisions.job_count': 'integer',
    'index logs_pkey': 'primary key on logs using btree (job_id, run, line)',
    'table logs':
      'job_id text collate "C" not null; at timestamp with time zone not null; run integer not null; line integer not null; message text not null',
  },
  39: {
    'column leases.progress_message': 'text',
  },
  40: {
    'column finished.was_due_at': 'timestamp with time zone',
    'index finished_queue':
      "index on finished using btree (split_part(queue, ''::text, 1), state) INCLUDE (queue, kind, finished_at) WHERE ((state <> 'completed'::text) AND (queue <> ''::text))",
  },
  41: {
    'index stopped_workers_pkey': 'primary key on stopped_workers using btree (worker)',
    'table stopped_workers':
      'worker text collate "C" not null; started_at timestamp with time zone not null; stopped_at timestamp with time zone not null; concurrency integer not null; queues json not null; kinds json not null; stall json',
  },
  42: {
    'column rollups.fine_run_times': 'text',
    'column rollups.fine_waits': 'text',
  },
  43: {
    'column rollup_minutes.fine_run_times': 'text',
    'column rollup_minutes.fine_waits': 'text',
  },
  44: {
    'column rollup_hours.fine_run_times': 'text',
    'column rollup_hours.fine_waits': 'text',
  },
  45: {
    'index time_series_pkey': 'primary key on time_series using btree (every_ms, at, queue, kind)',
    'table time_series':
      'every_ms integer not null; at timestamp with time zone not null; queue text collate "C" not null; kind text collate "C" not null; enqueued bigint; completed bigint; failed bigint; dead bigint; waits text; fine_waits text; due integer; has_more_due boolean default false not null; omits_due boolean default false not null',
  },
  46: {
    'column carries.follow_ups_from': 'integer',
    'index follow_ups_pkey': 'primary key on follow_ups using btree (job_id, run, first_call)',
    'table follow_ups':
      'job_id text collate "C" not null; run integer not null; first_call integer not null; calls json not null',
  },
  47: {
    'index former_children_parent': 'index on former_children using btree (parent_id, child_id)',
    'index former_children_pkey': 'primary key on former_children using btree (child_id)',
    'table former_children':
      'child_id text collate "C" not null; parent_id text collate "C" not null; is_caught boolean not null; is_copy boolean default false not null',
  },
  48: {
    'column jobs.input_at': 'timestamp with time zone',
    'column jobs.is_retried_by_id': 'boolean',
    'column jobs.overtaken_by': 'text collate "C"',
    'column jobs.started_run': 'integer',
  },
  49: {
    'index jobs_inputs':
      'index on jobs using btree (kind, dedup_key, input_at, id) WHERE (input_at IS NOT NULL)',
  },
  50: {
    'column finished.superseded_by': 'text collate "C"',
  },
  52: {
    'column schedules.chosen': 'json',
    'index kind_declarations_pkey': 'primary key on kind_declarations using btree (id)',
    'index kind_publishers_pkey': 'primary key on kind_publishers using btree (worker)',
    'index kind_versions': 'index on kind_declarations using btree (kind, version)',
    'index kinds_pkey': 'primary key on kinds using btree (kind)',
    'index legacy_limits_pkey': 'primary key on legacy_limits using btree (queue, kind)',
    'table kind_declarations':
      'id text collate "C" not null; kind text collate "C" not null; declaration jsonb not null; version integer not null; appeared_at timestamp with time zone not null',
    'table kind_publishers':
      'worker text collate "C" not null; declaration_ids text[] not null; is_one_off boolean not null; seen_at timestamp with time zone not null; missed_at timestamp with time zone; sees_conflict boolean default false not null',
    'table kinds':
      'kind text collate "C" not null; declaration jsonb not null; declaration_id text collate "C" default \'\'::text not null',
    'table legacy_limits':
      'queue text collate "C" not null; kind text collate "C" not null; limits jsonb not null; declared_at timestamp with time zone not null',
  },
  56: {
    'index deferred_cancels_pkey':
      'primary key on deferred_cancels using btree (transaction_id, key_lock, job_id)',
    'table deferred_cancels':
      'transaction_id text collate "C" not null; key_lock bigint not null; job_id text collate "C" not null; decided_by text; why text',
  },
  60: {
    'index deferred_hints_order': 'index on deferred_hints using btree (transaction_id)',
    'index relay_leases_end': 'index on relay_leases using btree (ends_at)',
    'table deferred_hints': 'transaction_id xid8 not null; hint text collate "C" not null',
    'table relay_leases':
      'ends_at timestamp with time zone not null; holder text collate "C" not null; relayed pg_snapshot not null',
  },
  62: {
    'column outbox_inbox.sent_at': 'timestamp with time zone default now()',
  },
  63: {
    'column finished.acknowledged_at': 'timestamp with time zone',
    'column finished.acknowledged_by': 'text',
    'column finished.acknowledged_why': 'text',
  },
  64: {
    'column steps.input_hash': 'text',
  },
  65: {
    'column leases.slot': 'text collate "C"',
  },
  66: {
    'column ready.slot': 'text collate "C"',
  },
  67: {
    'index ready_slots':
      'index on ready using btree (((slot || queue)), priority, due_at, job_id) WHERE (slot IS NOT NULL)',
    'index ready_slots_due':
      "index on ready using btree (((slot || split_part(queue, ''::text, 1))), due_at) WHERE (slot IS NOT NULL)",
  },
  68: {
    'column queue_limits.has_group_rates': 'boolean default false not null',
    'index queue_limits_jobs':
      "index on queue_limits using btree (queue) WHERE (('jobs'::text = ((declared || override) ->> 'counts'::text)) OR ('jobs'::text = ((declared || override) ->> 'groupCounts'::text)))",
  },
  70: {
    'index outputs_marks':
      'index on outputs using btree (source_id, "position") WHERE (marks IS NOT NULL)',
    'index outputs_pkey': 'primary key on outputs using btree (job_id, "position")',
    'table outputs':
      'job_id text collate "C" not null; position integer not null; total_bytes bigint not null; is_truncated boolean not null; is_base boolean not null; source_id text collate "C" not null; run integer not null; write_id text not null; content text not null; marks text',
  },
}
