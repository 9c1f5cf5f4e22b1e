import { Pool } from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import type { Transaction } from '../../../src/index.ts'
import { notices } from '../../support/notices.ts'
import { instantText } from '../../../src/core/time/instant-text.ts'
import { DatabaseError, defineJob, LeaseLostError, typed } from '../../../src/index.ts'
import { book, bookOnce, thrownBy } from '../../support/booking.ts'
import { collect } from '../../support/collect.ts'
import { effects } from '../../support/effects.ts'
import { gate } from '../../support/gate.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { manualSetup, NOON, setup } from '../../support/mill.ts'
import { proxyTo } from '../../support/proxy.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const next = defineJob('next', { input: typed<string>() })

test('a run that lost its lease before the transaction gets a LeaseLostError, and the callback is not called', async () => {
  await using bench = await manualSetup()
  const { mill, sql } = bench
  let isCalled = false
  let thrown: unknown
  await using worker = mill.worker().handle(book, async (_input, run) => {
    await sql.query('update leases set run = run + 1')
    thrown = await thrownBy(
      run.transaction(async () => {
        isCalled = true
      }),
    )
  })
  await mill.enqueue(book, 'x')
  await worker.start()
  await until(() => thrown !== undefined)
  expect(thrown).toBeInstanceOf(LeaseLostError)
  expect(isCalled).toBe(false)
})

test('when a lease expires while the effects are written, the job is not recovered, and the effect happens once', async () => {
  await using bench = await manualSetup()
  const { mill, clock, sql } = bench
  const done = await effects(bench)
  using runs = gate()
  const worker = mill.worker().handle(book, (_input, run) =>
    run.transaction(async (tx) => {
      await tx.query(done.insert, [run.id, run.number])
      await runs.enter('written')
    }),
  )
  const other = mill.worker().handle(next, () => undefined)
  const { id } = await mill.enqueue(book, 'x')
  await worker.start()
  await until(() => runs.now === 1)
  // As if nothing had renewed it for a long time; this does not touch what the lock is for.
  await sql.query(`update leases set lease_ends_at = $1`, [instantText(NOON - 60_000)])
  await other.start()
  // Its first sweep skips the lease.
  const another = await mill.enqueue(next, 'y')
  await until(async () => (await mill.jobs.get(another.id))?.state === 'completed')
  clock.advance(500)
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'running', run: 1 })
  runs.open()
  await until(async () => (await mill.jobs.get(id))?.state === 'completed')
  expect(await done.runs()).toEqual([1])
  expect(await collect(mill.jobs.journal(id))).toMatchObject([{ outcome: 'completed', run: 1 }])
  await worker.stop()
  await other.stop()
})

test.each(['handler', 'statement', 'step'])(
  'a forced cancel rolls back a transaction whose %s hangs, and frees the slot',
  async (what) => {
    await using bench = await setup()
    const { mill } = bench
    const done = await effects(bench)
    using runs = gate()
    using log = notices(bench.schema)
    const worker = mill.worker({ concurrency: 1 }).handle(book, async (input, run) => {
      const work = async (tx: Transaction) => {
        await tx.query(done.insert, [run.id, run.number])
        await Promise.all([
          runs.enter('written'),
          what === 'statement' && tx.query('select pg_sleep(600)'),
        ])
      }
      if (input === 'hangs')
        await (what === 'step' ? run.transaction('write', work) : run.transaction(work))
    })
    const { id } = await mill.enqueue(book, 'hangs')
    const next = await mill.enqueue(book, 'next')
    await worker.start()
    await until(() => runs.now === 1)

    expect(await mill.jobs.cancel(id, { force: true, by: 'ada' })).toMatchObject({ applied: 1 })

    await mill.jobs.wait(next.id)
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'cancelled', by: 'ada' })
    await until(() => log.facts.some((facts) => facts['by'] === 'ada'))
    runs.open()
    await worker.stop()
    expect(await done.runs()).toEqual([])
  },
)

test(
  'a forced cancel that cannot end a transaction of the application says so, and stays requested',
  { tags: ['slow'] },
  async () => {
    await using bench = await setup()
    const { mill, url } = bench
    const pool = new Pool({ connectionString: url }).on('error', () => undefined)
    onTestFinished(() => pool.end())
    const done = await effects(bench)
    using runs = gate()
    const worker = mill.worker().handle(book, (_input, run) =>
      run.transaction(pool, async (tx) => {
        await tx.query(done.insert, [run.id, run.number])
        await runs.enter('written')
      }),
    )
    const { id } = await mill.enqueue(book, 'x')
    await worker.start()
    await until(() => runs.now === 1)
    await expect(mill.jobs.cancel(id, { force: true })).rejects.toMatchObject({ sqlstate: '55P03' })
    expect(await mill.jobs.get(id)).toMatchObject({ cancelRequestedAt: expect.any(Date) })
    expect(worker.running).toEqual([])

    runs.open()
    expect(await mill.jobs.cancel(id, { force: true })).toMatchObject({ applied: 1 })
    expect(await done.runs()).toEqual([])
    await worker.stop()
  },
)

test('while a transaction is open its lease and all others are renewed in time', async () => {
  await using bench = await manualSetup()
  const { mill, clock, sql } = bench
  using runs = gate()
  const signals: AbortSignal[] = []
  const worker = mill.worker().handle(book, async (name, run) => {
    signals.push(run.signal)
    if (name === 'plain') await runs.enter(name)
    else await run.transaction(() => runs.enter(name))
  })
  await mill.enqueueMany(book, ['plain', 'transaction'])
  await worker.start()
  await until(() => runs.now === 2)
  using renewals = watchStatements(bench.schema, 'renew')
  for (let second = 0; second < 180; second += 5) {
    clock.advance(5_000)
    const isLate = async (): Promise<boolean> => {
      const { rows } = await sql.query('select from leases where lease_ends_at < $1', [
        instantText(clock.now() + 15_000),
      ])
      return rows.length > 0
    }
    await until(async () => !(await isLate()))
    // The worker knows the new end only once it has the response.
    await renewals.quiet(0)
  }
  expect(signals.map((signal) => signal.aborted)).toEqual([false, false])
  runs.open()
  await until(async () => (await sql.query('select from finished')).rows.length === 2)
  await worker.stop()
})

test('when the response to a commit is lost, the client checks it and reports the transaction as committed', async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using bench = await setup({ database: proxy.url })
  let lost: Promise<void> | undefined
  let result: unknown
  const { job, runs } = await bookOnce(bench, async (run, done) => {
    result = await run.transaction(async (tx) => {
      await tx.query(done.insert, [run.id, run.number])
      lost = proxy.dropResponse('commit')
      return 'there'
    })
  })
  await lost
  expect(result).toBe('there')
  expect(runs).toEqual([1])
  expect(job).toMatchObject({ state: 'completed', run: 1, failures: 0 })
})

test('a connection that is lost before the commit leaves no effect, and the job runs again', async () => {
  await using bench = await manualSetup()
  const { sql } = bench
  let thrown: unknown
  const { job, runs } = await bookOnce(bench, async (run, done) => {
    thrown = await thrownBy(
      run.transaction(async (tx) => {
        await tx.query(done.insert, [run.id, run.number])
        const { rows } = await tx.query<{ pid: number }>('select pg_backend_pid() as pid')
        await sql.query('select pg_terminate_backend($1)', [rows[0]?.pid])
      }),
    )
    throw thrown
  })
  expect(thrown).toBeInstanceOf(DatabaseError)
  expect(runs).toEqual([])
  expect(job).toMatchObject({ state: 'pending', failures: 1 })
})
