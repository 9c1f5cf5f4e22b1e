import { Client } from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { defineJob } from 'millrace'
import { findingsText } from '../../src/cli/output/findings-text.ts'
import { causesFirst } from '../../src/core/format/causes-first.ts'
import { dashboardSettings } from '../../src/dashboard/options.ts'
import { createRouteContext } from '../../src/dashboard/route-context.ts'
import {
  toFindingResponses,
  toFindingSummaries,
} from '../../src/dashboard/routes/finding-response.ts'
import { createRedaction } from '../../src/dashboard/secrets/redaction.ts'
import { queuesOf, statusOf } from '../../src/dashboard/web/pages/overview/queue-status.ts'
import { RunTimeoutError } from '../../src/errors.ts'
import type { Finding } from '../../src/health/finding.ts'
import { createManualClock } from '../../src/core/time/manual-clock.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { attention } from '../../src/health/attention/attention.ts'
import { readFacts } from '../../src/health/attention/facts.ts'
import { NO_TARGETS } from '../../src/health/targets.ts'
import { boardOf } from '../dashboard/board.ts'
import { executorOn } from '../support/executor.ts'
import { until } from '../support/until.ts'
import { openScene } from './scene.ts'
import type { OpenScene } from './scene.ts'
import { setup } from '../support/mill.ts'

const order = defineJob('order', { queue: 'orders' })
const letter = defineJob('letter', { queue: 'mail' })
const invoice = defineJob('invoice', { queue: 'invoices' })

/** Letters and invoices have waited for six minutes, while orders that began so long ago have 7 of 8 slots. */
async function fillSlots({ mill, sql }: OpenScene, runningSeconds: number): Promise<void> {
  await sql.query(`insert into workers (worker, started_at, seen_at, concurrency, busy, queues, kinds)
    values ('shop', now(), now() + interval '1 year', 8, 0, '{"*":null}', '{"order":null,"letter":null,"invoice":null}')`)
  for (const kind of [letter, letter, invoice]) await mill.enqueue(kind)
  await mill.enqueueMany(
    order,
    Array.from({ length: 7 }, () => undefined),
  )
  mill.advance((360 - runningSeconds) * 1_000)
  await mill.claim({ kinds: [order], limit: 7, lease: '20d' })
  mill.advance(runningSeconds * 1_000)
  await mill.claim({ kinds: [letter], limit: 1, lease: '20d' })
  await sql.query("update leases set worker = 'shop'")
}

async function recordRuns({ sql }: OpenScene, ago: string, runs: number, ms: number) {
  await sql.query(
    `insert into rollups (at, queue, kind, enqueued, completed, failed, dead, lost, run_ms, wait_ms, run_times, waits)
     values (now() - $1::interval, 'orders', 'order', 0, $2, 0, 0, 0, $3, 0, '{}', '{}')`,
    [ago, runs, runs * ms],
  )
}

async function connect(url: string, name: string): Promise<Client> {
  const client = new Client({ connectionString: url, application_name: name })
  await client.connect()
  onTestFinished(() => client.end())
  return client
}

/** Locks a row for which so many connections wait. */
async function lockRow(t: OpenScene, waiting: number) {
  const psql = await connect(t.url, 'psql')
  const { rows } = await psql.query('select pg_backend_pid() as pid')
  const table = `public.stock_${rows[0].pid}`
  await psql.query(`create table ${table} as select 'secret' as item`)
  await psql.query(`begin; update ${table} set item = 'secret'`)
  const runs = await Promise.all(Array.from({ length: waiting }, () => connect(t.url, 'shop')))
  const updates = runs.map((run) => run.query(`update ${table} set item = 'secret'`))
  await until(async () => {
    const waits = await t.sql.query(`select from pg_stat_activity
      where wait_event_type = 'Lock' and datname = current_database()`)
    return waits.rowCount === waiting
  })
  return {
    pid: rows[0].pid,
    async [Symbol.asyncDispose]() {
      await Promise.all([psql.query('rollback'), ...updates])
    },
  }
}

/** The findings when each lock is a minute older, so that the test need not wait. */
async function attentionWithOldLocks(t: OpenScene, url = t.url, member?: string, waitedMs = 0) {
  await using executor = await executorOn(
    { url, schema: t.mill.schema },
    createManualClock(Date.now()),
  )
  const namespace = createNamespace(t.mill.schema, '', member)
  const facts = await readFacts(executor.lane('look'), { ...executor, namespace }, NO_TARGETS)
  const lockHolders = facts.lockHolders.map((each) => ({
    ...each,
    age: each.age + 60_000,
    shortest_wait: each.shortest_wait + waitedMs,
  }))
  return attention({ ...facts, lockHolders }, NO_TARGETS)
}

test('a kind that has become slow is named once, before the queues that wait for its slots', async () => {
  await using t = await openScene(6)
  await fillSlots(t, 20)
  await recordRuns(t, '20 minutes', 500, 200)
  await recordRuns(t, '3 minutes', 8, 52_000)
  await recordRuns(t, '1 minute', 8, 52_000)

  const findings = await t.mill.health.attention()

  const message = 'order has 7 of 8 slots; its runs take 52 s, and took 200 ms before.'
  const waits = { rule: 'waits-too-long', cause: { kind: 'order', message } }
  expect(findings).toMatchObject([waits, waits])
  const lines = findingsText(findings).split('\n')
  expect(lines[0]).toBe(`error ${message}`)
  expect(lines.slice(1)).toEqual([
    expect.stringContaining('1 job is due'),
    expect.stringContaining('1 job is due'),
    expect.stringContaining('Find out what the runs of order wait for'),
  ])
  const overview = JSON.parse((await boardOf(t.mill).get('api/overview')).text)
  expect(queuesOf(overview).map((queue) => [queue.queue, statusOf(queue).label])).toEqual([
    ['invoices', 'Waits too long'],
    ['mail', 'Waits too long'],
    ['orders', 'Occupies slots'],
  ])
})

test('a kind that is as fast as ever is named, and more workers are advised', async () => {
  await using t = await openScene(6)
  await fillSlots(t, 20)
  await recordRuns(t, '20 minutes', 50, 40_000)
  await recordRuns(t, '1 minute', 8, 52_000)
  await using _lock = await lockRow(t, 4)

  expect((await attentionWithOldLocks(t))[0]).toMatchObject({
    cause: { message: 'order has 7 of 8 slots; its runs take 52 s.' },
    cure: expect.stringContaining('start more workers'),
  })
})

test.for([
  ['runs that have just begun', 40, ['waits-too-long', 'waits-too-long']],
  ['runs that hang', 330, ['waits-too-long', 'waits-too-long', 'run-too-long']],
] as const)('the session that blocks %s is named, without its SQL', async ([, seconds, rules]) => {
  await using t = await openScene(6)
  await fillSlots(t, seconds)
  await recordRuns(t, '20 minutes', 500, 200)
  await using lock = await lockRow(t, 4)

  const findings = await attentionWithOldLocks(t)

  expect(findings.map(({ rule }) => rule)).toEqual(rules)
  expect(causesFirst(findings)).toHaveLength(1)
  for (const { cause, cure } of findings) {
    expect(cause?.message).toMatch(
      /^order has 7 of 8 slots; its runs have lasted .+ so far, and took 200 ms before\. Database session \d+ \(psql, role \w+, idle in transaction\) holds a lock that blocks 4 connections\./,
    )
    expect(cure).toContain(`pg_terminate_backend(${lock.pid})`)
  }
  expect(JSON.stringify(findings)).not.toContain('secret')
})

test(
  'a lock that blocks few connections is not blamed for many slow runs',
  { tags: ['slow'] },
  async () => {
    await using t = await openScene(6)
    await fillSlots(t, 40)
    await recordRuns(t, '20 minutes', 500, 200)
    await using _lock = await lockRow(t, 1)

    expect((await attentionWithOldLocks(t))[0]?.cause?.message).toMatch(/took 200 ms before\.$/)
  },
)

test(
  'a session whose waiters are older than the runs is not blamed, as in a leader election',
  { tags: ['slow'] },
  async () => {
    await using t = await openScene(6)
    await fillSlots(t, 40)
    await recordRuns(t, '20 minutes', 500, 200)
    await using _lock = await lockRow(t, 4)

    const [finding] = await attentionWithOldLocks(t, t.url, undefined, 60_000)

    expect(finding?.cause?.message).toMatch(/took 200 ms before\.$/)
    expect(finding?.cure).not.toContain('pg_terminate_backend')
  },
)

test('no session is named to a role that may not see it, or to a member of a fleet', async () => {
  await using t = await openScene(6)
  await fillSlots(t, 40)
  await using _lock = await lockRow(t, 4)
  const url = new URL(t.url)
  url.username = `viewer_${url.pathname.slice(1)}`
  await t.sql.query(`create role ${url.username} login in role pg_read_all_data`)
  const text = async (...as: readonly [string?, string?]) =>
    findingsText(await attentionWithOldLocks(t, ...as))

  const hidden = [await text(url.href), await text(t.url, 'shop')]
  await t.sql.query('revoke execute on function pg_blocking_pids from public')
  hidden.push(await text(url.href))
  await t.sql.query(
    `grant execute on function pg_blocking_pids to public; drop role ${url.username}`,
  )

  expect(await text()).toContain('psql')
  for (const each of hidden) {
    expect(each).not.toContain('psql')
    expect(each).toContain('If doctor names no session')
  }
})

test('lost workers are shown before the waits, which do not advise more workers', async () => {
  await using t = await openScene(7)
  await fillSlots(t, 1)
  await t.sql.query("update leases set lease_ends_at = now() - interval '70 seconds'")

  const findings = await t.mill.health.attention()

  expect(findings.map(({ rule }) => rule)).toEqual([
    'waits-too-long',
    'waits-too-long',
    'runs-lost',
  ])
  expect(findingsText(findings)).toMatch(/^warning 8 runs lost their worker/)
  expect(findings[0]?.cure).toMatch(/^Workers were lost/)
})

const WAIT: Finding = {
  code: 'waits-too-long',
  rule: 'waits-too-long',
  level: 'error',
  subject: 'mail',
  message: '',
  cure: '',
  since: null,
}

test('a cause moves ahead of the failures of its kind, and other findings keep their order', () => {
  const cause = { kind: 'order', message: 'order has the only slot' }
  const groups = causesFirst([
    { ...WAIT, rule: 'no-worker', subject: 'reports' },
    { ...WAIT, rule: 'runs-fail', subject: 'order' },
    { ...WAIT, rule: 'workers-full', cause },
    { ...WAIT, rule: 'runs-lost', subject: null },
  ])
  expect(groups.flat().map(({ rule }) => rule)).toEqual([
    'no-worker',
    'workers-full',
    'runs-fail',
    'runs-lost',
  ])
})

test("the dashboard redacts the name of a session's program", async () => {
  const cause = { kind: 'order', message: 'session 7 (ada, role app)', application: 'ada' }
  await using t = await setup()
  const shared = createRouteContext(t.mill, dashboardSettings({ access: () => 'view' }))
  const redaction = createRedaction({ redact: () => '$&', isDefault: false }, true)
  const [finding] = await toFindingResponses([{ ...WAIT, cause }], { ...shared, redaction })
  expect(finding?.cause).toEqual({ kind: 'order', message: 'session 7 ($&, role app)' })
  expect(toFindingSummaries([{ ...WAIT, cause }])[0]).not.toHaveProperty('cause')
})

test("a timeout's error asks what the run waited for, before it suggests more time", () => {
  expect(new RunTimeoutError('a', 1).message).toMatch(/database lock.*Only if/)
})
