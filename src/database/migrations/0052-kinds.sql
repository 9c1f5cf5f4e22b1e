-- compatible-from: 1
--
-- Workers publish the declarations of their kinds. docs/reference/kinds.md has the rule that selects among them.

create table millrace.kinds (
  kind text collate "C" not null,
  declaration jsonb not null,
  declaration_id text collate "C" not null default '',
  constraint {{kinds_pkey}} primary key (kind)
);

comment on table millrace.kinds is 'The declaration that applies to each published kind.';
comment on column millrace.kinds.kind is 'The name of the kind or outbox.';
comment on column millrace.kinds.declaration is 'A copy from kind_declarations, so that producers read one row.';
comment on column millrace.kinds.declaration_id is 'Its id in kind_declarations.';
comment on index millrace.kinds_pkey is 'By kind.';

create table millrace.kind_declarations (
  id text collate "C" not null,
  kind text collate "C" not null,
  declaration jsonb not null,
  version integer not null,
  appeared_at timestamptz not null,
  constraint {{kind_declarations_pkey}} primary key (id)
);

create index {{kind_versions}} on millrace.kind_declarations (kind, version);

comment on table millrace.kind_declarations is 'Each distinct declaration of a kind.';
comment on column millrace.kind_declarations.id is 'A hash of the name and the declaration.';
comment on column millrace.kind_declarations.kind is 'The name of the kind or outbox.';
comment on column millrace.kind_declarations.declaration is 'Constant options, limits, hooks, and the names of computed options.';
comment on column millrace.kind_declarations.version is 'The order of first appearance within the kind.';
comment on column millrace.kind_declarations.appeared_at is 'When it was first published.';
comment on index millrace.kind_declarations_pkey is 'By id.';
comment on index millrace.kind_versions is 'The declarations of a kind.';

create table millrace.kind_publishers (
  worker text collate "C" not null,
  declaration_ids text[] not null,
  is_one_off boolean not null,
  seen_at timestamptz not null,
  missed_at timestamptz,
  constraint {{kind_publishers_pkey}} primary key (worker)
);

comment on table millrace.kind_publishers is 'The live workers and one-off processes, with what they declare.';
comment on column millrace.kind_publishers.worker is 'host:pid:random.';
comment on column millrace.kind_publishers.declaration_ids is 'Its rows in kind_declarations.';
comment on column millrace.kind_publishers.is_one_off is 'It runs until it is idle, or uses mill.claim.';
comment on column millrace.kind_publishers.seen_at is 'Its last report.';
comment on column millrace.kind_publishers.missed_at is 'When another process found its report overdue. Null: none has.';
comment on index millrace.kind_publishers_pkey is 'By worker.';

create function millrace.publish_kinds(publisher text, declarations jsonb, one_off boolean, at_instant timestamptz)
returns text
language plpgsql volatile
set jit = off
as $body$
begin
  perform pg_advisory_xact_lock(hashtextextended('{{channel}} kinds', 0));
  delete from millrace.kind_publishers where worker = publisher;
  if declarations = '{}' then return 'agreed'; end if;
  insert into millrace.kind_declarations (id, kind, declaration, version, appeared_at)
  select md5(key || value::text), key, value, (select coalesce(max(version), 0) + 1 from millrace.kind_declarations where kind = key), at_instant
  from jsonb_each(declarations)
  on conflict do nothing;
  insert into millrace.kind_publishers (worker, declaration_ids, is_one_off, seen_at)
  values (publisher, array(select md5(key || value::text) from jsonb_each(declarations)), one_off, at_instant);
  insert into millrace.kinds (kind, declaration, declaration_id)
  select key, value, md5(key || value::text) from jsonb_each(declarations)
  on conflict (kind) do update set declaration = excluded.declaration, declaration_id = excluded.declaration_id;
  return 'agreed';
end
$body$;

comment on function millrace.publish_kinds(text, jsonb, boolean, timestamptz) is 'Internal. Stores what a process declares.';
