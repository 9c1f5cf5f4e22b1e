import postgres from 'postgres'
import { expect, test } from 'vitest'
import { waiting } from '../../support/blocked.ts'
import { LeaseLostError } from '../../../src/index.ts'
import { gate } from '../../support/gate.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import { projection } from '../../support/projection.ts'
import { proxyTo } from '../../support/proxy.ts'
import { numbered, orders, range, takeUntil } from '../../support/streams.ts'
import { until } from '../../support/until.ts'

test('if a consumer stalls in a batch and another takes over, its commit is rejected, and each event has its effect once', async () => {
  await using bench = await manualSetup()
  const { mill, clock } = bench
  const seen = await projection(bench)
  await mill.publishMany(orders, numbered(1, 5))
  const stop = new AbortController()
  using stalled = gate()
  let isStalling = true
  const first = mill.consume(
    orders,
    { as: 'a', lease: '1s', signal: stop.signal },
    async (events, tx) => {
      await seen.write(tx, events, 'first')
      if (isStalling) await stalled.enter('written')
    },
  )
  await until(() => stalled.now === 1)
  // As another process would do it. The first consumer notices it at the end of its batch.
  await bench.sql.query(
    `update consumers set token = token + 1, holder = 'another', lease_ends_at = to_timestamp($1::float8 / 1000) + interval '1 hour'`,
    [clock.now()],
  )
  await bench.sql.query(
    `insert into seen (event, by) select n, 'another' from generate_series(1, 5) n`,
  )
  await bench.sql.query(`update consumers set saved_offset = 5`)
  isStalling = false
  stalled.open()
  // It is a standby again, and continues after the events of the other.
  await until(async () => {
    const { rows } = await bench.sql.query(
      `select from pg_stat_activity where state = 'idle in transaction' and datname = current_database()`,
    )
    return rows.length === 0
  })
  await bench.sql.query('update consumers set holder = null, lease_ends_at = null')
  await mill.publishMany(orders, numbered(6, 7))
  await until(async () => {
    clock.advance(1_000)
    return (await seen.events()).length === 7
  })
  stop.abort()
  await first
  expect(await seen.events()).toEqual(range(1, 7))
})

test('if the offset cannot be saved, LeaseLostError is thrown inside the transaction of the caller’s library', async () => {
  await using bench = await setup()
  const { mill, url, sql } = bench
  const library = postgres(url, { max: 1, onnotice: () => {} })
  const thrown: unknown[] = []
  const source = {
    begin: async (
      options: string | ((tx: postgres.TransactionSql) => unknown),
      work?: (tx: postgres.TransactionSql) => unknown,
    ) => {
      const fn = typeof options === 'function' ? options : work
      return library
        .begin(async (tx) => fn?.(tx))
        .catch((error: unknown) => {
          thrown.push(error)
          throw error
        })
    },
  }
  try {
    await mill.publish(orders, { n: 1 })
    const stop = new AbortController()
    const consuming = mill.consume(
      orders,
      { as: 'a', transaction: source, signal: stop.signal },
      async () => {
        await sql.query(`update consumers set token = token + 1, holder = 'another'`)
        stop.abort()
      },
    )
    await consuming
    expect(thrown).toEqual([expect.any(LeaseLostError)])
  } finally {
    await library.end()
  }
})

test('if the offset is changed manually during a batch, the batch is rolled back, and consuming continues from there', async () => {
  await using bench = await setup()
  const { mill } = bench
  const seen = await projection(bench)
  await mill.publishMany(orders, numbered(1, 8))
  const stop = new AbortController()
  let batches = 0
  await mill.consume(orders, { as: 'a', limit: 4, signal: stop.signal }, async (events, tx) => {
    batches += 1
    await seen.write(tx, events, 'a')
    if (batches === 1) await mill.streams.save(orders, 'a', 6)
    else stop.abort()
  })
  expect(await seen.events()).toEqual([7, 8])
})

test('if the response to a commit is lost, the consumer checks the offset, and each event has its effect once', async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using bench = await setup({ database: proxy.url })
  const { mill } = bench
  const seen = await projection(bench)
  await mill.publishMany(orders, numbered(1, 4))
  const stop = new AbortController()
  let lost: Promise<void> | undefined
  let batches = 0
  await mill.consume(orders, { as: 'a', limit: 2, signal: stop.signal }, async (events, tx) => {
    batches += 1
    await seen.write(tx, events, 'a')
    lost ??= proxy.dropResponse('commit')
    if (events.at(-1)?.data.n === 4) stop.abort()
  })
  await lost
  expect(batches).toBe(2)
  expect(await seen.events()).toEqual([1, 2, 3, 4])
})

test('a batch whose connection is lost before the commit is repeated', async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  const seen = await projection(bench)
  await mill.publishMany(orders, numbered(1, 2))
  const stop = new AbortController()
  let batches = 0
  await mill.consume(orders, { as: 'a', signal: stop.signal }, async (events, tx) => {
    batches += 1
    await seen.write(tx, events, 'a')
    if (batches > 1) return stop.abort()
    const { rows } = await tx.query<{ pid: number }>('select pg_backend_pid() as pid')
    await sql.query('select pg_terminate_backend($1)', [rows[0]?.pid])
  })
  expect(batches).toBe(2)
  expect(await seen.events()).toEqual([1, 2])
})

test(
  'a batch that always idles longer than the lease fails with an error that says so, and is not repeated forever',
  { tags: ['slow'] },
  async () => {
    await using bench = await setup()
    const { mill, sql } = bench
    await mill.publish(orders, { n: 1 })
    let batches = 0
    const consuming = mill.consume(orders, { as: 'a', lease: '500ms' }, async (_events, tx) => {
      batches += 1
      const { rows } = await tx.query<{ pid: number }>('select pg_backend_pid() as pid')
      await until(async () => {
        const backend = 'select from pg_stat_activity where pid = $1'
        return (await sql.query(backend, [rows[0]?.pid])).rows.length === 0
      })
    })
    await expect(consuming).rejects.toThrow(/option "lease" got 500: .*Pass a longer lease/)
    expect(batches).toBe(2)
  },
)

test('while the offset of a batch is not committed, a standby consumer neither blocks nor takes over', async () => {
  await using bench = await setup()
  const { mill, sql, session } = bench
  await mill.publishMany(orders, numbered(1, 2))
  await takeUntil(mill.subscribe(orders, { as: 'a' }), 2)
  await sql.query('begin')
  await sql.query(`update consumers set saved_offset = 2`)
  const other = await session()
  const taking = takeUntil(mill.subscribe(orders, { as: 'a' }), 3)
  await mill.publish(orders, { n: 3 })
  // It tried, got a response, and tries again: no statement waits in the database.
  await until(async () => {
    const { rows } = await other.query(
      `select from pg_stat_activity
       where datname = current_database() and application_name = 'millrace consumers'
         and state = 'idle' and query like '%consumers%'`,
    )
    return rows.length > 0
  })
  expect(await waiting(other)).toBe(0)
  await sql.query('commit')
  expect((await taking).map(({ offset }) => offset)).toEqual([3])
})
