// @module-tag slow
import { Client } from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { createServerApplication } from '../../../src/cli/demo/application.ts'
import { isCorrect, check } from '../../../src/cli/demo/check.ts'
import type { Finding } from '../../../src/cli/demo/check.ts'
import { readEvidence } from '../../../src/cli/demo/evidence.ts'
import { readDeliveries } from '../../../src/cli/demo/payloads.ts'
import { schemasOf } from '../../../src/cli/demo/schemas.ts'
import { processDeliveries } from '../../../src/cli/demo/process-deliveries.ts'
import { SILENT } from '../../../src/cli/demo/progress.ts'
import { RULES } from '../../../src/cli/demo/rules.ts'
import { prepare } from '../../../src/cli/demo/run-demo.ts'
import { freshDatabase } from '../../support/database.ts'
import type { FreshDatabase } from '../../support/database.ts'

const deliveries = readDeliveries()
const schemas = schemasOf('demo', '')
let database: FreshDatabase

// One demo, whose tables every test corrupts in a transaction that is rolled back.
beforeAll(async () => {
  database = await freshDatabase()
  const application = await createServerApplication(database.url)
  try {
    await using mill = await prepare({ application, schemas })
    const signal = new AbortController().signal
    await processDeliveries({ mill, application, schemas, signal }, deliveries, SILENT)
  } finally {
    await application.close()
  }
})

afterAll(() => database.drop())

const STORED = 'every webhook is stored once, unchanged'
const PAIRED = 'every webhook has one job, and every job has a webhook'
const ENDED = 'every job has ended, and is listed once'
const INPUT = 'every job still has its exact input'
const DEAD = 'one job is dead: the one that gave up'
const RUNS = 'every run is recorded once'
const FAILURES = 'every failure is recorded'
const EFFECT = 'every processed webhook took effect once'
const REPOSITORIES = 'the sums by repository match the payloads'
const SENDERS = 'the sums by sender match the payloads'
const TOTALS = 'the sums of the projection match the payloads'

interface InjectedFault {
  readonly what: string
  readonly sql: string
  readonly rule: string
  readonly violation: string
}

const READY_COLUMNS = 'job_id, queue, kind, due_at, lease_ms, run, failures, priority'
const FAULTS: readonly InjectedFault[] = [
  {
    what: 'a delivery that is gone',
    sql: `delete from demo_app.deliveries where id = (select max(id) from demo_app.deliveries)`,
    rule: STORED,
    violation: 'is missing',
  },
  {
    what: 'a body with another letter',
    sql: `update demo_app.deliveries set body = replace(body::text, 'Hello', 'Hallo')::json
      where event = 'create'`,
    rule: STORED,
    violation: 'expected create',
  },
  {
    what: 'a job without a delivery',
    sql: `select demo.enqueue('github.ping')`,
    rule: PAIRED,
    violation: 'is missing',
  },
  {
    what: 'a job that is lost',
    sql: "delete from demo.finished where job_id = (select max(job_id) from demo.finished where kind like 'github.%')",
    rule: PAIRED,
    violation: 'is unexpected',
  },
  {
    what: 'a job that never ended',
    sql: `with moved as (delete from demo.finished where state = 'dead' returning *)
      insert into demo.ready (${READY_COLUMNS})
      select job_id, queue, kind, now(), 60000, run, failures, 5 from moved`,
    rule: ENDED,
    violation: 'is pending',
  },
  {
    what: 'a job in two tables',
    sql: `insert into demo.ready (${READY_COLUMNS})
      select job_id, queue, kind, now(), 60000, run, failures, 5 from demo.finished where kind like 'github.%' limit 1`,
    rule: ENDED,
    violation: 'is listed twice',
  },
  {
    what: 'an input that changed',
    sql: `update demo.jobs set payload = '{}' where id = (select max(id) from demo.jobs where kind like 'github.%')`,
    rule: INPUT,
    violation: 'a different input',
  },
  {
    what: 'a second dead job',
    sql: `update demo.finished set state = 'dead', reason = 'failed'
      where job_id = (select min(job_id) from demo.finished where state = 'completed' and kind like 'github.%')`,
    rule: DEAD,
    violation: 'is unexpected',
  },
  {
    what: 'a job that gave up and is called completed',
    sql: `update demo.finished set state = 'completed', reason = null where state = 'dead'`,
    rule: DEAD,
    violation: 'is missing',
  },
  {
    what: 'a job that is dead for another reason',
    sql: `update demo.finished set reason = 'expired' where state = 'dead'`,
    rule: DEAD,
    violation: 'is expired, expected gave-up',
  },
  {
    what: 'a run that is not recorded',
    sql: 'delete from demo.journal where run = 1',
    rule: RUNS,
    violation: 'started 2 runs, recorded: 2',
  },
  {
    what: 'a run that is recorded twice',
    sql: `insert into demo.journal (job_id, at, started_at, run, failures, outcome)
      select job_id, started_at, started_at, 1, 1, 'released' from demo.finished where run = 2`,
    rule: RUNS,
    violation: 'started 2 runs, recorded: 1, 1, 2',
  },
  {
    what: 'a failure that is not recorded',
    sql: `update demo.finished set error = null where state = 'dead'`,
    rule: FAILURES,
    violation: 'counts 1 failures, recorded: 0',
  },
  {
    what: 'an effect that is missing',
    sql: `delete from demo_app.processed
      where delivery_id = (select min(delivery_id) from demo_app.processed)`,
    rule: EFFECT,
    violation: 'is missing',
  },
  {
    what: 'an effect without a delivery',
    sql: `insert into demo_app.processed values ('stray', null, null, null, '', 0, 0)`,
    rule: EFFECT,
    violation: 'effect of delivery stray is unexpected',
  },
  {
    what: 'a repository that was counted twice',
    sql: `update demo_app.repositories set deliveries = deliveries + 1 where deliveries = 230`,
    rule: REPOSITORIES,
    violation: 'repository Codertocat/Hello-World is',
  },
  {
    what: 'a commit too few',
    sql: 'update demo_app.repositories set commits = commits - 1 where commits > 0',
    rule: REPOSITORIES,
    violation: 'repository Codertocat/Hello-World is',
  },
  {
    what: 'a comment too many',
    sql: 'update demo_app.repositories set comments = comments + 1 where comments = 0',
    rule: REPOSITORIES,
    violation: 'repository electron/electron is',
  },
  {
    what: 'a sender that is gone',
    sql: `delete from demo_app.senders where login = 'octocat'`,
    rule: SENDERS,
    violation: 'sender octocat is missing',
  },
  {
    what: 'a sender of another type',
    sql: `update demo_app.senders set type = 'Bot' where login = 'github'`,
    rule: SENDERS,
    violation: 'sender github is',
  },
  {
    what: 'an event that the projection added twice',
    sql: `update demo_app.totals set deliveries = deliveries + 1 where event = 'push'`,
    rule: TOTALS,
    violation: 'projection of event push is',
  },
  {
    what: 'an event that the projection left out',
    sql: `delete from demo_app.totals where event = 'star'`,
    rule: TOTALS,
    violation: 'projection of event star is missing',
  },
  {
    what: 'a digest that was stored twice',
    sql: 'insert into demo_app.digest select * from demo_app.digest',
    rule: 'the digest of the workflow matches the payloads',
    violation: 'digest of Codertocat/Hello-World appears twice',
  },
]

test('the tables of a finished demo pass the check', async () => {
  const findings = await findingsAfter('select')
  expect(findings.flatMap(({ faults }) => faults)).toEqual([])
  expect(isCorrect(findings)).toBe(true)
})

const NAMED = FAULTS.map((injected) => [injected.what, injected] as const)

test.each(NAMED)(
  'the check finds this fault in the tables: %s',
  async (_what, { sql, rule, violation }) => {
    const findings = await findingsAfter(sql)
    const broken = findings.find((finding) => finding.rule === rule)
    expect(broken?.faults.join('\n')).toContain(violation)
    expect(isCorrect(findings)).toBe(false)
  },
)

test('each rule of the check has a fault here that breaks it', () => {
  const broken = new Set(FAULTS.map(({ rule }) => rule))
  expect([...broken]).toEqual(RULES.map(({ rule }) => rule))
})

test('empty tables do not pass the check', async () => {
  const tables = ['jobs', 'ready', 'leases', 'finished', 'journal'].map((name) => `demo.${name}`)
  const own = ['deliveries', 'processed', 'repositories', 'senders', 'totals'].map(
    (name) => `demo_app.${name}`,
  )
  const findings = await findingsAfter(`truncate ${[...tables, ...own].join(', ')}`)
  expect(isCorrect(findings)).toBe(false)
})

/** What the check finds in the tables after this SQL has corrupted them. It is rolled back. */
async function findingsAfter(sql: string): Promise<readonly Finding[]> {
  const client = new Client({ connectionString: database.url })
  await client.connect()
  try {
    await client.query('begin')
    await client.query(sql)
    const query = async <Row extends object>(
      text: string,
      values: readonly unknown[] = [],
    ): Promise<readonly Row[]> => (await client.query<Row>(text, [...values])).rows
    return check(await readEvidence({ query }, schemas), deliveries)
  } finally {
    // Ends the transaction as well.
    await client.end()
  }
}
