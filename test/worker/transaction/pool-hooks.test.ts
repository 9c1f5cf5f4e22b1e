import { randomUUID } from 'node:crypto'
import { Client, Pool, types } from 'pg'
import type { ClientBase, ClientConfig, PoolConfig } from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import type { Mill, MillTransaction } from '../../../src/index.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { setup } from '../../support/mill.ts'
import { runSql } from '../../support/sql.ts'
import { orders } from '../../support/streams.ts'

const bill = defineJob('bill', { retry: { failures: 1 } })
const mail = defineJob('mail')

async function createPool(config: PoolConfig = {}): Promise<Pool> {
  const pool = new Pool({ connectionString: await databaseOfFile(), ...config })
  onTestFinished(() => pool.end())
  return pool
}

/** Completes two jobs, one after the other, so that the second reuses the connection. */
async function twice(mill: Mill, fn: (tx: MillTransaction) => Promise<unknown>) {
  const values: unknown[] = []
  await using worker = mill
    .worker()
    .handle(bill, (_, run) => run.transaction(async (tx) => void values.push(await fn(tx))))
  await worker.start()
  for (let count = 0; count < 2; count += 1)
    expect(await mill.jobs.wait((await mill.enqueue(bill)).id)).toMatchObject({
      state: 'completed',
      run: 1,
    })
  return values
}

const append = (client: ClientBase, name: string) =>
  client.query(
    `select set_config('app.hooks', concat(current_setting('app.hooks', true), '${name};'), false)`,
  )

const read = async (tx: MillTransaction) =>
  (await tx.query("select current_setting('app.hooks', true) as hooks")).rows[0]?.['hooks']

test('the hooks of a pool run once, in its order, for run.transaction and consume', async () => {
  const pool = await createPool({
    // oxlint-disable-next-line typescript/no-misused-promises -- the pool awaits it
    async onConnect(client) {
      await append(client, 'onConnect')
    },
    // oxlint-disable-next-line typescript/no-misused-promises -- the pool waits for `done`
    async verify(client, done) {
      await append(client, 'verify')
      done()
    },
  })
  await using t = await setup({ database: pool })
  pool.on('connect', (client) => void append(client, 'listener'))

  const seen = await twice(t.mill, read)
  await t.mill.publish(orders, { n: 1 })
  const stop = new AbortController()
  await t.mill.consume(orders, { as: 'a', signal: stop.signal }, async (_, tx) => {
    seen.push(await read(tx))
    stop.abort()
  })
  expect(seen).toEqual(Array.from({ length: 3 }, () => 'onConnect;listener;verify;'))
})

async function prepare(client: ClientBase): Promise<void> {
  for (const name of 'abcdefgh') await append(client, name)
}

test('a transaction waits for all statements of an async listener', async () => {
  const pool = await createPool()
  await using t = await setup({ database: pool })
  // oxlint-disable-next-line typescript/no-misused-promises -- as applications write it
  pool.on('connect', prepare)
  expect(await twice(t.mill, read)).toEqual(['a;b;c;d;e;f;g;h;', 'a;b;c;d;e;f;g;h;'])
})

// Like releases of node-postgres without that option.
class UnpipelinedClient extends Client {
  constructor(config?: string | ClientConfig) {
    super({ ...Object(config), pipeline: false })
  }
}

test.each([
  ['a pipeline', Client],
  ['no pipeline', UnpipelinedClient],
])(
  "with %s, the role of a hook applies to tx.query, and needs none of Millrace's privileges",
  async (_, ClientClass) => {
    const [url, role] = [await databaseOfFile(), `tenant_${randomUUID().slice(0, 8)}`]
    await runSql(
      url,
      `create role ${role};
      create table ${role} as select unnest(array['ours', 'theirs']) as owner;
      alter table ${role} enable row level security;
      create policy ours on ${role} using (owner = 'ours');
      grant select on ${role} to ${role}`,
    )
    onTestFinished(async () => void (await runSql(url, `drop table ${role}; drop role ${role}`)))
    const pool = await createPool({ Client: ClientClass })
    pool.on('connect', (client) => void client.query(`set role ${role}`))
    await using t = await setup({ database: pool })

    const seen = await twice(t.mill, async (tx) => {
      await tx.query('begin')
      await tx.enqueue(mail)
      await tx.query('rollback')
      const { rows } = await tx.query(`table ${role}`)
      await tx.enqueueMany(mail, [undefined])
      return [...rows, ...(await tx.query(`table ${role}`)).rows].map(({ owner }) => owner).join()
    })
    expect(seen).toEqual(['ours,ours', 'ours,ours'])
    expect(await t.mill.jobs.count({ kind: mail })).toMatchObject({ value: 2 })
  },
)

test("the parsers and formats of a hook do not change Millrace's statements", async () => {
  const pool = await createPool()
  pool.on('connect', (client) => {
    for (const oid of [types.builtins.BOOL, types.builtins.INT4, types.builtins.TEXT])
      client.setTypeParser(oid, (text) => ({ text }))
    void client.query("set datestyle = 'German'; set timezone = 'Asia/Tokyo'")
  })
  await using t = await setup({ database: pool })
  const seen = await twice(t.mill, async (tx) => [
    (await tx.enqueue(mail, undefined, { delay: '1h' })).outcome,
    (await tx.query("select 7 as n, 'epoch'::timestamptz as at")).rows,
  ])
  expect(seen[0]).toEqual(['inserted', [{ n: { text: '7' }, at: new Date(0) }]])
})

test('a connection whose hook fails is not used, and costs the job no failure', async () => {
  let calls = 0
  const pool = await createPool({
    // oxlint-disable-next-line typescript/no-misused-promises -- the pool awaits it
    async onConnect(client) {
      calls += 1
      await client.query(calls === 1 ? 'select 1 / 0' : "set app.tenant = 'a'")
    },
  })
  await using t = await setup({ database: pool })
  const seen = await twice(t.mill, async (tx) => (await tx.query('show app.tenant')).rows)
  expect(seen[0]).toEqual([{ 'app.tenant': 'a' }])
})
