import type { Client } from 'pg'
import { nodesOf } from '../../../support/plan.ts'
import type { PlanNode } from '../../../support/plan.ts'

interface FirstColumn {
  readonly index: string
  /** Null for an expression. */
  readonly first: string | null
}

/** By the name of the index. */
export type FirstColumns = ReadonlyMap<string, FirstColumn>

export async function firstColumns(sql: Client): Promise<FirstColumns> {
  const { rows } = await sql.query<FirstColumn>(`
    select c.relname as index, a.attname as first
    from pg_index i
    join pg_class c on c.oid = i.indexrelid
    left join pg_attribute a on a.attrelid = i.indrelid and a.attnum = i.indkey[0]
    where c.relnamespace = 'millrace'::regnamespace`)
  return new Map(rows.map((row) => [row.index, row]))
}

const BY_ID = /\((\w+\.)?(job_id|ctid) = /

/** The scans that read an index from end to end: those that test only later columns, or filter all entries for an id. */
export function wholeIndexScans(plan: PlanNode, columns: FirstColumns): readonly PlanNode[] {
  return [...nodesOf(plan)].filter((node: PlanNode & { readonly Filter?: string }) => {
    const first = columns.get(node['Index Name'] ?? '')?.first
    const condition = node['Index Cond']
    if (first === undefined) return false
    if (condition === undefined) return BY_ID.test(node.Filter ?? '')
    return first !== null && !new RegExp(String.raw`\("?${first}\b`).test(condition)
  })
}
