-- Resolves options for `add_job`, as src/jobs/define does (ADR 48).
create or replace function millrace.hook_fields(declaration jsonb) returns text
language plpgsql stable
as $body$
declare
  fields text := case when declaration -> 'isWorkflow' = 'true' then '"isWorkflow":true' end;
  hook jsonb;
  hook_queue text collate "C";
  settings jsonb;
begin
  for n in 0 .. jsonb_array_length(declaration -> 'hooks') - 1 loop
    hook := declaration -> 'hooks' -> n;
    hook_queue := coalesce(hook #>> '{settings,queue}', 'default');
    select millrace.read_defaults(q.defaults) into settings from millrace.queues q where q.queue = hook_queue;
    settings := coalesce(settings, '{}') || (hook -> 'settings');
    fields := concat_ws(',', fields, format(
      '%s:{"kind":%s,"queue":%s,"priority":%s,"options":{%s}}',
      hook -> 'option', hook -> 'kind', to_json(concat_ws(E'\x1F', hook_queue, settings ->> 'group')),
      coalesce(settings ->> 'priority', '5'), concat_ws(',', millrace.policy_fields(settings), '"isHook":true')
    ));
  end loop;
  return fields;
end
$body$;

comment on function millrace.hook_fields is 'Internal. The fields of jobs.options for the hooks of a kind.';
