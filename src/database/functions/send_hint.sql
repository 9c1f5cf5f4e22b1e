-- Security definer: the role of a transaction may have grants only for the tables of an earlier release. The function
-- allows no more than NOTIFY, which every role may use.
create or replace function millrace.send_hint(hint text) returns void
language plpgsql
security definer
set search_path = pg_catalog, pg_temp
set enable_seqscan = off
as $body$
declare
  is_citus constant boolean := current_setting('citus.version', true) is not null;
  lease_ends_at timestamptz;
  ignored text;
begin
  -- Without Citus, one transaction at a time notifies by itself, so a lone one has no delay. pg_notify rejects an oversized payload.
  if (is_citus or not pg_try_advisory_xact_lock(hashtext('{{channel}}'), 0)) and octet_length(hint) < 8000 then
    -- A statement that calls add_job for many rows repeats its hint.
    if current_setting('{{channel}}.last_hint', true) = hint then
      return;
    end if;
    ignored := set_config('{{channel}}.last_hint', hint, true);
    select l.ends_at into lease_ends_at from millrace.relay_leases l order by l.ends_at desc limit 1;
    -- An old snapshot does not show the renewals since, so it relies on the workers that it shows.
    if is_citus and lease_ends_at > now() and current_setting('transaction_isolation') <> 'read committed' then
      if millrace.has_leasing_worker() then
        lease_ends_at := 'infinity';
      end if;
    end if;
    if lease_ends_at > clock_timestamp() then
      insert into millrace.deferred_hints values (pg_current_xact_id(), hint);
      -- Checked again, because relay_hints knows of this transaction only since the insert has locked the table.
      if lease_ends_at > clock_timestamp() then
        return;
      end if;
    end if;
  end if;
  ignored := pg_notify('{{channel}}', hint);
end
$body$;

-- Roles that may call `notify_hint` must not need a new grant. Any role can notify anyway.
grant execute on function millrace.send_hint to public;

comment on function millrace.send_hint is
  'Internal. Notifies workers on commit, or defers that while a client holds the relay lease.';
