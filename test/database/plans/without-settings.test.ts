import { Client } from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { createNamespace } from '../../../src/database/namespace.ts'
import { definedStatements, render } from '../../../src/database/statement.ts'
import { expectedCatalogue, lookupNames } from '../../../src/database/verify/catalogue.ts'
import { fullStartState } from '../../../src/client-start.ts'
import { enqueueJob } from '../../../src/jobs/enqueue/enqueue-statements.ts'
import { allStatements } from '../../support/all-statements.ts'
import { type FreshDatabase, freshDatabase } from '../../support/database.ts'
import { DEFAULT_TEMPLATE } from '../../support/migrated-template.ts'
import { analyzedPlanOf, nodesOf, planOf } from '../../support/plan.ts'

const SIZE = 12_000
// Half of the default `jit_above_cost`, since real tables are larger.
const MAX_COST = 50_000
// The start check reads this many rows of a table whose indexes do not give its highest id.
const SAMPLE_SIZE = 10_000
const KEY = 'md5(i::text)'
const COUNTED = 'enqueued, completed, failed, dead, lost, run_ms, wait_ms, run_times, waits'
const COUNTS = `1, 1, 0, 0, 0, 1, 1, '{1}', '{1}'`

// Keys are random, which makes an index scan look as expensive as it can.
const ROWS = {
  journal: `(job_id, at, run, failures, outcome) select ${KEY}, now(), 1, 1, 'retried'`,
  rollups: `(at, queue, kind, ${COUNTED}) select now(), 'q', 'k', ${COUNTS}`,
  totals: `(queue, kind, ${COUNTED}) select ${KEY}, 'k', ${COUNTS}`,
  decisions: `(at, what, name) select now(), 'resume-queue', 'q'`,
  signals: `(job_id, name, sent_at, is_of_child, is_new) select ${KEY}, 's', now(), false, false`,
  outbox_inbox: `(job_id, kind, key, due_at, halts, sent_at) select ${KEY}, 'k', 'k', now(), false, null`,
  outbox_line: `(job_id, kind, key, due_at, halts) select ${KEY}, 'k', 'k', now(), false`,
  streams: `select ${KEY}, now()`,
  events: `select ${KEY}, 1, i, now(), i, null, '1'`,
  event_inbox: `(stream, published_at, id, data) select ${KEY}, now(), i, '1'`,
  queue_limits: `(queue, changed_at, used_at) select 'q' || chr(31) || ${KEY}, now(), now()`,
}
const ANALYZE = `analyze pg_attribute, ${Object.keys(ROWS).join(', ')}`

const namespace = createNamespace()
let database: FreshDatabase
let sql: Client

beforeAll(async () => {
  // Loads their modules.
  await allStatements()
  database = await freshDatabase(DEFAULT_TEMPLATE)
  sql = new Client(database.url)
  await sql.connect()
  await sql.query('set search_path = millrace; set session_replication_role = replica')
})
afterAll(async () => {
  await sql.end()
  await database.drop()
})

const statementsSent = (how: string) =>
  definedStatements().filter(({ withoutSettings }) => withoutSettings === how)

test('statements that stay prepared without the planner settings scan no table', async () => {
  const statements = statementsSent('prepared')
  expect(statements).toContain(enqueueJob)
  for (const statement of statements) {
    const { name, parameters } = statement
    const query = { name, text: render(statement, namespace), values: parameters.map(() => null) }
    const plan = await planOf(sql, 'force_generic_plan', query)
    const scans = [...nodesOf(plan)].filter(
      (node) => 'Relation Name' in node && node['Node Type'] !== 'ModifyTable',
    )
    expect({ name, scans }).toEqual({ name, scans: [] })
    expect(plan['Total Cost']).toBeLessThan(MAX_COST)
  }
})

async function problemsOfReads(): Promise<readonly string[]> {
  const names = JSON.stringify(lookupNames(expectedCatalogue()))
  const params: Record<string, string> = { schema: 'millrace', prefix: '', names }
  const problems: string[] = []
  for (const statement of statementsSent('unprepared')) {
    const { name, parameters } = statement
    const values = parameters.map((each) => params[each] ?? null)
    const query = { name, text: render(statement, namespace), values }
    const plan = await analyzedPlanOf(sql, 'force_custom_plan', query)
    if (Number(plan['Total Cost']) >= MAX_COST) problems.push(`${name} may be compiled`)
    for (const node of nodesOf(plan)) {
      const perLoop = (node['Actual Rows'] ?? 0) + (node['Rows Removed by Filter'] ?? 0)
      const rows = perLoop * (node['Actual Loops'] ?? 0)
      const table = node['Relation Name'] ?? ''
      if (table in ROWS && rows > SAMPLE_SIZE) problems.push(`${name}: ${rows} of ${table}`)
    }
  }
  return problems
}

test(
  'the other statements read a bounded number of rows and need no JIT, whatever the statistics',
  { tags: ['slow'] },
  async () => {
    expect(statementsSent('unprepared')).toContain(fullStartState)
    // Autovacuum does not see the rows of an open transaction.
    await sql.query(`begin; ${ANALYZE}`)
    const empty = await problemsOfReads()
    for (const [table, rows] of Object.entries(ROWS))
      await sql.query(`insert into ${table} ${rows} from generate_series(1, ${SIZE}) i`)
    // The application has wide relations.
    const columns = Array.from({ length: 1_000 }, (_, index) => `1 as c${index}`).join()
    for (let view = 0; view < 30; view += 1)
      await sql.query(`create view public.wide_${view} as select ${columns}`)
    const stale = await problemsOfReads()
    await sql.query(ANALYZE)
    const fresh = await problemsOfReads()
    expect({ empty, stale, fresh }).toEqual({ empty: [], stale: [], fresh: [] })
  },
)
