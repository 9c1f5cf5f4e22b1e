create or replace function millrace.add_declaration(new_id text, of_kind text, declared jsonb, at_instant timestamptz)
returns void
language plpgsql volatile
set enable_seqscan = off set jit = off
as $body$
declare
  surplus text[];
begin
  -- A date in expires may be computed at each start, which must not make an old declaration new.
  insert into millrace.kind_declarations (id, kind, declaration, version, appeared_at)
  select new_id, of_kind, declared, coalesce(
    max(version) filter (where declaration #- '{settings,expiresAt}' = declared #- '{settings,expiresAt}'), max(version) + 1, 1
  ), at_instant
  from millrace.kind_declarations
  where kind = of_kind;

  surplus := array(
    select id from millrace.kind_declarations
    where kind = of_kind
    order by row_number() over (partition by version order by appeared_at desc), version desc
    offset 50
  );
  if surplus = '{}' then return; end if;
  delete from millrace.kind_declarations d
  where d.id = any (surplus)
    and not exists (select from millrace.kind_publishers where d.id = any (declaration_ids))
    and not exists (select from millrace.kinds where kind = of_kind and declaration_id = d.id);
end
$body$;

comment on function millrace.add_declaration is
  'Internal: stores a new declaration, and keeps 50 of its kind besides those in use.';
