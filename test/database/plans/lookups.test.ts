import { Client } from 'pg'
import { beforeAll, expect, test } from 'vitest'
import { PLAN_SETTINGS } from '../../../src/database/database.ts'
import { settingsSql } from '../../../src/database/drivers/session-settings.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { bind, render } from '../../../src/database/statement.ts'
import { matchingJobs } from '../../../src/jobs/change/bulk-statements.ts'
import { newestQueues, sweepQueues } from '../../../src/worker/claim/discovery/peek-statements.ts'
import { allStatements } from '../../support/all-statements.ts'
import { freshDatabase } from '../../support/database.ts'
import { DEFAULT_TEMPLATE } from '../../support/migrated-template.ts'
import { analyzedPlanOf, nodesOf, planOf } from '../../support/plan.ts'
import { slowUnless } from '../../support/tags.ts'
import { backlogSql, NO_ROWS_SQL, PARENT, TRANSIENT_TABLES } from './growth/backlog.ts'
import { firstColumns, wholeIndexScans } from './growth/index-searches.ts'
import { usesTables } from './growth/recorder.ts'
import { inlineFunction } from './inline-function.ts'

// The tables were analyzed with pages and no rows, and have grown since. Unlike growth.test.ts, this file needs no
// workload. So it covers all statements, and is cheap enough for the short matrix.

// `ready` then has enough pages for the old statistics of its columns to change plans.
const SIZE = 4_000

const STATES = {
  'with old column statistics': '',
  'without column statistics': `delete from pg_statistic where starelid = any ('{${TRANSIENT_TABLES.join(',')}}'::regclass[])`,
  'without the plan settings': 'set local enable_seqscan = on; set local enable_bitmapscan = on',
}

// Each level of an index adds to its estimated cost.
const DEEPER_KEY = `
  create temporary table few as select * from ready where dedup_key is null limit 60;
  set constraints all immediate; truncate ready; insert into ready table few;
  alter index ready_pkey set (fillfactor = 10); reindex index ready_pkey; ${NO_ROWS_SQL}`

let sql: Client

beforeAll(async () => {
  const database = await freshDatabase(DEFAULT_TEMPLATE)
  sql = new Client(database.url)
  await sql.connect()
  // Autovacuum cannot see the rows of an open transaction.
  await sql.query('begin; set local search_path = millrace')
  await sql.query(backlogSql(SIZE))
  await sql.query(`analyze ${TRANSIENT_TABLES.join(', ')}; ${NO_ROWS_SQL}`)
  await sql.query(`${settingsSql(PLAN_SETTINGS, 'set local')}; savepoint filled`)
  return async () => {
    await sql.end()
    await database[Symbol.asyncDispose]()
  }
})

for (const [title, state] of Object.entries({
  ...STATES,
  'with a deeper primary key': DEEPER_KEY,
})) {
  test(`no lookup reads a whole index, ${title}`, slowUnless(state === ''), async () => {
    await sql.query(`rollback to filled; ${state}`)
    const columns = await firstColumns(sql)
    const namespace = createNamespace()
    const table = new RegExp(String.raw`millrace\.(${TRANSIENT_TABLES.join('|')}|insert_\w+)\b`)
    const found: string[] = []
    for (const statement of await allStatements()) {
      if (!usesTables(statement.text) || !table.test(statement.text)) continue
      const { name, parameters } = statement
      const query = { name, text: render(statement, namespace), values: parameters.map(() => null) }
      const plan = await planOf(sql, 'force_generic_plan', await inlineFunction(sql, query))
      for (const node of wholeIndexScans(plan, columns))
        found.push(`${name}: ${node['Index Name']}`)
    }
    expect(found, 'See "Plans" in docs/contributing/writing-statements.md').toEqual([])
  })
}

test('offering slots to children looks up each in the primary key', async () => {
  await sql.query(`rollback to filled;
    insert into queue_limits (queue, declared, changed_at, used_at)
    values ('other', '{"counts": "jobs", "concurrency": 1}', now(), now())`)
  const before = await searchesOf('ready_pkey')
  await sql.query(`select offer_slots(array[${PARENT}], ${SIZE - 9})`)
  expect((await searchesOf('ready_pkey')) - before).toBe(10)
})

test.each(Object.entries(STATES))(
  'cancelling a workflow in SQL reads no backlog for its children, %s',
  async (_name, state) => {
    await sql.query(
      `rollback to filled; ${state}; discard plans; delete from children where position > 10`,
    )
    const before = await searchesOf('ready_claim')
    await sql.query(`select cancel_job(${PARENT}); set constraints all immediate`)
    expect(await searchesOf('ready_claim')).toBe(before)
    expect((await sql.query(`select from finished where state = 'cancelled'`)).rowCount).toBe(11)
  },
)

test.each(Object.entries({ ...STATES, 'with current statistics': 'analyze ready' }))(
  'a search among pending jobs stops when its page is full, %s',
  async (_name, state) => {
    await sql.query(`rollback to filled; ${state}`)
    const range = { after: '', before: '~', bound: 1_000, most: 10 }
    const params: Record<string, unknown> = { ...range, states: '{pending}', asks_body: true }
    const values = matchingJobs.parameters.map((name) => params[name] ?? null)
    const before = await searchesOf('jobs_pkey')
    await sql.query(render(matchingJobs, createNamespace()), values)
    expect((await searchesOf('jobs_pkey')) - before).toBe(range.most)
  },
)

test.each(Object.entries(STATES))(
  'a poll of the newest jobs stops at its limit, %s',
  async (_name, state) => {
    await sql.query(`rollback to filled; ${state}`)
    const params = { after: '', before: '~', kinds: '{none}', most: 10, now: 'epoch' }
    const plan = await analyzedPlanOf(
      sql,
      'force_generic_plan',
      bind(newestQueues, params, createNamespace()),
    )
    const scans = [...nodesOf(plan)].filter((node) => node['Relation Name'] === 'ready')
    expect(scans).toMatchObject([{ 'Index Name': 'ready_pkey', 'Actual Rows': 10 }])
  },
)

test('a sweep passes delayed jobs within the index, without reading their rows', async () => {
  await sql.query('rollback to filled')
  const starts = JSON.stringify([{ beginning: '', queue: '', level: -1 }])
  const params = { starts, kind_sets: '[]', most: 10, until: 'epoch', now: 'epoch' }
  const plan = await analyzedPlanOf(
    sql,
    'force_generic_plan',
    bind(sweepQueues, params, createNamespace()),
  )
  const rows = [...nodesOf(plan)]
    .filter((node) => node['Relation Name'] === 'ready')
    .map(
      (node) =>
        (node['Actual Loops'] ?? 0) *
        ((node['Actual Rows'] ?? 0) + (node['Rows Removed by Filter'] ?? 0)),
    )
  expect(Math.max(...rows)).toBe(1)
})

async function searchesOf(index: string): Promise<number> {
  const { rows } = await sql.query<{ searches: string }>(
    'select pg_stat_get_xact_numscans($1::regclass) as searches',
    [index],
  )
  return Number(rows[0]?.searches)
}
