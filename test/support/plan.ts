import { escapeLiteral } from 'pg'
import type { Client } from 'pg'
import type { Query } from '../../src/database/database.ts'

/** The fields of a node in EXPLAIN's JSON that the tests read. */
export interface PlanNode {
  readonly 'Node Type': string
  readonly 'Relation Name'?: string
  readonly 'Index Name'?: string
  readonly 'Index Cond'?: string
  readonly 'Total Cost'?: number
  /** Only of a plan that was run. */
  readonly 'Actual Rows'?: number
  readonly 'Actual Loops'?: number
  readonly 'Rows Removed by Filter'?: number
  readonly 'Rows Removed by Index Recheck'?: number
  readonly 'Shared Hit Blocks'?: number
  readonly 'Shared Read Blocks'?: number
  readonly Plans?: readonly PlanNode[]
}

export type PlanMode = 'force_custom_plan' | 'force_generic_plan'

/** The plan of a query in one of the two ways a prepared statement may be planned. */
export function planOf(sql: Client, mode: PlanMode, query: Query): Promise<PlanNode> {
  return explain(sql, mode, { query, options: 'format json' })
}

/** The same with actual numbers: the query is executed. */
export function analyzedPlanOf(sql: Client, mode: PlanMode, query: Query): Promise<PlanNode> {
  return explain(sql, mode, { query, options: 'analyze, buffers, format json' })
}

async function explain(
  sql: Client,
  mode: PlanMode,
  { query, options }: { readonly query: Query; readonly options: string },
): Promise<PlanNode> {
  const { text, values } = query
  const list = values.map((value) => (value === null ? 'null' : escapeLiteral(String(value))))
  const call = list.length === 0 ? 'execute planned' : `execute planned(${list.join(', ')})`
  await sql.query(`set plan_cache_mode = ${mode}`)
  await sql.query(`prepare planned as ${text}`)
  try {
    const { rows } = await sql.query<{ 'QUERY PLAN': [{ Plan: PlanNode }] }>(
      `explain (${options}) ${call}`,
    )
    const [row] = rows
    if (row === undefined) throw new Error('EXPLAIN returned no row')
    return row['QUERY PLAN'][0].Plan
  } finally {
    await sql.query('deallocate planned')
  }
}

/** How many pages an executed plan read. */
export function buffersOf(plan: PlanNode): number {
  return (plan['Shared Hit Blocks'] ?? 0) + (plan['Shared Read Blocks'] ?? 0)
}

/** The node and everything below it. */
export function* nodesOf(node: PlanNode): Generator<PlanNode, void> {
  yield node
  for (const child of node.Plans ?? []) yield* nodesOf(child)
}

/** Describes everything in a plan that a hot statement must not do. */
export function planViolations(plan: PlanNode): readonly string[] {
  return [...nodesOf(plan)].flatMap((node) => {
    const type = node['Node Type']
    const table = node['Relation Name'] ?? node['Index Name'] ?? ''
    if (type === 'Seq Scan' || type.startsWith('Bitmap')) return [`${type} on ${table}`]
    if (!type.endsWith('Sort')) return []
    return tablesBelow(node).map((below) => `${type} of all rows of ${below}`)
  })
}

/** The tables whose rows reach this node without a limit in between. */
function tablesBelow(node: PlanNode): readonly string[] {
  return (node.Plans ?? []).flatMap((child) => {
    if (child['Node Type'] === 'Limit') return []
    // A lookup by id is not a scan.
    const isLookup = child['Index Cond']?.includes(' = ') === true
    if (isLookup && child['Index Name']?.endsWith('_pkey') === true) return []
    const table = child['Relation Name']
    return table === undefined ? tablesBelow(child) : [table]
  })
}

/** The indexes a plan reads. */
export function indexesOf(plan: PlanNode): ReadonlySet<string> {
  return new Set([...nodesOf(plan)].flatMap((node) => node['Index Name'] ?? []))
}
