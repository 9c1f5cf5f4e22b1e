-- The mode is that of a declaration, with the merge rule as a further field.
create or replace function millrace.read_dedup(mode jsonb, scope text, on_duplicate text, due text) returns jsonb
language plpgsql
as $body$
declare
  mode_type constant text := coalesce(scope, mode ->> 'type');
  fixed_rule constant text := case mode_type when 'debounce' then 'replace' when 'throttle' then 'keep' when 'record' then 'keep' end;
begin
  if scope not in ('pending', 'live', 'record') then
    perform millrace.reject_argument('dedup_scope', scope, 'Pass ''pending'', ''live'' or ''record''.');
  elsif on_duplicate not in ('replace', 'keep', 'independent') then
    perform millrace.reject_argument('on_duplicate', on_duplicate, 'Pass ''replace'', ''keep'' or ''independent''.');
  elsif due not in ('earlier', 'new') then
    perform millrace.reject_argument('dedup_due', due, 'Pass ''earlier'' or ''new''. The time itself is the argument due_at.');
  elsif on_duplicate <> fixed_rule or due is not null and fixed_rule is not null then
    perform millrace.reject_argument(
      case when due is null then 'on_duplicate' else 'dedup_due' end, coalesce(due, on_duplicate),
      format('It has no effect with %s. Remove it, or pass dedup_scope => ''pending'' or ''live''.', mode_type)
    );
  end if;
  return mode || jsonb_strip_nulls(jsonb_build_object('type', scope, 'merge', on_duplicate, 'due', due));
end
$body$;

comment on function millrace.read_dedup is 'Internal. The dedup mode of a kind, with the arguments of a call.';
