import { expect, test } from 'vitest'
import { defineJob } from '../../src/index.ts'
import { createFleet } from '../../src/fleet/open-fleet.ts'
import { failingDatabase } from '../support/failing-database.ts'
import type { FailingDatabase } from '../support/failing-database.ts'
import { gate } from '../support/gate.ts'
import { until } from '../support/until.ts'

const credit = defineJob('credit', { lease: '1d' })
const RESTART = 'restart that worker with the new credentials'

/** Starts a worker, and lets its job ask for a transaction after `fail`. */
async function startWaiting(db: FailingDatabase, fail: () => Promise<unknown>) {
  using running = gate()
  const worker = db.mill.worker().handle(credit, async (_, run) => {
    await running.enter('credit')
    await run.transaction(async () => {})
  })
  await worker.start()
  const { id: job } = await db.mill.enqueue(credit)
  await until(() => running.now === 1)
  const [record] = await db.admin.mill.workers.list()
  await fail()
  running.open()
  await until(() => db.pass(1).then(() => db.logins('transaction') > 1))
  return { job, worker, id: record?.id ?? 'no worker' }
}

async function findingOf(db: FailingDatabase, rule = 'login-refused') {
  db.admin.clock.advance(Math.max(0, db.clock.now() - db.admin.clock.now()))
  return (await db.admin.mill.health.attention()).find((each) => each.rule === rule)
}

async function passUntil(db: FailingDatabase, condition: () => Promise<unknown>) {
  await until(() => db.pass(1).then(condition))
}

test('the log and a finding name a worker with an old password, until it can log in', async () => {
  await using db = await failingDatabase()
  const { id } = await startWaiting(db, () => db.fail('wrong password'))
  await passUntil(db, () => findingOf(db))
  expect(db.warnings).toMatchObject([
    { cause: 'login', worker: id, message: expect.stringMatching(/jobs that wait.*restart/) },
  ])
  expect(await findingOf(db)).toMatchObject({
    code: 'waits-too-long',
    level: 'error',
    worker: id,
    message: expect.stringContaining(`refused new logins of worker ${id}`),
    cure: expect.stringContaining(RESTART),
  })
  const [record] = await db.admin.mill.workers.list()
  expect(record).not.toHaveProperty('lastStall')

  await db.repair()
  await passUntil(db, async () => (await findingOf(db)) === undefined)
})

test('the finding about its overlong run advises a restart instead of a timeout', async () => {
  await using db = await failingDatabase()
  const { id } = await startWaiting(db, () => db.fail('logins rejected'))
  db.clock.advance(7 * 3_600_000)
  await passUntil(db, async () => (await findingOf(db, 'run-too-long'))?.cure.includes(RESTART))
  expect(await findingOf(db, 'run-too-long')).toMatchObject({
    message: expect.stringContaining(`refuses new logins of worker ${id}`),
    cure: expect.not.stringContaining('timeout'),
  })
})

test('the finding clears if the worker no longer tries to log in', { tags: ['slow'] }, async () => {
  await using db = await failingDatabase()
  const { job } = await startWaiting(db, () => db.fail('logins rejected'))
  await db.admin.mill.jobs.cancel(job)
  await passUntil(db, async () => (await findingOf(db))?.level === 'warning')
  await db.repair()
  for (let minute = 0; minute < 3; minute += 1) {
    db.clock.advance(60_000)
    await db.pass(1)
  }
  await passUntil(db, async () => (await findingOf(db)) === undefined)
  expect(await db.admin.mill.workers.list()).toMatchObject([{ isAlive: true }])
})

test('a connection limit is not blamed on the credentials', async () => {
  await using db = await failingDatabase()
  const role = new URL(db.url).username
  await startWaiting(db, () => db.admin.sql.query(`alter role ${role} connection limit 0`))
  db.clock.advance(60_000)
  await db.pass(2)
  expect(await findingOf(db)).toBeUndefined()
  expect(JSON.stringify(db.warnings)).not.toContain('credentials')
  await db.admin.sql.query(`alter role ${role} connection limit -1`)
})

test('a server that is down is not blamed on the credentials', { tags: ['slow'] }, async () => {
  await using db = await failingDatabase()
  await startWaiting(db, () => db.fail('down'))
  expect(db.warnings).toMatchObject([
    { cause: 'connection', message: expect.not.stringContaining('credentials') },
  ])
  expect(await findingOf(db)).toBeUndefined()
  await db.repair()
})

test('a client without a worker is not told about jobs', { tags: ['slow'] }, async () => {
  await using db = await failingDatabase()
  await db.mill.enqueue(credit)
  await db.fail('wrong password')
  await db.mill.jobs.stats()
  await until(() => db.warnings.length > 0)
  expect(db.warnings).toMatchObject([
    { cause: 'login', message: expect.stringContaining('restart') },
  ])
  expect(db.warnings[0]).not.toHaveProperty('worker')
  expect(db.warnings[0]?.['message']).not.toContain('jobs')
})

test('a member of a fleet names its worker', { tags: ['slow'] }, async () => {
  await using db = await failingDatabase()
  const members = { acme: { database: db.url, schema: db.admin.schema } }
  const fleet = await createFleet({ logger: false, members }, db.clock)
  using running = gate()
  const worker = fleet.worker().handle(credit, async (_, run) => {
    await running.enter('credit')
    await run.transaction(async () => {})
  })
  await db.admin.mill.enqueue(credit)
  await worker.start()
  await passUntil(db, async () => running.now === 1)
  await db.fail('wrong password')
  running.open()
  await passUntil(db, () => findingOf(db))
  const [record] = await db.admin.mill.workers.list()
  expect(await findingOf(db)).toMatchObject({ level: 'error', worker: record?.id })
  await db.repair()
  await passUntil(db, async () => (await findingOf(db)) === undefined)
  await fleet.close()
})
