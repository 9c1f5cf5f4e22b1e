import { once } from 'node:events'
import { createServer } from 'node:net'
import { Client } from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { diagnoseWithLimits } from '../../src/health/diagnose.ts'
import { LIMITS } from '../../src/health/doctor/check.ts'
import { largerWalSize } from '../../src/health/doctor/server-check.ts'
import { defineJob, diagnose } from '../../src/index.ts'
import { setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { INCIDENTS, reportWorker, task } from './incidents.ts'
import { openScene } from './scene.ts'

async function connect(url: string, name: string): Promise<Client> {
  const client = new Client({ connectionString: url, application_name: name })
  await client.connect()
  onTestFinished(() => client.end())
  return client
}

test('doctor names the session at the head of a chain of locks once, and advises no more workers', async () => {
  await using t = await openScene(2)
  await INCIDENTS['workers-full'].cause(t)
  const report = await connect(t.url, 'report')
  const migration = await connect(t.url, 'migration')
  const run = await connect(t.url, 'millrace transaction')
  const untilWaiting = (count: number) =>
    until(async () => {
      const waits = await t.sql.query(`select from pg_locks join pg_database d on d.oid = database
        where not granted and datname = current_database()`)
      return waits.rowCount === count
    })
  const findingsWith = async (blockerMs: number) =>
    (
      await diagnoseWithLimits(
        t.url,
        { schema: t.mill.schema },
        { ...LIMITS, blockerMs, snapshotMs: blockerMs },
      )
    ).findings

  const { rows } = await report.query('select pg_backend_pid() as pid')
  const subject = `session ${rows[0].pid}`
  await report.query('create table ledger (cents int)')
  await report.query('begin isolation level repeatable read; select from ledger')
  const altered = migration.query('alter table ledger add column secret text')
  await untilWaiting(1)
  const inserted = run.query('insert into ledger values (1)')
  await untilWaiting(2)
  const [early, late] = [await findingsWith(3_600_000), await findingsWith(0)]
  await Promise.all([report.query('rollback'), altered, inserted])

  expect(early.map(({ code }) => code)).not.toContain('old-snapshot')
  expect(late.filter((each) => each.subject === subject)).toMatchObject([
    { level: 'warning', message: expect.stringMatching(/^report .* blocks 1 connection /) },
  ])
  expect(late.find(({ rule }) => rule === 'workers-full')?.cure).toContain(subject)
  expect(JSON.stringify(late)).not.toContain('secret')
})

test('doctor counts connections once for each client, and for each worker that reports none', async () => {
  await using t = await setup()
  await using other = await setup({ schema: t.schema })
  for (const { mill } of [t, t, t, other])
    await mill
      .worker({ concurrency: 1 })
      .handle(defineJob('visit'), () => {})
      .start()
  await reportWorker(t.sql, task, 1)
  await until(async () => (await t.mill.workers.list()).length === 5)
  expect(JSON.stringify(await t.mill.health.diagnose())).toContain(
    '5 workers may open 24, and 29 with',
  )
})

test('doctor reports the active schedules of a kind after a day without its worker', async () => {
  await using t = await openScene()
  const { mill } = t
  const findings = async () =>
    (await mill.health.diagnose()).findings.filter(({ code }) => code === 'kind-unknown')
  for (const name of ['a', 'b', 'c']) await mill.schedule(name, { every: '30d', kind: task })
  await mill.schedules.pause('a')
  await reportWorker(t.sql)
  await t.sql.query("update workers set seen_at = now() - interval '23 hours'")
  expect(await findings()).toEqual([])

  await t.sql.query("update workers set seen_at = now() - interval '25 hours'")
  expect(await findings()).toMatchObject([
    {
      level: 'warning',
      subject: task.name,
      message: expect.stringContaining('2 active schedules (b'),
    },
  ])
})

test(
  "doctor's cure moves the schedules of a kind that has a new queue",
  { tags: ['slow'] },
  async () => {
    await using t = await openScene()
    const { mill } = t
    const findings = async () =>
      (await mill.health.diagnose()).findings.filter(({ code }) => code === 'kind-unknown')
    const moved = defineJob(task.name, { queue: 'new' })
    await mill.schedule('a', { every: '30d', kind: task })
    await reportWorker(t.sql)
    await t.sql.query(`update workers set queues = '{"new": null}'`)
    expect(await findings()).toMatchObject([
      { cure: expect.stringContaining('applyOptions(kind, {}, { schedules: true })') },
    ])

    await mill.jobs.applyOptions(moved, {}, { schedules: true })
    expect(await findings()).toEqual([])
  },
)

test.each([
  ['53100', 'The disk of the database is full'],
  ['XX000', 'free space'],
])('a server that refuses with %s is not behind a firewall', async (sqlstate, cure) => {
  const fields = `SFATAL\0C${sqlstate}\0Mcould not write init file\0\0`
  const response = Buffer.from(`E\0\0\0\0${fields}`)
  response.writeInt32BE(response.length - 1, 1)
  const server = createServer((socket) => {
    socket.on('error', () => {}).once('data', () => socket.end(response))
  }).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const address = server.address()
  const port = typeof address === 'object' ? address?.port : undefined

  const { findings } = await diagnose(`postgres://app@127.0.0.1:${port}/app?sslmode=disable`)
  expect(findings).toMatchObject([{ code: 'unreachable', cure: expect.stringContaining(cure) }])
})

test('the advised max_wal_size is never smaller than the current one', () => {
  expect([80, 1_024, 4_096, 16_384].map(largerWalSize)).toEqual(['4GB', '4GB', '8GB', '32GB'])
})
