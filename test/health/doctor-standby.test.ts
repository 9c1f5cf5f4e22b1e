import { rmSync } from 'node:fs'
import { Client } from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { diagnoseWithLimits } from '../../src/health/diagnose.ts'
import { LIMITS } from '../../src/health/doctor/check.ts'
import { parseStandbyNames, withStandbyCure } from '../../src/health/doctor/standby-check.ts'
import { open } from '../../src/index.ts'
import type { Diagnosis, Finding } from '../../src/index.ts'
import { startServer } from '../support/postgres-server.ts'
import type { TestServer } from '../support/postgres-server.ts'
import { runSql } from '../support/sql.ts'
import { startStandby } from '../support/standby.ts'
import { until } from '../support/until.ts'

const doctor = (url: string, commitMs: number): Promise<Diagnosis> =>
  diagnoseWithLimits(url, {}, { ...LIMITS, commitMs, blockerMs: 0, snapshotMs: 0 })

const aboutStandby = ({ findings }: Diagnosis): readonly Finding[] =>
  findings.filter(({ subject }) => subject?.startsWith('standby'))

const untilRows = (server: TestServer, query: string, count: number): Promise<unknown> =>
  until(async () => (await runSql(server.url(), query)).length === count)

const WAITING = `select from pg_stat_activity where wait_event = 'SyncRep'`

/** Starts a commit that notifies, as an enqueue does. */
async function startCommit(server: TestServer, name: string): Promise<{ done: Promise<unknown> }> {
  const client = new Client({ connectionString: server.url(), application_name: name })
  await client.on('error', () => {}).connect()
  onTestFinished(() => client.end())
  const done = client.query(`insert into orders default values; notify orders`)
  done.catch(() => {})
  return { done }
}

test(
  'doctor names a lost synchronous standby, blames nothing else, and its cure works',
  { tags: ['slow'] },
  async () => {
    await using server = await startServer()
    await (await open(server.url(), { migrate: 'auto', logger: false })).close()
    await runSql(server.url(), 'create table orders (); create role app login')
    await runSql(server.url(), `alter system set synchronous_standby_names = 'gone'`)
    await server.restart()
    const restricted = server.url().replace('postgres@', 'app@')
    for (const url of [server.url(), restricted])
      expect(aboutStandby(await doctor(url, 0))).toMatchObject([
        { level: 'warning', subject: 'standby gone' },
      ])

    const first = await startCommit(server, 'shop')
    await untilRows(server, WAITING, 1)
    const second = await startCommit(server, 'millrace enqueue')
    await untilRows(server, 'select from pg_locks where not granted', 1)
    const [seen, hidden] = [await doctor(server.url(), 250), await doctor(restricted, 250)]
    for (const diagnosis of [seen, hidden]) {
      expect(aboutStandby(diagnosis)).toMatchObject([
        { level: 'error', subject: 'standby gone', message: expect.stringContaining('0 of 1') },
      ])
      expect(JSON.stringify(diagnosis)).not.toMatch(/listenUrl|pg_terminate_backend|deferNotify/)
    }
    expect(hidden.skipped.join()).toContain('grant pg_read_all_stats')

    const cure = aboutStandby(seen)[0]?.cure.split('run: ')[1] ?? ''
    for (const command of cure.split('; ')) await runSql(server.url(), command)
    await Promise.all([first.done, second.done])
    expect(aboutStandby(await doctor(server.url(), 0))).toEqual([])
  },
)

test(
  'doctor passes a standby that confirms, and names one that is connected but silent',
  { tags: ['slow'] },
  async () => {
    await using server = await startServer()
    await runSql(server.url(), 'create table orders (); create role app login')
    await using standby = await startStandby(server, {})
    onTestFinished(() => rmSync(standby.directory, { recursive: true, force: true }))
    expect((await doctor(server.url(), 0)).passed).toContain(
      'enough synchronous standbys are connected',
    )

    const [receiver] = await runSql(standby.url(), 'select pid from pg_stat_wal_receiver')
    process.kill(Number(receiver?.['pid']), 'SIGSTOP')
    try {
      await startCommit(server, 'shop')
      await untilRows(server, WAITING, 1)
      for (const url of [server.url(), server.url().replace('postgres@', 'app@')])
        expect(aboutStandby(await doctor(url, 500))).toMatchObject([
          { level: 'error', message: expect.stringContaining('is connected, but') },
        ])
    } finally {
      process.kill(Number(receiver?.['pid']), 'SIGCONT')
    }
  },
)

test.each([
  ['', 1, []],
  ['a, b', 1, ['a', 'b']],
  ['*', 1, ['*']],
  ['2(a,b)', 2, ['a', 'b']],
  ['FIRST 1 (a)', 1, ['a']],
  ['any 2 ("pg-1", "b, ""c""", 3)', 2, ['pg-1', 'b, "c"', '3']],
])('synchronous_standby_names = %j needs %d of %j', (setting, required, names) => {
  expect(parseStandbyNames(setting)).toEqual({ required, names })
})

test('while commits wait for a standby, no cure advises more workers', () => {
  const finding = { level: 'error', subject: null, message: '', cure: 'own', since: null } as const
  const cureOf = (code: Finding['code']): string =>
    withStandbyCure({ ...finding, code, rule: code }).cure
  expect(cureOf('workers-full')).toContain('standby')
  expect(cureOf('no-worker')).toContain('standby')
  expect(cureOf('keys-halted')).toBe('own')
})
