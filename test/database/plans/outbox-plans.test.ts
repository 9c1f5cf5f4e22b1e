import type { Client } from 'pg'
import { describe, expect, test } from 'vitest'
import { PLAN_SETTINGS } from '../../../src/database/database.ts'
import type { Query } from '../../../src/database/database.ts'
import { settingsSql } from '../../../src/database/drivers/session-settings.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import type { Namespace } from '../../../src/database/namespace.ts'
import { bind } from '../../../src/database/statement.ts'
import { pruneMessages, skipHalted } from '../../../src/outbox/outbox-admin-statements.ts'
import { endedHeads, takeTurns } from '../../../src/outbox/turn-statements.ts'
import { completeAndHandOver } from '../../../src/worker/claim/hand-over/hand-over-statements.ts'
import { defaultParams, initialDefaults } from '../../../src/worker/claim/send/claim-response.ts'
import { setup } from '../../support/mill.ts'
import { analyzedPlanOf, indexesOf, nodesOf, planOf, planViolations } from '../../support/plan.ts'
import type { PlanMode } from '../../support/plan.ts'
import { SEEDED_AT as now } from '../../support/seed.ts'

const MODES: readonly PlanMode[] = ['force_custom_plan', 'force_generic_plan']
const TABLES = 'ready, leases, finished, jobs, outbox_inbox, outbox_line, outbox_heads'

interface Sample {
  readonly query: (namespace: Namespace) => Query
  readonly reads: readonly string[]
}

const keys = JSON.stringify(
  Array.from({ length: 200 }, (_, nth) => ({ kind: 'mails', key: `key ${nth}` })),
)
const handOver = (ids: readonly string[]) => ({
  fates: JSON.stringify(ids.map((id) => ({ id, run: 1 }))),
  offers: JSON.stringify(Object.fromEntries(ids.map((id) => [id, { has_share: true }]))),
  ...defaultParams(initialDefaults({ queues: [], kindSets: [], queueCaps: new Map() })),
  worker: 'worker',
  claim: 1,
  due_before: now,
  now,
})
const SAMPLES: readonly Sample[] = [
  {
    query: (namespace) => bind(completeAndHandOver, handOver(['01R']), namespace),
    reads: [
      'leases_pkey',
      'outbox_line_order',
      'outbox_line_pkey',
      'outbox_heads_pkey',
      'ready_pkey',
      'ready_claim',
      'jobs_pkey',
    ],
  },
  {
    query: (namespace) => bind(takeTurns, { keys, most: 200, hint_until: now, now }, namespace),
    reads: [
      'outbox_inbox_pkey',
      'outbox_heads_pkey',
      'outbox_line_order',
      'ready_pkey',
      'leases_pkey',
      'finished_pkey',
    ],
  },
  {
    query: (namespace) =>
      bind(endedHeads, { after_kind: 'mails', after_key: '', most: 5_000 }, namespace),
    reads: ['outbox_heads_pkey', 'ready_pkey', 'leases_pkey', 'finished_pkey', 'outbox_line_pkey'],
  },
  {
    query: (namespace) => bind(pruneMessages, { after: '0', most: 5_000 }, namespace),
    reads: ['outbox_line_over', 'jobs_pkey'],
  },
  {
    query: (namespace) =>
      bind(
        skipHalted,
        { outbox: 'mails', key: 'key 1', id: null, by: null, why: null, hint_until: now, now },
        namespace,
      ),
    reads: ['outbox_heads_pkey', 'outbox_line_pkey', 'finished_pkey'],
  },
]

describe.each([1, 1_000, 50_000])(
  'statements of outboxes use the expected index, with %d messages',
  (messages) => {
    test(
      'without statistics, with those of empty tables, and with fresh ones',
      { tags: ['slow'], timeout: 60_000 },
      async () => {
        await using t = await setup()
        const { sql, schema } = t
        for (const [setting, value] of Object.entries(PLAN_SETTINGS)) {
          await sql.query(`set ${setting} = ${value}`)
        }
        const problems: string[] = []
        for (const state of ['none', 'stale', 'fresh']) {
          if (state === 'stale') await sql.query(`truncate ${TABLES}`)
          if (state !== 'none') await sql.query(`analyze ${TABLES}`)
          if (state !== 'fresh') await fill(sql, messages)
          problems.push(...(await findPlanProblems(sql, { schema, state, isTiny: messages === 1 })))
        }
        expect(problems).toEqual([])
      },
    )
  },
)

test('take_turns reads its own parts once, even if it was planned for empty tables', async () => {
  await using t = await setup()
  await t.sql.query(`analyze ${TABLES}`)
  await fill(t.sql, 200)
  await t.sql.query(settingsSql(PLAN_SETTINGS, 'set'))
  await t.sql.query(`update ready set reason = 'line'`)
  const params = { keys, most: 200, hint_until: now, now }
  const query = bind(takeTurns, params, createNamespace(t.schema))
  const nodes = [...nodesOf(await analyzedPlanOf(t.sql, 'force_generic_plan', query))]
  const parts = nodes.filter((node) => ['CTE Scan', 'Tid Scan'].includes(node['Node Type']))
  expect(Math.max(...parts.map((node) => node['Actual Loops'] ?? 0))).toBe(1)
})

test('complete_and_hand_over reads each of its rows a few times, even if it was planned for empty tables', async () => {
  await using t = await setup()
  await t.sql.query(`analyze ${TABLES}`)
  await fill(t.sql, 1_000)
  const { rows } = await t.sql.query<{ job_id: string }>(`
    with taken as (delete from ready where reason is null returning *)
    insert into leases (job_id, worker, queue, kind, priority, started_at, lease_ends_at, due_at, lease_ms, run, failures, dedup_key)
    select job_id, 'worker', queue, kind, priority, due_at, due_at, due_at, lease_ms, 1, 0, dedup_key from taken
    returning job_id`)
  await t.sql.query(settingsSql(PLAN_SETTINGS, 'set'))
  const params = handOver(rows.map((row) => row.job_id))
  const query = bind(completeAndHandOver, params, createNamespace(t.schema))
  const nodes = [...nodesOf(await analyzedPlanOf(t.sql, 'force_generic_plan', query))]
  const reads = nodes.map((node) => (node['Actual Loops'] ?? 0) * (node['Actual Rows'] ?? 0))
  expect(Math.max(...reads)).toBeGreaterThanOrEqual(rows.length)
  expect(Math.max(...reads)).toBeLessThanOrEqual(10 * rows.length)
})

interface PlanContext {
  readonly schema: string
  readonly state: string
  readonly isTiny: boolean
}

async function findPlanProblems(
  sql: Client,
  { schema, state, isTiny }: PlanContext,
): Promise<readonly string[]> {
  const found: string[] = []
  for (const mode of MODES) {
    for (const { query, reads } of SAMPLES) {
      const statement = query(createNamespace(schema))
      const plan = await planOf(sql, mode, statement)
      const read = indexesOf(plan)
      // In a table of one page a look-up by id costs the same with every index.
      const missing = isTiny ? [] : reads.filter((index) => !read.has(index))
      const messages = [
        ...planViolations(plan),
        ...missing.map((index) => `does not read ${index}`),
      ]
      found.push(...messages.map((message) => `${statement.name}, ${mode}, ${state}: ${message}`))
    }
  }
  return found
}

/** Five hundred keys: the first message of each is due, the others wait, and a tenth has ended. */
async function fill(sql: Client, messages: number): Promise<void> {
  for (const table of TABLES.split(', ')) {
    await sql.query(`alter table ${table} set (autovacuum_enabled = false)`)
  }
  const row = `'01R' || lpad(i::text, 23, '0') as id, 'key ' || i % 500 as key`
  await sql.query(`
    with x as (select i, ${row} from generate_series(1, ${messages}) i),
    place as (
      insert into ready (job_id, queue, kind, due_at, lease_ms, run, failures, priority, reason, dedup_key, sibling)
      select id, 'default', 'mails', case when i <= 500 then timestamptz '${now}' else 'infinity' end, 60000, 0, 0, 5,
        case when i > 500 then 'line' end, key, id
      from x where i % 10 > 0
    ),
    line as (
      insert into outbox_line (job_id, kind, key, due_at, halts, is_over)
      select id, 'mails', key, '${now}', true, i % 10 = 0 from x
    ),
    inbox as (
      insert into outbox_inbox (job_id, kind, key, due_at, halts) select id, 'mails', key, '${now}', true from x
    ),
    heads as (
      insert into outbox_heads (kind, key, job_id) select 'mails', key, id from x where i <= 500 on conflict do nothing
    ),
    ended as (
      insert into finished (job_id, state, reason, kind, queue, run, failures, finished_at)
      select id, 'dead', 'failed', 'mails', 'default', 1, 0, '${now}' from x where i % 10 = 0
    )
    insert into jobs (id, kind, queue, payload, priority, created_at, dedup_key)
    select id, 'mails', 'default', '{}', 5, '${now}', key from x`)
}
