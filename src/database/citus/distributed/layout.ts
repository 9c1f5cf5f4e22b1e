import type { Queryable } from '../../database.ts'
import { releasedMigrations } from '../../migration-files.ts'
import type { Namespace } from '../../namespace.ts'
import { bind, unlistedStatement } from '../../statement.ts'
import { PUBLIC_FUNCTIONS } from './call-sql.ts'
import { definitionsOf } from './definitions.ts'

/** The shards of a distributed namespace. Moves do not change it. */
export interface Layout {
  /** By table, without the prefix. `name` is the shard's unquoted name in the schema. */
  readonly shards: Readonly<Record<string, { readonly id: number; readonly name: string }>>
  /** The shard of `anchor`. Its placement is the holder. */
  readonly anchorId: number
  /** Views have no shards, so statements inline their definitions. */
  readonly views: ReadonlyMap<string, string>
  readonly partitions: number | null
  /** False: `migrate up` still has to install this release's functions. */
  readonly isComplete: boolean
}

// Increase it with each released change of a `*-sql.ts` file in this folder.
const VERSION = 2

// Only the catalogue is read, so this needs neither a privilege nor the holder.
const distributedLayout = unlistedStatement<{ schema: string; prefix: string }, unknown>(
  'distributed_layout',
  `
select substr(c.relname, length($prefix::text) + 1) as name, s.shardid::text as id, obj_description(c.oid, 'pg_class') as comment
from pg_catalog.pg_namespace n
join pg_catalog.pg_class anchor on anchor.relnamespace = n.oid and anchor.relname = ($prefix::text || 'anchor')::name
join pg_catalog.pg_dist_partition own on own.logicalrelid = anchor.oid and own.colocationid <> 0
join pg_catalog.pg_dist_partition p on p.colocationid = own.colocationid
join pg_catalog.pg_class c on c.oid = p.logicalrelid and starts_with(c.relname, $prefix::text)
join pg_catalog.pg_dist_shard s on s.logicalrelid = c.oid
where n.nspname = $schema::text::name`,
)

/** Stores what `readLayout` cannot read from Citus. */
export function layoutComment({
  partitions,
  isComplete,
}: Pick<Layout, 'partitions' | 'isComplete'>): string {
  return `comment on table millrace.anchor is 'The nodes that have held this namespace. Partitions ${partitions ?? 'none'}. Version ${isComplete ? VERSION : 0}.'`
}

/** Only for the coordinator of a database with Citus. Undefined: the namespace is not distributed. */
export async function readLayout(
  queryable: Queryable,
  namespace: Namespace,
): Promise<Layout | undefined> {
  const { schema, prefix } = namespace
  const rows = await queryable.query(bind(distributedLayout, { schema, prefix }, namespace))
  const anchor = rows.find(({ name }) => name === 'anchor')
  const [, partitions, version] =
    /Partitions (\w+)\. Version (\d+)/.exec(String(anchor?.['comment'])) ?? []
  if (version === undefined) return undefined
  const shards = rows.map(({ name, id }) => {
    return [
      String(name),
      { id: Number(id), name: `${prefix}${String(name)}_${String(id)}` },
    ] as const
  })
  return {
    shards: Object.fromEntries(shards),
    anchorId: Number(anchor?.['id']),
    views: definitionsOf('view', await releasedMigrations()),
    partitions: partitions === 'none' ? null : Number(partitions),
    isComplete: Number(version) >= VERSION,
  }
}

/** The namespace for statements that run on the holder. */
export function onShards(namespace: Namespace, layout: Layout): Namespace {
  return {
    ...namespace,
    apply: (sql) => namespace.apply(toShards(sql, layout)),
    rendered: new Map(),
  }
}

/** Rewrites SQL that still has its placeholders, so no schema or prefix can be mistaken for a part of it. */
export function toShards(sql: string, layout: Layout): string {
  const { shards, views } = layout
  return sql
    .replaceAll(
      /\bmillrace\.([a-z_]+)\b(?=(\s+where\b)?)/g,
      (same, name: string, where?: string) => {
        const view = views.get(name)?.replace(/^\s*as\b/, '')
        if (view !== undefined)
          return `(${toShards(view, layout)}) ${where === undefined ? '' : name}`
        if (PUBLIC_FUNCTIONS.includes(name)) return `${same}_local`
        return shards[name] === undefined ? same : `${same}_${shards[name].id}`
      },
    )
    .replaceAll(
      /\{\{(\w+)_pkey\}\}/g,
      (_, table: string) => `{{${table}_pkey_${shards[table]?.id}}}`,
    )
    .replaceAll(/\b(?:pg_catalog\.)?pg_notify\(/g, 'millrace.hint(')
}
