import { Client } from 'pg'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { diagnose, defineJob, migrations, open } from '../../src/index.ts'
import type { Diagnosis, DiagnoseOptions, Finding, Mill } from '../../src/index.ts'
import { diagnoseWithLimits } from '../../src/health/diagnose.ts'
import { LIMITS } from '../../src/health/doctor/check.ts'
import type { Limits } from '../../src/health/doctor/check.ts'
import { versionFindings } from '../../src/health/doctor/server-check.ts'
import { pgBouncerVersion, startPgBouncer } from '../support/pgbouncer.ts'
import { startServer } from '../support/postgres-server.ts'
import type { TestServer } from '../support/postgres-server.ts'
import { proxyTo } from '../support/proxy.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'

// These tests inject faults into the whole server, so they start their own.
const SETTINGS = {
  fsync: 'on',
  max_connections: '60',
  max_prepared_transactions: '2',
  max_notify_queue_pages: '64',
}

const visit = defineJob('visit')
let server: TestServer
let url: string
let mill: Mill

beforeAll(async () => {
  server = await startServer({ settings: SETTINGS })
  url = await server.createDatabase('app')
  mill = await open(url, { migrate: 'auto', logger: false })
})
afterAll(async () => {
  await mill.close()
  await server.close()
})

const sql = (text: string) => runSql(url, text)

async function runDoctor(
  limits: Partial<Limits> = {},
  options: DiagnoseOptions = {},
  database = url,
): Promise<Diagnosis> {
  return diagnoseWithLimits(database, options, { ...LIMITS, ...limits })
}

/** Every finding has a cure that can be pasted or called. */
async function expectFinding(code: string, diagnosis: Promise<Diagnosis>): Promise<Finding> {
  const { findings } = await diagnosis
  const finding = findings.find((each) => each.code === code)
  expect(findings.map((each) => each.code)).toContain(code)
  if (finding === undefined) throw new Error(`there is no finding ${code}`)
  return finding
}

test('on a healthy server there are no findings, and everything that was checked is listed', async () => {
  const { findings, passed, skipped } = await mill.health.diagnose()
  expect(findings).toEqual([])
  expect(skipped).toEqual([])
  expect(passed).toContain('notifications arrive')
  expect(passed).toContain('role postgres has the privileges that it needs')
  expect(passed.length).toBeGreaterThan(12)
})

test.each([
  ['14.9', 140_009, 'error'],
  ['15.0', 150_000, undefined],
  ['19.1', 190_001, undefined],
  ['20.1', 200_001, 'warning'],
])(
  'a server that is not tested is a finding: PostgreSQL %s',
  { tags: ['slow'] },
  (version, number, level) => {
    expect(versionFindings(version, number)[0]?.level).toBe(level)
  },
)

test(
  'without tables it names the command that creates them, and still examines the server',
  { tags: ['slow'] },
  async () => {
    const diagnosis = await diagnose(url, { schema: 'no where' })
    expect(diagnosis.findings).toMatchObject([
      {
        code: 'not-migrated',
        level: 'error',
        cure: "npx --no-install millrace migrate up --schema 'no where'",
      },
    ])
    expect(diagnosis.passed).toContain('notifications arrive')
  },
)

test.each([
  ['no server', () => 'postgres://app@127.0.0.1:1/app', 'pg_isready'],
  ['no such database', () => server.url('nowhere'), 'createdb'],
  ['no such role', () => url.replace('postgres@', 'stranger@'), 'pg_hba'],
])(
  'a database that cannot be reached is a finding: %s',
  { tags: ['slow'] },
  async (_what, database, cure) => {
    const { findings, passed } = await diagnose(database())
    expect(findings).toMatchObject([{ code: 'unreachable', level: 'error' }])
    expect(findings[0]?.cure).toContain(cure)
    expect(passed).toEqual([])
  },
)

test('a table that was changed manually is a finding', { tags: ['slow'] }, async () => {
  await sql('alter table millrace.workers rename column busy to active')
  const finding = await expectFinding('schema-differs', runDoctor())
  await sql('alter table millrace.workers rename column active to busy')
  expect(finding.cure).toContain('add column "busy"')
})

test(
  'a role with few privileges gets the checks it may run, and a list of what it lacks',
  { tags: ['slow'] },
  async () => {
    await sql(`create role app login connection limit 5`)
    const app = url.replace('postgres@', 'app@')
    const noPrivileges = await expectFinding('rights-missing', diagnose(app))
    expect(noPrivileges.cure).toMatch(/grants --role app$/)

    await using tables = migrations(url)
    await tables.grants('app')
    await sql('revoke update on millrace.leases from app')
    const somePrivileges = await expectFinding('rights-missing', diagnose(app))
    expect(somePrivileges.message).toBe('the role may not write leases.')

    await tables.grants('app')
    const { findings, skipped } = await diagnose(app)
    expect(findings.map(({ code, cure }) => [code, cure])).toEqual([
      ['few-connections', 'alter role "app" connection limit 20'],
    ])
    expect(skipped).toEqual([expect.stringContaining('grant pg_read_all_stats to "app"')])
  },
)

test('a database that rejects writes is a finding', { tags: ['slow'] }, async () => {
  await sql('alter database app set default_transaction_read_only = on')
  const finding = await expectFinding('read-only', runDoctor())
  await runSql(server.url(), 'alter database app reset default_transaction_read_only')
  expect(finding).toMatchObject({ level: 'error', subject: 'app' })
})

test('commits that do not wait for the disk are a finding', { tags: ['slow'] }, async () => {
  await sql('alter role postgres set synchronous_commit = off')
  const finding = await expectFinding('not-durable', runDoctor())
  await sql('alter role postgres reset synchronous_commit')
  expect(finding.cure).toBe('alter role "postgres" set synchronous_commit = on')
})

test('checkpoints forced by the WAL size are a finding', { tags: ['slow'] }, async () => {
  for (let count = 0; count < 3; count += 1) await sql('checkpoint')
  const finding = await until(() =>
    expectFinding('early-checkpoints', runDoctor({ earlyCheckpoints: 2 })),
  )
  expect(finding.cure).toContain("max_wal_size = '4GB'")
})

test('a wrong clock on this machine is a finding', { tags: ['slow'] }, async () => {
  const { now } = Date
  vi.spyOn(Date, 'now').mockImplementation(() => now() + 3_600_000)
  const finding = await expectFinding('clock-offset', runDoctor()).finally(() =>
    vi.restoreAllMocks(),
  )
  expect(finding.message).toMatch(/^the clock of this machine is (?:1 h|59 min 59 s) ahead/)
})

test('a server clock that was set back is a finding', { tags: ['slow'] }, async () => {
  await sql(`insert into millrace.rollups (at, queue, kind, enqueued, completed, failed)
    values (now() + interval '2 h', 'q', 'k', 0, 0, 0)`)
  const finding = await expectFinding('clock-jumped', runDoctor())
  await sql('delete from millrace.rollups')
  expect(finding.message).toMatch(/1 h 59 min ahead/)
})

test.skipIf(pgBouncerVersion() === undefined)(
  'behind a pooler that loses prepared statements, the cure changes no option of Millrace',
  async () => {
    await using pooler = await startPgBouncer(url, { mode: 'transaction' })
    const { findings } = await diagnose(pooler.url)
    const { message, cure } = findings.find(({ code }) => code === 'transaction-pooler') ?? {}
    // Newer versions of PgBouncer keep them by default.
    expect(cure?.includes('max_prepared_statements')).toBe(message?.includes('statements are lost'))
    expect(cure).not.toContain('prepare: false')
  },
)

test.skipIf(pgBouncerVersion() === undefined)(
  'behind a pooler in transaction mode it says what is lost, and the other checks work',
  { tags: ['slow'] },
  async () => {
    await using pooler = await startPgBouncer(url, { mode: 'transaction' })
    const diagnosis = await diagnose(pooler.url)
    expect(diagnosis.findings).toMatchObject([{ code: 'transaction-pooler', level: 'warning' }])
    expect(diagnosis.findings[0]?.message).toContain('notifications do not arrive')
    expect(diagnosis.findings[0]?.cure).toContain('listenUrl')
    expect(diagnosis.findings[0]?.cure).not.toContain('wake')
    expect(diagnosis.skipped).toEqual([])
    expect(await leftoverStatements(pooler.url)).toEqual([])
    await using sessions = await startPgBouncer(url, { mode: 'session' })
    expect((await diagnose(sessions.url)).findings).toEqual([])
  },
)

test.skipIf(pgBouncerVersion() === undefined).each([2, 3, 4])(
  'a pooler that rotates %i server connections is not mistaken for one in session mode',
  { tags: ['slow'] },
  async (size) => {
    const settings = { server_round_robin: '1', default_pool_size: String(size) }
    await using pooler = await startPgBouncer(url, { mode: 'transaction', settings })
    await Promise.all(
      Array.from({ length: size }, () => runSql(pooler.url, 'select pg_sleep(0.5)')),
    )
    expect((await diagnose(pooler.url)).findings).toMatchObject([{ code: 'transaction-pooler' }])
  },
)

/** The statements that the check has prepared, on the connections that a pooler gives to others next. */
async function leftoverStatements(poolerUrl: string): Promise<readonly unknown[]> {
  return runSql(poolerUrl, `select name from pg_prepared_statements where name like 'doctor%'`)
}

test('notifications that do not arrive are a finding', { tags: ['slow'] }, async () => {
  await using proxy = await proxyTo(url)
  proxy.freeze('millrace listen')
  const finding = await expectFinding('no-notifications', runDoctor({}, {}, proxy.url))
  expect(finding.cure).toContain('listenUrl')
  expect(finding.cure).not.toContain('wake')
})

test('a notification queue that fills up is a finding', { tags: ['slow'] }, async () => {
  const listener = new Client(url)
  await listener.connect()
  await listener.query('listen elsewhere')
  await listener.query('begin')
  await listener.query('select 1')
  const payload = 'x'.repeat(7_900)
  await sql(`do $$ begin
    for n in 1 .. 30 loop perform pg_notify('elsewhere', n || '${payload}'); end loop;
  end $$`)
  const finding = await expectFinding('notifications-pile-up', runDoctor({ notifications: 0.1 }))
  await listener.end()
  expect(finding.message).toContain('a listening session')
})

test(
  'the holder of an old snapshot is a finding: a session, or a prepared transaction',
  { tags: ['slow'] },
  async () => {
    const report = new Client({ connectionString: url, application_name: 'report' })
    await report.connect()
    await report.query('begin isolation level repeatable read')
    await report.query('select 1')
    const { rows } = await report.query<{ pid: number }>('select pg_backend_pid() as pid')
    const session = await expectFinding('old-snapshot', runDoctor({ snapshotMs: 0 }))
    await report.end()
    expect(session).toMatchObject({
      subject: `session ${rows[0]?.pid}`,
      message: expect.stringContaining(
        'report (role postgres, idle in transaction) holds a snapshot',
      ),
      cure: `select pg_terminate_backend(${rows[0]?.pid})`,
    })

    await sql(`begin; create table forgotten (); prepare transaction 'half''done'`)
    const prepared = await expectFinding('old-snapshot', runDoctor({ snapshotMs: 0 }))
    await sql(`rollback prepared 'half''done'`)
    expect(prepared.cure).toContain(`rollback prepared 'half''done'`)
  },
)

test('an unused replication slot that retains WAL is a finding', { tags: ['slow'] }, async () => {
  await sql(`select pg_create_physical_replication_slot('gone', true)`)
  await sql('create table some_log as select 1; select pg_switch_wal()')
  const finding = await expectFinding('slot-keeps-log', runDoctor({ slotBytes: 1 }))
  await sql(`select pg_drop_replication_slot('gone')`)
  expect(finding.cure).toContain(`select pg_drop_replication_slot('gone')`)
})

test(
  'dead rows that stay, and tables without autovacuum, are findings',
  { tags: ['slow'] },
  async () => {
    await sql('alter table millrace.throttles set (autovacuum_enabled = false)')
    await sql('alter table millrace.journal set (autovacuum_enabled = false)')
    await sql(`insert into millrace.journal (job_id, at, run, failures, outcome)
    select 'x', now(), 1, 0, 'retried' from generate_series(1, 500)`)
    await sql('delete from millrace.journal')
    const finding = await until(() => expectFinding('dead-rows', runDoctor({ deadRows: 500 })))
    const off = await expectFinding('autovacuum-off', runDoctor())
    await sql('alter table millrace.journal reset (autovacuum_enabled)')
    await sql('vacuum millrace.journal')
    expect(finding).toMatchObject({
      subject: 'millrace.journal',
      cure: expect.stringMatching(/vacuum millrace.journal$/),
    })
    expect(off.cure).toBe('alter table millrace.journal reset (autovacuum_enabled)')

    await sql('alter system set autovacuum = off')
    await sql('select pg_reload_conf()')
    const all = await until(() => expectFinding('autovacuum-off', runDoctor()))
    await sql('alter system reset autovacuum')
    await sql('select pg_reload_conf()')
    expect(all.subject).toBe('the server')
  },
)

test('a lease that no worker takes over is a finding', { tags: ['slow'] }, async () => {
  const { id } = await mill.enqueue(visit)
  await mill.claim({ kinds: [visit], lease: '10ms' })
  const finding = await until(() => expectFinding('expired-leases', runDoctor({ leaseMs: 0 })))
  await mill.jobs.cancel(id, { force: true })
  expect(finding.message).toMatch(/^the lease of 1 job /)
})

test(
  'jobs that no worker would claim when they are due are a finding',
  { tags: ['slow'] },
  async () => {
    const { id } = await mill.enqueue(visit, undefined, { queue: 'later', delay: '1h' })
    const { findings } = await mill.health.diagnose()
    await mill.jobs.cancel(id)
    expect(findings.map(({ code, subject }) => [code, subject])).toEqual([
      ['queue-unserved', 'later'],
      ['kind-unknown', 'visit'],
    ])
  },
)

test('it works on an embedded database', { tags: ['slow'] }, async () => {
  await using embedded = await open()
  const { findings, passed, skipped } = await embedded.health.diagnose()
  expect(findings).toEqual([])
  expect(passed).toContain(
    'the tables are at the version of this release, and nothing was changed manually',
  )
  expect(skipped).toEqual([])
})
