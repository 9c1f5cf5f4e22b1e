import postgres from 'postgres'
import { expect, test } from 'vitest'
import { defineJob, InvalidOptionError } from '../../../src/index.ts'
import { bookOnce, resetTables, thrownBy } from '../../support/booking.ts'
import { freshDatabase } from '../../support/database.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import { postgres3 } from '../../support/postgres-3.ts'
import { until } from '../../support/until.ts'

test(
  'the run is settled although its lease was renewed meanwhile, at any default isolation level',
  { tags: ['slow'] },
  async () => {
    await using bench = await setup({ allow: ['isolation-lowered'] })
    const { sql, url, schema } = bench
    const name = new URL(url).pathname.slice(1)
    await sql.query(`alter database ${name} set default_transaction_isolation = 'serializable'`)
    try {
      const db = postgres(url, { max: 1, onnotice: () => undefined })
      const renew = `update ${schema}.leases set lease_ends_at = lease_ends_at + interval '1 second'`
      const { job, runs } = await bookOnce(bench, (run, done) =>
        run.transaction(db, async (tx) => {
          await tx.unsafe(done.insert, [run.id, run.number])
          await sql.query(renew)
        }),
      )
      await db.end()
      expect(runs).toEqual([1])
      expect(job).toMatchObject({ state: 'completed' })
    } finally {
      await sql.query(`alter database ${name} reset default_transaction_isolation`)
    }
  },
)

test('in a transaction of postgres.js effects and settlement commit together, or neither', async () => {
  await using bench = await manualSetup()
  const db = postgres(bench.url, { max: 2 })
  let result: unknown
  const committed = await bookOnce(bench, async (run, done) => {
    result = await run.transaction(db, async (tx) => {
      await tx.unsafe(done.insert, [run.id, run.number])
      return 7
    })
  })
  expect(result).toBe(7)
  expect(committed).toMatchObject({ runs: [1], job: { state: 'completed' } })
  await resetTables(bench)
  const undone = await bookOnce(bench, (run, done) =>
    run.transaction(db, async (tx) => {
      await tx.unsafe(done.insert, [run.id, run.number])
      throw new Error('after all')
    }),
  )
  expect(undone).toMatchObject({ runs: [], job: { state: 'pending', failures: 1 } })
  await db.end()
})

test('any object with transaction(fn) will do, and one that opens no transaction is detected', async () => {
  await using bench = await manualSetup()
  const client = await bench.session()
  const db = {
    async transaction<T>(fn: (tx: typeof client) => Promise<T>): Promise<T> {
      await client.query('begin')
      try {
        const result = await fn(client)
        await client.query('commit')
        return result
      } catch (error) {
        await client.query('rollback')
        throw error
      }
    },
  }
  const committed = await bookOnce(bench, (run, done) =>
    run.transaction(db, async (tx) => void (await tx.query(done.insert, [run.id, run.number]))),
  )
  expect(committed).toMatchObject({ runs: [1], job: { state: 'completed' } })

  await resetTables(bench)
  const swallowing = {
    transaction: (fn: (tx: typeof client) => Promise<unknown>) =>
      db.transaction(fn).catch(() => undefined),
  }
  const swallowed = await bookOnce(bench, (run) =>
    run.transaction(swallowing, () => Promise.reject(new Error('unheard'))),
  )
  expect(swallowed).toMatchObject({ job: { state: 'pending', failures: 1 } })
  await resetTables(bench)

  const inside = { ...db, rollback: () => undefined }
  let thrown: unknown
  await bookOnce(bench, async (run) => {
    thrown = await thrownBy(run.transaction(inside, async () => undefined))
  })
  expect(thrown).toMatchObject({ code: 'INVALID_OPTION', option: 'db' })
})

test(
  'a transaction on another database is an error that says so, not a lost lease',
  { tags: ['slow'] },
  async () => {
    await using bench = await manualSetup()
    await using empty = await freshDatabase()
    await using other = await setup()
    const elsewhere = postgres(empty.url, { max: 1 })
    let isCalled = false
    const fn = async (): Promise<void> => {
      isCalled = true
    }
    const thrown: unknown[] = []
    const sameServer = await other.session()
    // The same tables, without this job.
    const migrated = {
      async transaction<T>(work: (tx: object) => Promise<T>): Promise<T> {
        await sameServer.query('begin')
        const query = (text: string, values: unknown[]): unknown =>
          sameServer.query(text.replaceAll(`"${bench.schema}"`, `"${other.schema}"`), values)
        try {
          return await work({ query })
        } finally {
          await sameServer.query('rollback')
        }
      },
    }
    const { job } = await bookOnce(bench, async (run) => {
      thrown.push(await thrownBy(run.transaction(elsewhere, fn)))
      return run.pause({ for: '1m' })
    })
    await resetTables(bench)
    await bookOnce(bench, async (run) => {
      thrown.push(await thrownBy(run.transaction(migrated, fn)))
    })
    await elsewhere.end()
    expect(thrown).toHaveLength(2)
    for (const each of thrown) {
      expect(each).toBeInstanceOf(InvalidOptionError)
      expect(each).toMatchObject({ option: 'db', message: expect.stringContaining('has no lease') })
    }
    expect(isCalled).toBe(false)
    expect(job).toMatchObject({ waiting: 'paused' })
  },
)

test(
  'a run that times out while the transaction of a library hangs for longer than its lease has failed',
  { tags: ['slow'] },
  async () => {
    await using bench = await manualSetup()
    const { mill, clock, url } = bench
    const db = postgres(url, { max: 2 })
    using runs = gate()
    const stuck = defineJob('stuck', { timeout: '5s', lease: '10s', retry: { failures: 1 } })
    const worker = mill.worker().handle(stuck, async (_input, run) => {
      await run.transaction(db, () => runs.enter(run.id))
    })
    const { id } = await mill.enqueue(stuck)
    await worker.start()
    await until(() => runs.now === 1)
    clock.advance(5_000)
    clock.advance(10_000)
    runs.open()
    await until(async () => {
      clock.advance(1_000)
      return (await mill.jobs.get(id))?.state === 'dead'
    })
    expect(await mill.jobs.get(id)).toMatchObject({ run: 1, failures: 1 })
    await worker.stop()
    await db.end()
  },
)

test('postgres.js 3 opens the transaction of a run', { tags: ['slow'] }, async () => {
  await using bench = await manualSetup()
  const createSql = await postgres3()
  const db = createSql(bench.url, { max: 2 })
  const committed = await bookOnce(bench, (run, done) =>
    run.transaction(db, async (tx) => void (await tx.unsafe(done.insert, [run.id, run.number]))),
  )
  await db.end()
  expect(committed).toMatchObject({ runs: [1], job: { state: 'completed' } })
})

test(
  'functions of the caller can open the transaction, at any isolation level, and are detected when they open none',
  { tags: ['slow'] },
  async () => {
    await using bench = await manualSetup({ allow: ['isolation-lowered'] })
    const client = await bench.session()
    const openedBy = (begin: string, commit: string) => ({
      async transaction<T>(fn: (tx: Pick<typeof client, 'query'>) => Promise<T>): Promise<T> {
        await client.query(begin)
        const query = client.query.bind(client)
        try {
          return await fn({ query })
        } finally {
          await client.query(commit)
        }
      },
    })
    const committed = await bookOnce(bench, (run, done) =>
      run.transaction(
        openedBy('begin isolation level serializable', 'commit'),
        async (tx) => void (await tx.query(done.insert, [run.id, run.number])),
      ),
    )
    expect(committed).toMatchObject({ runs: [1], job: { state: 'completed' } })
    await resetTables(bench)
    let thrown: unknown
    await bookOnce(bench, async (run) => {
      thrown = await thrownBy(run.transaction(openedBy('select 1', 'select 1'), async () => 1))
    })
    expect(thrown).toMatchObject({ message: expect.stringContaining('or none was started') })
  },
)
