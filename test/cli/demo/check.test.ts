import { Client } from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { serverApplication } from '../../../src/cli/demo/application.ts'
import { addsUp, check } from '../../../src/cli/demo/check.ts'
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
const place = schemasOf('demo', '')
let database: FreshDatabase

// One demo, whose tables every test corrupts in a transaction that is rolled back.
beforeAll(async () => {
  database = await freshDatabase()
  const application = await serverApplication(database.url)
  try {
    await using mill = await prepare({ application, schemas: place })
    const signal = new AbortController().signal
    await processDeliveries({ mill, application, schemas: place, signal }, deliveries, SILENT)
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

interface Planted {
  readonly what: string
  readonly spoil: string
  readonly rule: string
  readonly fault: string
}

const PLACE = 'job_id, queue, kind, due_at, lease_ms, run, failures, priority'
const PLANTED: readonly Planted[] = [
  {
    what: 'a delivery that is gone',
    spoil: `delete from demo_app.deliveries where id = (select max(id) from demo_app.deliveries)`,
    rule: STORED,
    fault: 'is missing',
  },
  {
    what: 'a body with another letter',
    spoil: `update demo_app.deliveries set body = replace(body::text, 'Hello', 'Hallo')::json
      where event = 'create'`,
    rule: STORED,
    fault: 'expected create',
  },
  {
    what: 'a job without a delivery',
    spoil: `select demo.enqueue('github.ping')`,
    rule: PAIRED,
    fault: 'is missing',
  },
  {
    what: 'a job that is lost',
    spoil:
      "delete from demo.finished where job_id = (select max(job_id) from demo.finished where kind like 'github.%')",
    rule: PAIRED,
    fault: 'is unexpected',
  },
  {
    what: 'a job that never ended',
    spoil: `with moved as (delete from demo.finished where state = 'dead' returning *)
      insert into demo.ready (${PLACE})
      select job_id, queue, kind, now(), 60000, run, failures, 5 from moved`,
    rule: ENDED,
    fault: 'is pending',
  },
  {
    what: 'a job in two tables',
    spoil: `insert into demo.ready (${PLACE})
      select job_id, queue, kind, now(), 60000, run, failures, 5 from demo.finished where kind like 'github.%' limit 1`,
    rule: ENDED,
    fault: 'is listed twice',
  },
  {
    what: 'an input that changed',
    spoil: `update demo.jobs set payload = '{}' where id = (select max(id) from demo.jobs where kind like 'github.%')`,
    rule: INPUT,
    fault: 'a different input',
  },
  {
    what: 'a second dead job',
    spoil: `update demo.finished set state = 'dead', reason = 'failed'
      where job_id = (select min(job_id) from demo.finished where state = 'completed' and kind like 'github.%')`,
    rule: DEAD,
    fault: 'is unexpected',
  },
  {
    what: 'a job that gave up and is called completed',
    spoil: `update demo.finished set state = 'completed', reason = null where state = 'dead'`,
    rule: DEAD,
    fault: 'is missing',
  },
  {
    what: 'a job that is dead for another reason',
    spoil: `update demo.finished set reason = 'expired' where state = 'dead'`,
    rule: DEAD,
    fault: 'is expired, expected gave-up',
  },
  {
    what: 'a run that is not recorded',
    spoil: 'delete from demo.journal where run = 1',
    rule: RUNS,
    fault: 'started 2 runs, recorded: 2',
  },
  {
    what: 'a run that is recorded twice',
    spoil: `insert into demo.journal (job_id, at, started_at, run, failures, outcome)
      select job_id, started_at, started_at, 1, 1, 'released' from demo.finished where run = 2`,
    rule: RUNS,
    fault: 'started 2 runs, recorded: 1, 1, 2',
  },
  {
    what: 'a failure that is not recorded',
    spoil: `update demo.finished set error = null where state = 'dead'`,
    rule: FAILURES,
    fault: 'counts 1 failures, recorded: 0',
  },
  {
    what: 'an effect that is missing',
    spoil: `delete from demo_app.processed
      where delivery_id = (select min(delivery_id) from demo_app.processed)`,
    rule: EFFECT,
    fault: 'is missing',
  },
  {
    what: 'an effect without a delivery',
    spoil: `insert into demo_app.processed values ('stray', null, null, null, '', 0, 0)`,
    rule: EFFECT,
    fault: 'effect of delivery stray is unexpected',
  },
  {
    what: 'a repository that was counted twice',
    spoil: `update demo_app.repositories set deliveries = deliveries + 1 where deliveries = 230`,
    rule: REPOSITORIES,
    fault: 'repository Codertocat/Hello-World is',
  },
  {
    what: 'a commit too few',
    spoil: 'update demo_app.repositories set commits = commits - 1 where commits > 0',
    rule: REPOSITORIES,
    fault: 'repository Codertocat/Hello-World is',
  },
  {
    what: 'a comment too many',
    spoil: 'update demo_app.repositories set comments = comments + 1 where comments = 0',
    rule: REPOSITORIES,
    fault: 'repository electron/electron is',
  },
  {
    what: 'a sender that is gone',
    spoil: `delete from demo_app.senders where login = 'octocat'`,
    rule: SENDERS,
    fault: 'sender octocat is missing',
  },
  {
    what: 'a sender of another type',
    spoil: `update demo_app.senders set type = 'Bot' where login = 'github'`,
    rule: SENDERS,
    fault: 'sender github is',
  },
  {
    what: 'an event that the projection added twice',
    spoil: `update demo_app.totals set deliveries = deliveries + 1 where event = 'push'`,
    rule: TOTALS,
    fault: 'projection of event push is',
  },
  {
    what: 'an event that the projection left out',
    spoil: `delete from demo_app.totals where event = 'star'`,
    rule: TOTALS,
    fault: 'projection of event star is missing',
  },
  {
    what: 'a digest that was stored twice',
    spoil: 'insert into demo_app.digest select * from demo_app.digest',
    rule: 'the digest of the workflow matches the payloads',
    fault: 'digest of Codertocat/Hello-World appears twice',
  },
]

test('the tables of a finished demo pass the check', async () => {
  const findings = await findingsAfter('select')
  expect(findings.flatMap(({ faults }) => faults)).toEqual([])
  expect(addsUp(findings)).toBe(true)
})

const NAMED = PLANTED.map((planted) => [planted.what, planted] as const)

test.each(NAMED)(
  'the check finds this fault in the tables: %s',
  async (_what, { spoil, rule, fault }) => {
    const findings = await findingsAfter(spoil)
    const broken = findings.find((finding) => finding.rule === rule)
    expect(broken?.faults.join('\n')).toContain(fault)
    expect(addsUp(findings)).toBe(false)
  },
)

test('each rule of the check has a fault here that breaks it', () => {
  const broken = new Set(PLANTED.map(({ rule }) => rule))
  expect([...broken]).toEqual(RULES.map(({ rule }) => rule))
})

test('empty tables do not pass the check', async () => {
  const tables = ['jobs', 'ready', 'leases', 'finished', 'journal'].map((name) => `demo.${name}`)
  const own = ['deliveries', 'processed', 'repositories', 'senders', 'totals'].map(
    (name) => `demo_app.${name}`,
  )
  const findings = await findingsAfter(`truncate ${[...tables, ...own].join(', ')}`)
  expect(addsUp(findings)).toBe(false)
})

/** What the check finds in the tables after this SQL has corrupted them. It is rolled back. */
async function findingsAfter(spoil: string): Promise<readonly Finding[]> {
  const client = new Client({ connectionString: database.url })
  await client.connect()
  try {
    await client.query('begin')
    await client.query(spoil)
    const query = async <Row extends object>(
      text: string,
      values: readonly unknown[] = [],
    ): Promise<readonly Row[]> => (await client.query<Row>(text, [...values])).rows
    return check(await readEvidence({ query }, place), deliveries)
  } finally {
    // Ends the transaction as well.
    await client.end()
  }
}
