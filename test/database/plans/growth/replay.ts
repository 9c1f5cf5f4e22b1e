import { Client, escapeLiteral } from 'pg'
import { PLAN_SETTINGS } from '../../../../src/database/database.ts'
import { settingsSql } from '../../../../src/database/drivers/session-settings.ts'
import { freshDatabase } from '../../../support/database.ts'
import { DEFAULT_TEMPLATE } from '../../../support/migrated-template.ts'
import { buffersOf, nodesOf } from '../../../support/plan.ts'
import type { PlanNode } from '../../../support/plan.ts'
import { inlineFunction } from '../inline-function.ts'
import { backlogSql, IDENTITIES_SQL, NO_ROWS_SQL } from './backlog.ts'
import { firstColumns, wholeIndexScans } from './index-searches.ts'
import type { FirstColumns } from './index-searches.ts'
import type { Sample } from './recorder.ts'

/** What one execution of a sample read. */
export interface Reading {
  readonly sample: Sample
  /** The statistics and the kind of plan. */
  readonly condition: string
  readonly hasPlanSettings: boolean
  readonly tables: ReadonlyMap<string, Reads>
}

export interface Reads {
  /** Returned by scans, or removed by their filters. */
  readonly rows: number
  /**
   * The most pages that one pass of an index scan read beyond two for each row. A scan that tests only a later column of an
   * index reads all of it, and no count of rows shows that.
   */
  readonly pages: number
  readonly scans: readonly string[]
}

/** Fewer extra pages than this never count as growth. */
export const PAGE_MARGIN = 20

const PINNED = settingsSql(PLAN_SETTINGS, 'set local')

const PLANS = [
  { name: 'plan settings', settings: PINNED, isGeneric: false },
  // As in a transaction of the application. JIT changes no plan, and takes long.
  { name: 'no plan settings', settings: 'set local jit = off', isGeneric: false },
  { name: 'generic plan of empty tables', settings: PINNED, isGeneric: true },
] as const

/**
 * Runs each sample beside a backlog of this size, in a transaction that first restores the rows of the workload
 * and is then rolled back. The readings of two sizes have the same order.
 */
export async function replay(
  samples: readonly Sample[],
  size: number,
): Promise<readonly Reading[]> {
  await using database = await freshDatabase(DEFAULT_TEMPLATE)
  const sql = new Client(database.url)
  await sql.connect()
  await using _ = { [Symbol.asyncDispose]: () => sql.end() }
  await sql.query('set search_path = millrace')
  const tables = Object.keys(samples[0]?.tables ?? {})
  for (const table of tables) await sql.query(`alter table ${table} set (autovacuum_enabled = off)`)
  const analyze = `analyze ${tables.join(', ')}`

  await sql.query(`${IDENTITIES_SQL}; ${analyze}`)
  const prepared = await prepare(sql, samples)
  await sql.query(backlogSql(size))
  const columns = await firstColumns(sql)
  const readings: Reading[] = []

  // A scan also reads pages once: for rows that earlier samples rolled back, and for catalogue caches that the DDL of
  // other tests has reset. Only pages that it reads every time depend on the size of the table.
  async function read(sample: Sample, plan: Plan, attempts = 3): Promise<Reading['tables']> {
    await sql.query(`rollback to restored; ${plan.settings}; ${cacheMode(plan.isGeneric)}`)
    const reads = readsOf(
      await explain(sql, `(analyze, buffers, timing off, format json) ${prepared(sample)}`),
      columns,
    )
    const hasExtraPages = [...reads.values()].some(({ pages }) => pages > PAGE_MARGIN)
    return hasExtraPages && attempts > 1 ? read(sample, plan, attempts - 1) : reads
  }

  async function measure(statistics: string, plans: readonly Plan[]): Promise<void> {
    for (const sample of samples) {
      await sql.query(`begin; ${restoreSql(sample)}; savepoint restored`)
      for (const plan of plans) {
        if (plan.isGeneric && !sample.isPrepared) continue
        readings.push({
          sample,
          condition: `${statistics}, ${plan.name}`,
          hasPlanSettings: plan.settings === PINNED,
          tables: await read(sample, plan),
        })
      }
      await sql.query('rollback')
    }
  }

  await measure('stale statistics', PLANS)
  // This also discards the generic plans.
  await sql.query(analyze)
  await measure(
    'fresh statistics',
    PLANS.filter(({ isGeneric }) => !isGeneric),
  )
  await sql.query(NO_ROWS_SQL)
  // lookups.test.ts checks this state with generic plans, and without the settings.
  await measure('analyzed with pages and no rows', [PLANS[0]])
  return readings
}

type Plan = (typeof PLANS)[number]

/** Prepares the statements, and makes their generic plans. Returns a function for the `execute` of a sample. */
async function prepare(
  sql: Client,
  samples: readonly Sample[],
): Promise<(sample: Sample) => string> {
  const texts = [...new Set(samples.map(({ query }) => query.text))]
  function execute({ query: { text, values } }: Sample): string {
    const list = values.map((value) => (value === null ? 'null' : escapeLiteral(String(value))))
    return `execute s${texts.indexOf(text)}${list.length === 0 ? '' : `(${list.join(', ')})`}`
  }
  await sql.query(`begin; ${PINNED}; ${cacheMode(true)}`)
  for (const [index, text] of texts.entries()) {
    const inlined = await inlineFunction(sql, { text })
    await sql.query(`prepare s${index} as ${inlined.text}`)
    const sample = samples.find((each) => each.query.text === text && each.isPrepared)
    if (sample !== undefined) await explain(sql, `(format json) ${execute(sample)}`)
  }
  await sql.query('commit')
  return execute
}

function cacheMode(isGeneric: boolean): string {
  return `set local plan_cache_mode = force_${isGeneric ? 'generic' : 'custom'}_plan`
}

function restoreSql({ tables }: Sample): string {
  return Object.entries(tables)
    .flatMap(([table, rows]) =>
      typeof rows === 'string'
        ? `insert into ${table} overriding system value select * from unnest(${escapeLiteral(rows)}::millrace.${table}[])`
        : [],
    )
    .join('; ')
}

async function explain(sql: Client, what: string): Promise<PlanNode> {
  const { rows } = await sql.query<{ 'QUERY PLAN': [{ Plan: PlanNode }] }>(`explain ${what}`)
  const [row] = rows
  if (row === undefined) throw new Error('the server returned no plan')
  return row['QUERY PLAN'][0].Plan
}

function readsOf(plan: PlanNode, columns: FirstColumns): ReadonlyMap<string, Reads> {
  const tables = new Map<string, Reads>()
  const wholeScans = wholeIndexScans(plan, columns)
  for (const node of nodesOf(plan)) {
    const table = node['Relation Name']
    if (table === undefined || !node['Node Type'].endsWith('Scan')) continue
    const perLoop =
      (node['Actual Rows'] ?? 0) +
      (node['Rows Removed by Filter'] ?? 0) +
      (node['Rows Removed by Index Recheck'] ?? 0)
    const loops = node['Actual Loops'] ?? 0
    if (loops === 0) continue
    const rows = Math.round(perLoop * loops)
    // A list of ids costs some pages for each, and more in a deeper index.
    const isOneSearch = 'Index Name' in node && node['Index Cond']?.includes('= ANY') !== true
    const extraPages =
      isOneSearch || wholeScans.includes(node)
        ? Math.round(ownPages(node) / loops - 2 * perLoop)
        : 0
    const before = tables.get(table) ?? { rows: 0, pages: 0, scans: [] }
    const scan = `${node['Index Name'] ?? node['Node Type']} ${rows}`
    tables.set(table, {
      rows: before.rows + rows,
      pages: Math.max(before.pages, extraPages),
      scans: [...before.scans, scan],
    })
  }
  return tables
}

/** Without the pages of its subqueries. */
function ownPages(node: PlanNode): number {
  return (node.Plans ?? []).reduce((left, each) => left - buffersOf(each), buffersOf(node))
}
