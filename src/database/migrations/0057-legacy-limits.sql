-- compatible-from: 1
--
-- Release 0.2.0 overwrites the declared limits with its statement declare_limits. This records what it declares instead,
-- and applies the rule in the same commit, so that no claim sees a deleted limit.
-- It runs as the owner, because the role of such a worker may have no grants for the tables of kinds.
create or replace function millrace.record_legacy_limits() returns trigger
language plpgsql volatile security definer
set search_path = pg_catalog, pg_temp
as $body$
begin
  if tg_level = 'STATEMENT' and tg_when = 'BEFORE' then
    perform pg_advisory_xact_lock(hashtextextended('{{channel}} kinds', 0));
    perform set_config('{{channel}}.limit_writer', 'legacy', true);
  elsif tg_level = 'STATEMENT' then
    perform set_config('{{channel}}.limit_writer', '', true);
    perform millrace.expire_publishers(now());
    perform millrace.apply_declarations(now(), 'a worker of release 0.2.0');
  elsif tg_op = 'UPDATE' then
    delete from millrace.legacy_limits where queue = new.queue and kind = any (old.declared_by) and kind <> all (new.declared_by);
    new.declared := old.declared;
    return new;
  elsif new.declared_by = '{}' then
    -- A deletion, which continues as an update.
    return new;
  else
    insert into millrace.legacy_limits (queue, kind, limits, declared_at)
    select new.queue, unnest(new.declared_by), new.declared, now()
    on conflict (queue, kind) do update set declared_at = excluded.declared_at;
    update millrace.legacy_limits set limits = new.declared where queue = new.queue;
  end if;
  return null;
end
$body$;

-- Otherwise any role could attach it to a table of its own. A trigger fires without this privilege.
revoke execute on function millrace.record_legacy_limits() from public;

comment on function millrace.record_legacy_limits() is
  'Internal: keeps a worker of release 0.2.0 from overwriting the limits of newer workers.';

create or replace trigger {{legacy_limits_begin}}
  before update of declared_by on millrace.queue_limits
  for each statement
  when (current_setting('{{channel}}.limit_writer', true) is distinct from 'current')
  execute function millrace.record_legacy_limits();

create or replace trigger {{legacy_limits_row}}
  before insert or update of declared_by on millrace.queue_limits
  for each row
  when (current_setting('{{channel}}.limit_writer', true) = 'legacy')
  execute function millrace.record_legacy_limits();

create or replace trigger {{legacy_limits_end}}
  after update of declared_by on millrace.queue_limits
  for each statement
  when (current_setting('{{channel}}.limit_writer', true) = 'legacy')
  execute function millrace.record_legacy_limits();

insert into millrace.legacy_limits (queue, kind, limits, declared_at)
select queue, unnest(declared_by), declared, changed_at from millrace.queue_limits
-- This migration runs again if its row in the history is lost. By then the limits may be those of newer workers.
where not exists (select from millrace.kinds)
on conflict do nothing;
