import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { decided } from '../../journal/decisions.ts'
import type { DecisionParams } from '../../journal/decisions.ts'

export const getDeclaration: Statement<{ kind: string }, { declaration: string }> = statement(
  'get_declaration',
  `select declaration::text as declaration from millrace.kinds where kind = $kind::text`,
)

export interface DeclarationRow {
  readonly kind: string
  readonly declaration: string
  readonly appeared_at: number
  /** A JSON array with an array of workers for each set of replicas. */
  readonly workers: string
}

// The declaration that applies comes first. Replicas are grouped before their declarations are expanded.
export const listKinds: Statement<{ kind: string | null }, DeclarationRow> = statement(
  'list_kinds',
  `
with live as materialized (
  select jsonb_object_agg(id, workers) as workers
  from (
    select id, jsonb_agg(replicas.workers) as workers
    from (
      select declaration_ids, jsonb_agg(worker) as workers
      from millrace.kind_publishers
      where seen_at > $now::text::timestamptz - interval '1 minute'
      group by declaration_ids
    ) replicas, unnest(declaration_ids) id
    where $kind::text is null or id in (select d.id from millrace.kind_declarations d where d.kind = $kind::text)
    group by id
  ) declared
)
select
  k.kind, d.declaration::text as declaration, (extract(epoch from d.appeared_at) * 1000)::float8 as appeared_at,
  coalesce((select workers from live) ->> d.id, '[]') as workers
from millrace.kinds k
join millrace.kind_declarations d on d.kind = k.kind
where ($kind::text is null or k.kind = $kind::text)
  and (d.id = k.declaration_id or (select workers from live) -> d.id is not null)
order by k.kind, d.id <> k.declaration_id, d.version desc`,
)

// `$declarations` is an object by kind. An empty one withdraws the worker, and null repeats its last report. Idempotent.
export const publishKinds: Statement<
  { worker: string; declarations: string | null; is_one_off: boolean },
  { status: string }
> = statement(
  'publish_kinds',
  `select millrace.publish_kinds($worker::text, $declarations::text::jsonb, $is_one_off::boolean, $now::text::timestamptz) as status`,
)

// `worker` is one that still declares the kind.
export const forgetKind: Statement<
  { kind: string } & DecisionParams,
  { is_forgotten: boolean; worker: string | null }
> = statement(
  'forget_kind',
  `
with result as materialized (
  select is_forgotten, live_worker
  from millrace.forget_kind($kind::text, $now::text::timestamptz, $by::text, $why::text)
),
${decided('forget-kind', { name: '$kind::text', changed: 'result where is_forgotten' })}
select is_forgotten, live_worker as worker
from result`,
)
