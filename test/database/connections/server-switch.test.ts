import { Client } from 'pg'
import postgres from 'postgres'
import { describe, expect, test } from 'vitest'
import { createEngine } from '../../../src/database/connect.ts'
import { defineJob, open } from '../../../src/index.ts'
import { freshDatabase } from '../../support/database.ts'
import { gate } from '../../support/gate.ts'
import { DEFAULT_TEMPLATE } from '../../support/migrated-template.ts'
import { manualSetup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { proxyTo } from '../../support/proxy.ts'
import { runSql } from '../../support/sql.ts'
import { slowUnless } from '../../support/tags.ts'
import { until } from '../../support/until.ts'
import { OPTIONS } from '../drivers/fixture.ts'

const report = defineJob('report', { lease: '1h', timeout: '1h' })
const schema = 'millrace'

// Open sessions ignore `alter database`, and `alter system` would affect other tests.
const REJECT_WRITES = `
  create function reject() returns trigger language plpgsql as 'begin raise read_only_sql_transaction; end';
  create trigger reject before insert on millrace.jobs execute function reject();
  create trigger reject before insert or update on millrace.workers execute function reject()`

/** Two databases stand for the servers, and a proxy for their address. */
async function setupServers() {
  const blue = await freshDatabase(DEFAULT_TEMPLATE)
  const green = await freshDatabase(DEFAULT_TEMPLATE)
  let current = blue
  const address = await proxyTo(blue.url, {
    reject: (startup) => void startup.write(current.name, startup.indexOf(blue.name)),
  })
  return {
    blue,
    green,
    address,
    switchAddress: () => void (current = green),
    async [Symbol.asyncDispose]() {
      await address.close()
      await Promise.all([blue.drop(), green.drop()])
    },
  }
}

function advanceUntil({ clock }: ManualSetup, stepMs: number, condition: () => unknown) {
  return until(() => {
    clock.advance(stepMs)
    return condition()
  })
}

async function hasSession(url: string, condition: string): Promise<boolean> {
  const text = `select from pg_stat_activity where datname = current_database() and ${condition}`
  return (await runSql(url, text)).length > 0
}

test(
  'mill.listen continues if its test notification reaches the other server',
  { tags: ['slow'] },
  async () => {
    await using blue = await freshDatabase()
    await using green = await freshDatabase(DEFAULT_TEMPLATE)
    await runSql(blue.url, `alter database ${blue.name} set default_transaction_read_only = on`)
    let probes = 0
    await using address = await proxyTo(green.url, {
      reject(startup) {
        if (startup.includes('wake-up proof') && (probes += 1) === 2)
          startup.write(blue.name, startup.indexOf(green.name))
        return undefined
      },
    })
    await using t = await manualSetup({ schema, database: address.url })
    await using listener = t.mill.listen('news')
    await listener.ready()
    let next: unknown
    const record = (result: unknown) => (next = result)
    void listener[Symbol.asyncIterator]().next().then(record, record)
    address.reset()
    await advanceUntil(t, 200, () => next)
    expect(next).toMatchObject({ value: { type: 'resync' } })
    expect(probes).toBeGreaterThan(2)
  },
)

describe.each([
  ['node-postgres', (url: string) => url],
  ['postgres.js', (url: string) => postgres(url)],
])('%s', (driver, databaseAt) => {
  const basic = slowUnless(driver === 'node-postgres')

  test('reads follow a write to the new server, and a running read finishes', basic, async () => {
    await using servers = await setupServers()
    const { blue, address } = servers
    await using mill = await open(databaseAt(address.url), { logger: false })
    const old = await mill.enqueue(report)
    await runSql(blue.url, REJECT_WRITES)
    const blocker = new Client(blue.url)
    await blocker.connect()
    await blocker.query('begin; lock table millrace.leases')
    const running = mill.jobs.get(old.id)
    await until(() => hasSession(blue.url, "wait_event_type = 'Lock'"))

    servers.switchAddress()
    const { id } = await mill.enqueue(report)
    const queued = mill.jobs.get(id)
    await blocker.end()
    expect(await running).toMatchObject({ id: old.id })
    await queued
    expect(await mill.jobs.get(id)).toMatchObject({ id })
  })

  test(
    'an idle worker moves its LISTEN, and finds the jobs that it has missed',
    basic,
    async () => {
      await using servers = await setupServers()
      const { blue, green, address } = servers
      await using t = await manualSetup({ schema, database: databaseAt(address.url) })
      await using producer = await manualSetup({ schema, database: green.url })
      const messages: string[] = []
      const listener = t.mill.listen('news')
      const reading = (async () => {
        for await (const { type } of listener) if (messages.push(type) === 2) break
      })()
      let runs = 0
      await t.mill
        .worker()
        .handle(report, () => void (runs += 1))
        .start()
      await listener.ready()
      await producer.mill.enqueue(report)

      servers.switchAddress()
      await runSql(blue.url, REJECT_WRITES)
      const listensToBlue = () => hasSession(blue.url, "application_name = 'millrace listen'")
      await advanceUntil(t, 2_000, async () => !(await listensToBlue()))
      await advanceUntil(t, 20, () => runs === 1 && messages.length === 1)
      await producer.mill.notify('news')
      await reading
      expect(messages).toEqual(['resync', 'message'])
    },
  )

  test('an open transaction commits, and later ones use the new server', basic, async () => {
    await using servers = await setupServers()
    const { blue, green, address } = servers
    await using mill = await open(databaseAt(address.url), { logger: false })
    using held = gate()
    const databases: unknown[] = []
    const worker = mill.worker({ concurrency: 2 }).handle(report, async (_input, run) => {
      const name = await run.transaction(async (tx) => {
        if (held.names.length === 0) await held.enter('first')
        return (await tx.query<{ name: string }>('select current_database() as name')).rows[0]?.name
      })
      databases.push(name)
    })
    await worker.start()
    await mill.enqueue(report)
    await until(() => held.now === 1)
    await mill.enqueue(report)
    await until(() => databases.length === 1)

    // As replication would. Otherwise the worker finds that it has lost the lease.
    for (const table of ['millrace.jobs', 'millrace.leases']) {
      const [row] = await runSql(
        blue.url,
        `select quote_literal(array_agg(t)) as rows from ${table} t`,
      )
      const rows = `unnest(${String(row?.['rows'])}::${table}[])`
      await runSql(green.url, `insert into ${table} select * from ${rows}`)
    }
    servers.switchAddress()
    // A lane that has not connected yet.
    await mill.enqueueMany(defineJob('other'), [undefined])
    held.open()
    await until(() => databases.length === 2)
    await mill.enqueue(report)
    await until(() => databases.length === 3)
    expect(databases).toEqual([blue.name, blue.name, green.name])
  })

  test('a client that cannot write keeps its connections', basic, async () => {
    await using servers = await setupServers()
    for (const { url, name } of [servers.blue, servers.green])
      await runSql(url, `alter database ${name} set default_transaction_read_only = on`)
    await using engine = await createEngine(databaseAt(servers.address.url))
    const first = await engine.connect(OPTIONS)
    servers.switchAddress()
    const second = await engine.connect(OPTIONS)
    expect([first.isRetired, second.isRetired]).toEqual([false, false])
  })

  test(
    'no read of a busy client fails, even at its limit of connections',
    { tags: ['slow'] },
    async () => {
      await using servers = await setupServers()
      await using mill = await open(databaseAt(servers.address.url), {
        connections: 4,
        logger: false,
      })
      const { id } = await mill.enqueue(report)
      await mill.jobs.get(id)
      await runSql(servers.blue.url, REJECT_WRITES)
      const readers = Array.from({ length: 8 }, async () => {
        while ((await mill.jobs.get(id)) !== null);
      })
      servers.switchAddress()
      await expect(Promise.all([mill.enqueue(report), ...readers])).resolves.toHaveLength(9)
    },
  )
})
