// Citus confirms a commit even if the holder still has it prepared. Later calls must neither miss nor overtake its rows,
// which they cannot see. So a transaction takes a shared advisory lock on each subject that it wrote, and others look for
// prepared holders of that lock. Nobody queues for it, so writers never wait and cannot deadlock (ADR 63).

// For each category. Beyond this, a transaction locks the whole category, so bulk calls cannot fill the lock table.
const MAX_SUBJECTS = 32
// A transaction that has been prepared for longer probably waits for Citus's recovery.
const IN_PROGRESS = `interval '100 ms'`
const DEFAULT_TIMEOUT = `interval '10 seconds'`

const CATEGORY = `hashtext('{{channel}} ' || category)`

/** Set on the holder while it runs a part of the application's transaction. */
export const TRANSACTION_NAME = `current_setting('{{channel}}.transaction_name', true)`

/** For the trigger `record_commit`. */
export const LOCK_SUBJECTS = `
  case tg_argv[0]
    when 'jobs' then
      perform millrace.lock_subject('jobs', new.id), millrace.lock_subject('keys', new.dedup_key),
        millrace.lock_subject('kinds', new.kind), millrace.lock_subject('kinds', '');
    when 'signals', 'finished' then perform millrace.lock_subject('changes', new.job_id);
    when 'steps', 'consumers' then perform millrace.lock_subject('progress', changed);
    when 'event_inbox' then perform millrace.lock_subject('streams', new.stream);
    when 'outbox_inbox' then
      perform millrace.lock_subject('outboxes', new.kind), millrace.lock_subject('messages', new.key);
    else null;
  end case;`

// The function gets its body when the shards have names. The trigger must not fire for the replicated rows of a move.
export const TURN_TRIGGER = `
create function millrace.check_turn() returns trigger language plpgsql as $body$ begin return null; end $body$;
create trigger {{ready_turn}} before update of reason on millrace.ready
  for each row when (old.reason = 'line' and new.reason is distinct from 'line')
  execute function millrace.check_turn();`

/** Their tables become shards. */
export const PREPARED_FUNCTIONS: string = `
create or replace function millrace.lock_subject(category text, subject text) returns void language plpgsql strict as $body$
declare
  -- A local setting is undone with its savepoint, as the locks are.
  setting constant text := '{{channel}}.locked_' || category;
  locked integer[] := coalesce(nullif(current_setting(setting, true), ''), '{}');
begin
  if locked && array[0, hashtext(subject)] then return; end if;
  locked := case when cardinality(locked) < ${MAX_SUBJECTS} then hashtext(subject) || locked else '{0}' end;
  perform pg_advisory_xact_lock_shared(${CATEGORY}, locked[1]), set_config(setting, locked::text, true);
end $body$;

-- The prepared transactions that have locked one of the subjects.
create or replace function millrace.prepared_writers(category text, subjects text[]) returns xid[] language plpgsql as $body$
declare
  held oid[];
begin
  -- Cheaper than pg_locks. A session lock is taken and released in one expression, so no cancellation can leave it behind.
  select array_agg(id::oid) into held
  from (select hashtext(subject) from unnest(subjects) subject union select 0 where subjects[1] is not null) s (id)
  where (case when pg_try_advisory_lock(${CATEGORY}, id) then pg_advisory_unlock(${CATEGORY}, id) end) is null;
  if held is null then return '{}'; end if;
  return array(
    with locks as materialized (select * from pg_locks where pid is null)
    select own.transactionid from locks own
    where own.locktype = 'transactionid' and own.virtualtransaction in (
      select l.virtualtransaction from locks l
      where l.locktype = 'advisory' and l.classid = ${CATEGORY}::oid and l.objid = any (held)
        and l.database = (select oid from pg_database where datname = current_database())
    )
  );
end $body$;

-- For the barrier. A workflow or consumer continues after its own commit, whose rows may still be prepared here too.
create or replace function millrace.commits_of(subjects text[]) returns table (subject text, name text, recorded_at timestamptz)
language plpgsql rows 10 as $body$
begin
  if cardinality(millrace.prepared_writers('progress', subjects)) > 0 then
    return query
    select s, rtrim(p.gid, '0123456789'), p.prepared
    from unnest(subjects) s, unnest(millrace.prepared_writers('progress', array[s])) writer, pg_prepared_xacts p
    where p.transaction = writer and starts_with(p.gid, 'citus_');
  end if;
  return query select c.subject, c.name, c.recorded_at from millrace.pending_commits c where c.subject = any (subjects);
end $body$;

-- Waits for commits in progress, and for older ones until the deadline. False: one is still prepared.
create or replace function millrace.await_prepared(writers xid[], deadline timestamptz) returns boolean language plpgsql as $body$
declare
  started constant timestamptz := clock_timestamp();
  since timestamptz;
begin
  while cardinality(writers) > 0 loop
    select min(p.prepared) into since from pg_prepared_xacts p where p.transaction = any (writers);
    exit when since is null;
    if clock_timestamp() > greatest(least(since, started) + ${IN_PROGRESS}, deadline) then return false; end if;
    perform pg_sleep(case when clock_timestamp() < since + ${IN_PROGRESS} then 0.001 else 0.05 end);
  end loop;
  return true;
end $body$;

-- The client repeats a statement of its own connections. The application's transaction has to wait here, unless its
-- snapshot would miss the commit anyway.
create or replace function millrace.require_ended(writers xid[]) returns void language plpgsql as $body$
begin
  if not millrace.await_prepared(writers, case when ${TRANSACTION_NAME} <> '' and current_setting('transaction_isolation') = 'read committed' then
    clock_timestamp() + coalesce(nullif(current_setting('lock_timeout'), '0')::interval, ${DEFAULT_TIMEOUT})
  end) then
    raise lock_not_available using message = 'millrace: a transaction that may have written this job is still prepared; '
      || 'retry after Citus has recovered it, or call recover_prepared_transactions() on the node where it began';
  end if;
end $body$;

create or replace function millrace.await_jobs(ids text[], is_change boolean) returns void language plpgsql set enable_seqscan = off set jit = off as $body$
begin
  perform millrace.require_ended(
    millrace.prepared_writers('jobs', array(select x from unnest(ids) x where (select true from millrace.jobs j where j.id = x) is null))
      || case when is_change then millrace.prepared_writers('changes', ids) end
  );
end $body$;

create or replace function millrace.await_matches(kinds text[], of_key text) returns void language plpgsql as $body$
begin
  perform millrace.require_ended(array(
    select unnest(millrace.prepared_writers('kinds', coalesce(kinds, '{""}')))
    intersect
    select unnest(millrace.prepared_writers(case when of_key is null then 'kinds' else 'keys' end, array[coalesce(of_key, '')]))
  ));
end $body$;

create or replace function millrace.await_receivers(of_kind text, of_id text, of_key text) returns void language plpgsql set enable_seqscan = off set jit = off as $body$
begin
  perform millrace.await_matches(array[of_kind], of_key) where of_key is not null;
  perform millrace.await_jobs(array(
    select of_id where of_id is not null
    union all select r.job_id from millrace.ready r where r.kind = of_kind and r.dedup_key = of_key
    union all select l.job_id from millrace.leases l where l.kind = of_kind and l.dedup_key = of_key
  ), true);
end $body$;

-- A transaction that was confirmed before one of these events was published is prepared or visible by now.
create or replace function millrace.last_safe_place(of_stream text, after_place bigint) returns bigint language plpgsql as $body$
declare
  last_place constant bigint := (
    select i.place from millrace.event_inbox i where i.stream = of_stream and i.place > after_place order by i.place desc limit 1
  );
begin
  return case when millrace.await_prepared(millrace.prepared_writers('streams', array[of_stream]), null) then coalesce(last_place, 0) end;
end $body$;

-- take_turns treats a refused turn like a locked row, and tries again.
create or replace function millrace.check_turn() returns trigger language plpgsql as $body$
begin
  if not millrace.await_prepared(array(
    select unnest(millrace.prepared_writers('messages', array[old.dedup_key]))
    intersect
    select unnest(millrace.prepared_writers('outboxes', array[old.kind]))
  ), null) then
    return null;
  end if;
  -- An earlier message may have been committed since the statement's snapshot.
  perform from millrace.outbox_line l
  where l.kind = old.kind and l.key = old.dedup_key and not l.is_over
    and l.position < (select own.position from millrace.outbox_line own where own.job_id = old.job_id)
    and (select r.reason from millrace.ready r where r.job_id = l.job_id) = 'line'
  limit 1;
  if found then return null; end if;
  return new;
end $body$;`
