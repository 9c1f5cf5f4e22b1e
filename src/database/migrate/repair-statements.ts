import { firstRows, statement } from '../statement.ts'
import type { Statement } from '../statement.ts'

export interface PrivilegeRow {
  readonly name: string
  /** The object as GRANT names it. */
  readonly target: string
  readonly can_grant: boolean
  /** Null: no other role has a privilege on the object. */
  readonly role: string | null
  readonly privilege: string | null
}

// Lists direct privileges only: a member of a group must lose its access when it leaves the group.
// PUBLIC, the current role and roles that may not use the schema are left out.
export const grantedPrivileges: Statement<
  { schema: string; prefix: string; objects: string },
  PrivilegeRow
> = statement(
  'granted_privileges',
  `
with requested as (
  select w.what, w.name, w.definition, n.oid as schema
  from json_to_recordset($objects::text::json) w(what text, name text, definition text)
  join pg_catalog.pg_namespace n on n.nspname = $schema::text
),
object as (
  select w.name, w.schema, c.oid::regclass::text as target, c.relowner as owner,
    coalesce(c.relacl, acldefault('r', c.relowner)) as acl
  from requested w
  join pg_catalog.pg_class c on c.relnamespace = w.schema and c.relname = ($prefix::text || w.name)::name
  where w.what <> 'function'
  union all
  select w.name, w.schema, 'function ' || p.oid::regprocedure::text, p.proowner,
    coalesce(p.proacl, acldefault('f', p.proowner))
  from requested w
  join pg_catalog.pg_proc p on p.pronamespace = w.schema and p.proname = ($prefix::text || w.name)::name
  where starts_with(w.definition, pg_get_function_identity_arguments(p.oid) || ' returns ')
)
select o.name, o.target, pg_has_role(o.owner, 'usage') as can_grant, held.role, held.privilege
from object o
left join lateral (
  select pg_get_userbyid(a.grantee)::text as role, lower(a.privilege_type) as privilege
  from unnest(o.acl) item, aclexplode(array[item]) a
  where a.grantee <> 0
    and pg_get_userbyid(a.grantee) <> current_user
    and has_schema_privilege(a.grantee, o.schema, 'usage')
) held on true
`,
)

// The highest value in use, by sequence. Where no index provides it, only the last 10 000 rows of
// the primary key are read, unless is_exact is set. The newest event of a stream keeps its `place`,
// and sequencing continues from it. The array hides the number of streams, whose cost would trigger JIT.
const MAX_USED = Object.entries({
  journal_id_seq: `(select max(id) from millrace.journal)`,
  rollups_id_seq: `(select max(id) from millrace.rollups)`,
  decisions_id_seq: `(select max(id) from millrace.decisions)`,
  outbox_inbox_arrival_seq: `(select max(arrival) from millrace.outbox_inbox)`,
  totals_id_seq: `case
    when $is_exact::boolean then (select max(id) from millrace.totals)
    else (select max(id) from (${firstRows('select id from millrace.totals order by queue desc, kind desc', '10000')}) t)
  end`,
  signals_id_seq: `case
    when $is_exact::boolean then (select max(id) from millrace.signals)
    else (select max(id) from (${firstRows('select id from millrace.signals order by job_id desc, name desc, id desc', '10000')}) s)
  end`,
  outbox_line_position_seq: `case
    when $is_exact::boolean then (select max(position) from millrace.outbox_line)
    else (select max(position) from (${firstRows('select position from millrace.outbox_line order by job_id desc', '10000')}) l)
  end`,
  event_inbox_place_seq: `greatest(
    case
      when $is_exact::boolean then (select max(place) from millrace.event_inbox)
      else (select max(place) from (${firstRows('select place from millrace.event_inbox order by stream desc, place desc', '10000')}) i)
    end,
    (
      select max((select e.place from millrace.events e where e.stream = s.stream order by e.event_offset desc limit 1))
      from unnest(array(
        select stream from millrace.streams order by stream desc limit case when not $is_exact::boolean then 10000 end
      )) s (stream)
    )
  )`,
})

const SEQUENCE_ROWS = MAX_USED.map(
  ([name, maxUsed]) =>
    `  select '${name}', last_value, is_called, ${maxUsed}\n  from millrace.${name}`,
).join('\n  union all\n')

// Finds sequences whose next value is not above all values in use. Rows come from the statement's
// snapshot and sequences are read after it was taken, so concurrent inserts cause no false alarm.
export const laggingSequences: Statement<
  { is_exact: boolean },
  { name: string; max_used: string }
> = statement(
  'lagging_sequences',
  `
with sequence (name, last_value, is_called, max_used) as materialized (
${SEQUENCE_ROWS}
)
select name, max_used::text as max_used
from sequence
where last_value - (not is_called)::integer < max_used
order by name
`,
)

const USED_VALUES = MAX_USED.map(([name, maxUsed]) => `  ('${name}', ${maxUsed})`)
  .join(',\n')
  .replaceAll('$is_exact::boolean', 'false')

/**
 * Like `laggingSequences`, but skips sequences that the role may not read, instead of failing. It
 * also finds one that was restarted ahead of its table and not used since, which has no last value.
 */
export const SUSPECT_SEQUENCES: string = `
select from (values
${USED_VALUES}
) used (name, max_used), to_regclass(format('%I.%I', $schema::text, $prefix::text || name)) sequence
where case when has_sequence_privilege(sequence, 'select') then coalesce(pg_sequence_last_value(sequence), 0) < max_used end`
