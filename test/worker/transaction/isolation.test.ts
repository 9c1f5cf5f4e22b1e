import { defineJob } from 'millrace'
import type { JobKind, MillTransaction } from 'millrace'
import { Pool } from 'pg'
import type { Client } from 'pg'
import { expect, onTestFinished, test, vi } from 'vitest'
import { setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { numbered, orders } from '../../support/streams.ts'
import { until } from '../../support/until.ts'

const ONCE = { retry: { failures: 1 } } as const
const BOTH_CURES = /allow: \['isolation-lowered'\].+To keep the level/

/** The error with which a new job of the kind is refused, or else its final state. */
async function verdictOf({ mill }: Setup, kind: JobKind): Promise<string> {
  const { id } = await mill.enqueue(kind, undefined)
  return until(async () => {
    const { state, reasons } = await mill.jobs.explain(id)
    if (reasons[0]?.code === 'refused') return reasons[0].error
    return state !== 'pending' && state !== 'running' && state
  })
}

async function levelOf(tx: Pick<Client, 'query'>): Promise<string> {
  return (await tx.query(`select current_setting('transaction_isolation') as level`)).rows[0].level
}

function serializablePool({ url, schema }: Setup): Pool {
  const options = `-c default_transaction_isolation=serializable -c search_path=${schema}`
  const pool = new Pool({ connectionString: url, options })
  onTestFinished(() => pool.end())
  return pool
}

function wrapperAt(level: string, client: Client) {
  return {
    async transaction(fn: (tx: Client) => Promise<unknown>) {
      await client.query(`begin isolation level ${level}`)
      try {
        await fn(client)
      } catch (error) {
        await client.query('rollback')
        throw error
      }
      await client.query('commit')
    },
  }
}

test("a library's options after the function are rejected", async () => {
  await using t = await setup()
  const job = defineJob('job', ONCE)
  const db = wrapperAt('read committed', await t.session())
  const args = [db, levelOf, { isolationLevel: 'Serializable' }]
  await t.mill
    .worker()
    .handle(job, (_input, run) => Reflect.apply(run.transaction, run, args))
    .start()
  expect(await t.mill.jobs.wait((await t.mill.enqueue(job)).id)).toMatchObject({
    error: { message: expect.stringContaining('takes no options') },
  })
})

test('a stricter level refuses the run before the function is called, unless the handler allows it', async () => {
  await using t = await setup()
  const [pool, client] = [serializablePool(t), await t.session()]
  const [job, step, wrapped, allowed, plain] = [
    defineJob('job', ONCE),
    defineJob('step', ONCE),
    defineJob('wrapped', ONCE),
    defineJob('allowed'),
    defineJob('plain'),
  ]
  const levels: string[] = []
  const fn = async (tx: Pick<Client, 'query'>) => void levels.push(await levelOf(tx))
  await t.mill
    .worker()
    .handle(job, (_input, run) => run.transaction(pool, fn))
    .handle(step, (_input, run) => run.transaction('pay', pool, fn))
    .handle(wrapped, (_input, run) => run.transaction(wrapperAt('repeatable read', client), fn))
    .handle(allowed, (_input, run) => run.transaction(pool, fn), { allow: ['isolation-lowered'] })
    .handle(plain, (_input, run) => run.transaction(wrapperAt('read committed', client), fn))
    .start()
  for (const kind of [job, allowed, job, step, wrapped, plain]) {
    expect(await verdictOf(t, kind)).toMatch(
      kind === allowed || kind === plain ? 'completed' : BOTH_CURES,
    )
  }

  expect(levels).toEqual(['read committed', 'read committed'])
})

test("so does a stricter default on the worker's own connection, and in a consumer", async () => {
  await using base = await setup()
  const pool = serializablePool(base)
  await using t = await setup({ database: pool, schema: base.schema })
  const [job, allowed] = [defineJob('job', ONCE), defineJob('allowed')]
  const levels: unknown[] = []
  const fn = async (tx: MillTransaction) =>
    void levels.push(...(await tx.query('show transaction_isolation')).rows)
  await t.mill
    .worker()
    .handle(job, (_input, run) => run.transaction(fn))
    .handle(allowed, (_input, run) => run.transaction(fn), { allow: ['isolation-lowered'] })
    .start()
  await t.mill.jobs.wait((await t.mill.enqueue(allowed)).id)
  expect(await verdictOf(t, job)).toMatch(BOTH_CURES)
  expect(levels).toEqual([{ transaction_isolation: 'read committed' }])

  await t.mill.publish(orders, { n: 1 })
  const own = t.mill.consume(orders, { as: 'a' }, () => expect.unreachable())
  await expect(own).rejects.toThrow(BOTH_CURES)
  const options = { as: 'b', transaction: pool }
  const foreign = t.mill.consume(orders, options, () => expect.unreachable())
  await expect(foreign).rejects.toThrow(BOTH_CURES)
})

test.each([
  ['read committed', 'show show show'],
  ['serializable', 'show set set set'],
])('at %s, three batches of a consumer send: %s', async (level, expected) => {
  await using t = await setup({ allow: ['isolation-lowered'] })
  const client = await t.session()
  const query = vi.spyOn(client, 'query')
  onTestFinished(() => query.mockRestore())
  await t.mill.publishMany(orders, numbered(1, 3))
  const stop = new AbortController()
  const options = { as: 'a', limit: 1, transaction: wrapperAt(level, client), signal: stop.signal }
  await t.mill.consume(orders, options, async ([event], tx) => {
    expect(await levelOf(tx)).toBe('read committed')
    if (event?.offset === 3) stop.abort()
  })

  expect(query.mock.calls.flatMap(([text]) => /^(?:show|set)/.exec(text) ?? []).join(' ')).toBe(
    expected,
  )
})

test('with the advised lock, two withdrawals cannot overdraw', { tags: ['slow'] }, async () => {
  await using t = await setup({ allow: ['isolation-lowered'] })
  const pool = serializablePool(t)
  await t.sql.query('create table account as select 100 as balance')
  const withdraw = defineJob('withdraw')
  const blocked = 'select from pg_locks where pg_backend_pid() = any(pg_blocking_pids(pid))'
  const jobs = [await t.mill.enqueue(withdraw), await t.mill.enqueue(withdraw)]
  const worker = t.mill.worker().handle(withdraw, (_input, run) =>
    run.transaction(pool, async (tx) => {
      const { rows } = await tx.query('select balance from account for update')
      if (rows[0].balance < 100) return
      await until(async () => (await tx.query(blocked)).rowCount)
      await tx.query('update account set balance = balance - 100')
    }),
  )
  await worker.start()
  for (const { id } of jobs) await t.mill.jobs.wait(id)
  expect((await t.sql.query('select balance from account')).rows).toEqual([{ balance: 0 }])
})
