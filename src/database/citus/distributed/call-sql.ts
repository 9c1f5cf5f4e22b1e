// The functions that run a statement on the holder, inside a transaction that began on any node (ADR 63).
import { MESSAGE_FITS } from '../../notifier/notification-queue.ts'
import { keySubjectOf, WATCHED_WRITES } from '../two-phase-sql.ts'
import {
  LOCK_SUBJECTS,
  PREPARED_FUNCTIONS,
  TRANSACTION_NAME as NAME,
  TURN_TRIGGER,
} from './prepared-sql.ts'

/** Applications call these on any node. Each becomes a wrapper of `<name>_local`. */
export const PUBLIC_FUNCTIONS: readonly string[] = [
  'enqueue',
  'enqueue_in_group',
  'add_job',
  'send_signal',
  'cancel_job',
  'repair_outbox',
  'repair_hooks',
]

const DEFINER = 'language plpgsql security definer set search_path = pg_catalog, pg_temp'

// A move waits for open transactions, and new ones wait for the move. If the application awaits a new one inside an open
// one, no deadlock detector sees the cycle. So this wait has a timeout, even if the caller has set none.
const LIMIT_MOVE_WAIT = `set_config('lock_timeout', coalesce(nullif(timeout, '0'), '30s'), true)`

// If the origin's host vanishes, its session on the holder keeps its locks until TCP gives up, by default after two hours.
// These settings end it after about 10 seconds. A live host answers the probes, however long its transaction takes.
const DETECT_LOST_ORIGIN = `set_config('tcp_keepalives_idle', '5', true), set_config('tcp_keepalives_interval', '2', true),
      set_config('tcp_keepalives_count', '3', true), set_config('tcp_user_timeout', '10000', true)
    where starts_with(current_setting('application_name'), 'citus_internal')`

/** Created once, before the schema is distributed. */
export const COMMIT_TRIGGERS: string =
  TURN_TRIGGER +
  Object.entries({ ...WATCHED_WRITES, outbox_inbox: 'insert' })
    .map(
      ([table, writes]) => `
create constraint trigger {{${table}_two_phase}} after ${writes} on millrace.${table}
  deferrable initially deferred for each row when (${NAME} <> '')
  execute function millrace.record_commit('${table}');
alter table millrace.${table} enable always trigger {{${table}_two_phase}};`,
    )
    .join('')

/** Their tables become shards. `pg_notify (`, with the space, is not replaced by `hint`. */
export const HOLDER_FUNCTIONS: string = `${PREPARED_FUNCTIONS}

-- A prepared transaction cannot notify. Clients relay our hints after the commit (ADR 76). The origin sends channel messages.
create or replace function millrace.hint(channel text, payload text) returns void ${DEFINER} as $body$
begin
  if coalesce(${NAME}, '') = '' then
    perform pg_notify (channel, payload);
  elsif channel = '{{channel}}' then
    insert into millrace.deferred_hints values (pg_current_xact_id(), payload);
  else
    perform set_config('{{channel}}.hints', current_setting('{{channel}}.hints') || ',' || json_build_array(channel, payload), true);
  end if;
end $body$;

create or replace function millrace.record_commit() returns trigger ${DEFINER} set enable_seqscan = off set jit = off as $body$
declare
  changed text;
begin
  case tg_argv[0]
    when 'jobs' then changed := new.id;
    when 'event_inbox' then changed := 'event ' || new.stream || ' ' || new.id;
    when 'consumers' then changed := 'consumer ' || new.stream || ' ' || new.consumer;
    else changed := new.job_id;
  end case;${LOCK_SUBJECTS}
  insert into millrace.pending_commits values (changed, ${NAME}) on conflict do nothing;
  if tg_argv[0] = 'finished' then
    insert into millrace.pending_commits
    select c.parent_id, ${NAME} from millrace.children c where c.child_id = changed collate "C"
    union all
    select k.subject, ${NAME} from (${keySubjectOf('changed')}) k (subject)
    on conflict do nothing;
  end if;
  return null;
end $body$;

-- The SET clauses restore the settings at the end.
create or replace function millrace.run(statement text, args text[], has_rows boolean, name text, timeout text) returns json
language plpgsql set lock_timeout = 0 set jit = off as $body$
declare
  one record;
  encoded json;
  result json[] := '{}';
begin
  if ${NAME} is distinct from name then
    perform ${DETECT_LOST_ORIGIN};
    perform ${LIMIT_MOVE_WAIT}, millrace.pin(), set_config('citus.enable_manual_changes_to_shards', 'on', true),
      set_config('{{channel}}.transaction_name', name, true);
    perform millrace.arrive();
  end if;
  perform set_config('{{channel}}.hints', '', true), set_config('lock_timeout', timeout, true);
  if not has_rows then
    execute statement using args;
  else
    for one in execute statement using args loop
      encoded := to_json(one);
      -- An infinite number has become a string. Assigning 0 to its column tells it from text.
      if strpos(encoded::text, 'Infinity"') > 0 then
        execute $$select json_object_agg(key, case
          when value::text not in ('"Infinity"', '"-Infinity"') then value
          when json_typeof(to_json(json_populate_record($1, json_build_object(key, 0))) -> key) = 'string' then value
          else replace(value #>> '{}', 'Infinity', '1e999')::json
        end) from json_each($2)$$ into encoded using one, encoded;
      end if;
      result := array_append(result, encoded);
    end loop;
  end if;
  return json_build_object('rows', result, 'hints', ('[' || ltrim(current_setting('{{channel}}.hints'), ',') || ']')::json);
end $body$;`

/** Their tables keep their names, so Citus routes the statements. */
export const ORIGIN_FUNCTIONS: string = `
create or replace function millrace.call(statement text, args text[], has_rows boolean) returns text language plpgsql as $body$
declare
  timeout constant text := current_setting('lock_timeout');
  name text := coalesce(current_setting('{{channel}}.origin_name', true), '');
  response json;
  hint json;
begin
  if name = '' then
    perform ${LIMIT_MOVE_WAIT};
    -- Takes the lock that a move waits for, and turns on two-phase commit.
    delete from millrace.anchor where id = 0;
    select format('citus_%s_%s_%s_', t.initiator_node_identifier, pg_backend_pid(), t.transaction_number) into name from get_current_transaction_id() t;
    perform set_config('lock_timeout', timeout, true), set_config('{{channel}}.origin_name', name, true);
  end if;
  select millrace.run(statement, args, has_rows, name, timeout) into response from millrace.anchor where id = 1;
  if not found then raise serialization_failure using message = 'millrace: the namespace moved after this snapshot; retry the transaction'; end if;
  for hint in select json_array_elements(response -> 'hints') loop
    if not starts_with(name, 'citus_0_') then
      raise feature_not_supported using message = 'millrace: listeners of a distributed namespace are on the coordinator; call notify() in a transaction there';
    elsif not ${MESSAGE_FITS} then
      raise program_limit_exceeded using message = 'millrace: the notification queue of the coordinator is full';
    end if;
    perform pg_notify(hint ->> 0, hint ->> 1);
  end loop;
  return response ->> 'rows';
end $body$;`

// The numbers are those of the wrapper's parameters.
const GUARDS: Readonly<Record<string, string>> = {
  send_signal: 'from millrace.await_receivers($1[1], $1[4], $1[5])',
  cancel_job: 'from millrace.await_jobs($1[1:1], true)',
}

/** `signature`: `(parameters) returns type`, as in the migration. */
export function wrapperSql(name: string, signature: string): string {
  const types = [...signature.matchAll(/[(,]\s*\w+ (\w+)/g)].map(([, type], index) =>
    type === 'anycompatible' ? `$$ || pg_typeof($${index + 1}) || $$` : type,
  )
  const args = types.map((type, index) => `$1[${index + 1}]::${type}`).join(', ')
  const values = types.map((_, index) => `$${index + 1}::text`).join(', ')
  return `create or replace function millrace.${name}${signature} language plpgsql set datestyle = iso set intervalstyle = postgres as $body$
begin
  return millrace.call($$select millrace.${name}_local(${args}) as r ${GUARDS[name] ?? ''}$$, array[${values}], true)::json -> 0 ->> 'r';
end $body$`
}
