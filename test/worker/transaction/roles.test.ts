import { defineJob, defineStream, open, typed } from 'millrace'
import type { Mill, Transaction } from 'millrace'
import { Pool } from 'pg'
import postgres from 'postgres'
import { expect, onTestFinished, test } from 'vitest'
import { grantRole } from '../../../src/database/migrate/grants.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { freshDatabase } from '../../support/database.ts'
import { sessionOn } from '../../support/migrated.ts'
import { setup } from '../../support/mill.ts'
import { createRole } from '../../support/roles.ts'
import { until } from '../../support/until.ts'

const slow = { tags: ['slow'] }
// A predefined role, which has no privileges on tables.
const ROLE = 'pg_read_all_settings'
const SET_ROLE = `set local role ${ROLE}`
const report = defineJob('report', { input: typed<string>(), retry: { failures: 1 } })
const mail = defineJob('mail', { input: typed<number>() })
const orders = defineStream('orders', { data: typed<number>() })

async function runJob(mill: Mill, form: string) {
  return mill.jobs.wait((await mill.enqueue(report, form)).id)
}

async function roleOf(tx: Transaction): Promise<unknown> {
  return (await tx.query('select current_user as role')).rows[0]?.['role']
}

async function* failingInputs() {
  for (let n = 0; n < 1_500; n += 1) yield n
  throw new Error('no more inputs')
}

/** Sets the role, and makes the commit fail under any other. */
async function setCheckedRole(tx: Transaction): Promise<void> {
  await tx.query('create temp table notes (n int) on commit drop')
  await tx.query(`create or replace function pg_temp.check_role() returns trigger language plpgsql
    as $$ begin assert current_setting('role') = '${ROLE}'; return null; end $$`)
  await tx.query(`create constraint trigger check_role after insert on notes initially deferred
    for each row execute function pg_temp.check_role()`)
  await tx.query('insert into notes values (1)')
  await tx.query(SET_ROLE)
}

/** The roles that the application sees around an enqueue, in two jobs, a step and a consumer. */
async function rolesIn(mill: Mill): Promise<readonly unknown[]> {
  const seen: unknown[] = []
  async function write(tx: Transaction): Promise<void> {
    await setCheckedRole(tx)
    const [, concurrent] = await Promise.all([tx.enqueue(mail, 1), roleOf(tx)])
    seen.push(concurrent, await roleOf(tx))
  }
  await mill
    .worker()
    .handle(report, async (form, run) => {
      if (form === 'follow-up') await run.enqueue(mail, 2)
      await (form === 'step' ? run.transaction('step', write) : run.transaction(write))
    })
    .start()
  for (const form of ['job', 'follow-up', 'step'])
    expect(await runJob(mill, form)).toMatchObject({ state: 'completed', run: 1 })
  await mill.publish(orders, 1)
  const stop = new AbortController()
  const consuming = mill.consume(orders, { as: 'books', signal: stop.signal }, (_events, tx) =>
    write(tx),
  )
  await until(async () => (await mill.jobs.count({ kind: 'mail' })).value === 5)
  stop.abort()
  await consuming
  return seen
}

test("a local role applies to the application's statements and deferred triggers only", async () => {
  await using t = await setup()
  // The connections of `t.mill` are not pipelined.
  await using mill = await open(t.url, { schema: t.schema, logger: false })
  expect(await rolesIn(mill)).toEqual(Array(8).fill(ROLE))
})

test('the embedded database treats a local role alike', slow, async () => {
  await using mill = await open()
  expect(await rolesIn(mill)).toEqual(Array(8).fill(ROLE))
})

test('a role survives a call that is rolled back, but not its transaction', slow, async () => {
  await using t = await setup()
  const seen: unknown[] = []
  await using mill = await open(t.url, { schema: t.schema, logger: false })
  await mill
    .worker()
    .handle(report, (_form, run) =>
      run.transaction(async (tx) => {
        seen.push(await roleOf(tx))
        await tx.query(`set role ${ROLE}`)
        await expect(tx.enqueueMany(mail, failingInputs())).rejects.toThrow('no more inputs')
        seen.push(await roleOf(tx))
      }),
    )
    .start()
  for (const form of ['first', 'second'])
    expect(await runJob(mill, form)).toMatchObject({ state: 'completed', run: 1 })
  expect(seen.map((role) => role === ROLE)).toEqual([false, true, false, true])
})

test('without pipelining, the denial is a failure that names the cure', async () => {
  await using t = await setup()
  const [pool, sql] = [new Pool({ connectionString: t.url }), postgres(t.url)]
  onTestFinished(() => pool.end())
  await using mill = await open(sql, { schema: t.schema, logger: false })
  await mill
    .worker()
    .handle(report, async (form, run) => {
      if (form === 'own') await run.transaction((tx) => tx.query(SET_ROLE))
      else if (form === 'step')
        await run.transaction('step', pool, async (tx) => void (await tx.query(SET_ROLE)))
      else
        await run.transaction(pool, async (tx) => {
          await tx.query(SET_ROLE)
          if (form === 'enqueue') await mill.in(tx).enqueue(mail, 1)
          if (form === 'cured') await tx.query('reset role')
        })
    })
    .start()
  const error = { message: expect.stringContaining('`reset role`') }
  for (const form of ['own', 'pool', 'step', 'enqueue'])
    expect(await runJob(mill, form)).toMatchObject({ state: 'dead', run: 1, error })
  expect(await runJob(mill, 'cured')).toMatchObject({ state: 'completed', run: 1 })
  await mill.publish(orders, 1)
  await expect(
    mill.consume(orders, { as: 'books' }, async (_events, tx) => void (await tx.query(SET_ROLE))),
  ).rejects.toMatchObject(error)
})

test("a privilege that the pool's own role lacks is not a failure", slow, async () => {
  const database = await freshDatabase()
  onTestFinished(() => database.drop())
  await using mill = await open(database.url, { migrate: 'auto', logger: false })
  await using app = await createRole(database, 'app')
  await using owner = await sessionOn(database.url)
  await grantRole(owner, createNamespace(), app.name)
  await owner.execute(`revoke insert on millrace.finished from ${app.name}`)
  const pool = new Pool({ connectionString: app.url })
  // `end` does not wait for the server, so dropping the database may still end a connection.
  pool.on('error', () => undefined)
  onTestFinished(() => pool.end())
  await mill
    .worker()
    .handle(report, (_form, run) => run.transaction(pool, async () => undefined))
    .start()
  const { id } = await mill.enqueue(report, 'job')
  await until(async () => {
    const job = await mill.jobs.get(id)
    return job?.run !== 0 && job?.state !== 'running'
  })
  expect(await mill.jobs.get(id)).toMatchObject({
    lastError: { message: expect.stringContaining('table finished') },
    failures: 0,
  })
})

test("a denial in the handler's own transaction is not a failure", slow, async () => {
  await using t = await setup()
  const sql = postgres(t.url)
  onTestFinished(() => sql.end())
  await t.mill
    .worker()
    .handle(report, (form) =>
      sql.begin(async (tx) => {
        await tx.unsafe(SET_ROLE)
        if (form === 'cured') await tx`reset role`
        await t.mill.in(tx).enqueue(mail, 1)
      }),
    )
    .start()
  expect(await runJob(t.mill, 'cured')).toMatchObject({ state: 'completed', run: 1 })
  const { id } = await t.mill.enqueue(report, 'denied')
  await until(async () => {
    const job = await t.mill.jobs.get(id)
    return job?.run !== 0 && job?.state !== 'running'
  })
  expect(await t.mill.jobs.get(id)).toMatchObject({
    lastError: { message: expect.stringContaining('`reset role`') },
    failures: 0,
  })
})
