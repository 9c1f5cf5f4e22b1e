import postgres from 'postgres'
import { expect, test } from 'vitest'
import { open } from 'millrace'
import { databaseOfFile } from '../support/file-database.ts'
import { gate } from '../support/gate.ts'
import { setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { startMigratedPglite } from '../support/pglite.ts'
import { proxyTo } from '../support/proxy.ts'
import { until } from '../support/until.ts'
import { startFlow, child, endOf, fail, flow, stepsOf, workOnChildren } from './flows.ts'

async function bookings({ sql, schema }: Setup) {
  await sql.query('create table bookings (what text unique deferrable initially deferred)')
  return {
    insert: `insert into ${schema}.bookings values ($1)`,
    all: async () =>
      (await sql.query('select what from bookings order by 1')).rows.map(({ what }) => what),
  }
}

test('the writes of a named transaction happen once, on a connection of the worker or of a library', async () => {
  await using t = await setup()
  const { insert, all } = await bookings(t)
  const sql = postgres(t.url, { max: 1 })
  const id = await startFlow(t.mill, async (run) => {
    const results = await Promise.all([
      run.transaction('own', async (tx) => {
        await tx.query(insert, [`own in run ${run.number}`])
        return run.number === 2 || fail()
      }),
      run.transaction('library', sql, async (tx) => {
        await tx.unsafe(insert, [`library in run ${run.number}`])
        return 7
      }),
    ])
    return run.number === 3 ? results : fail()
  })
  expect(await endOf(t, id)).toEqual([true, 7])
  expect(await all()).toEqual(['library in run 1', 'own in run 2'])
  await sql.end()
})

test('the response to the commit is lost: the step counts, also at its last attempt', async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using t = await setup({ database: proxy.url })
  const { insert, all } = await bookings(t)
  let lost: Promise<void> | undefined
  const id = await startFlow(
    t.mill,
    (run) =>
      run.transaction('book', async (tx) => {
        await tx.query(insert, ['once'])
        lost = proxy.dropResponse('commit')
        return 'booked'
      }),
    { retry: { failures: 1 } },
  )

  expect(await endOf(t, id)).toBe('booked')
  await lost
  expect(await all()).toEqual(['once'])
})

test('a commit that the server rejects is a failure of the step', { tags: ['slow'] }, async () => {
  await using t = await setup()
  const { insert, all } = await bookings(t)
  const sql = postgres(t.url, { max: 1 })
  const id = await startFlow(t.mill, (run) =>
    run
      .transaction('book', sql, async (tx) => {
        for (const what of ['twice', 'twice']) await tx.unsafe(insert, [what])
      })
      .catch((error) => [error.cause.code, run.number]),
  )
  expect(await endOf(t, id)).toEqual(['23505', 3])
  expect(await all()).toEqual([])
  await sql.end()
})

test('a transaction that has lost a race is rolled back when the handler returns', async () => {
  await using t = await setup()
  const { insert, all } = await bookings(t)
  using inside = gate()
  const id = await startFlow(t.mill, async (run) => {
    const booking = run.transaction('book', (tx) =>
      tx.query(insert, ['undone']).then(() => inside.enter('')),
    )
    return Promise.race([booking, until(() => inside.now)])
  })
  expect(await endOf(t, id)).toBe(1)
  expect([await all(), await stepsOf(t.sql, id)]).toEqual([[], []])
})

test(
  "the embedded database runs workflows; a step in the application's own transaction gets the error that names mill.in(tx)",
  { tags: ['slow'] },
  async () => {
    await using db = await startMigratedPglite()
    await using mill = await open(db, { migrate: 'auto', logger: false })
    await workOnChildren(mill, (number) => number + 1)
    const id = await startFlow(
      mill,
      async (run) => {
        await run.transaction('right', db, (tx) => mill.in(tx).signal(flow, run.id, 'go', 1))
        const sum = await run.call(child, Number(await run.waitFor('go')))
        const wrong = run.step('wrong', () => db.transaction(() => mill.enqueue(child, 1)))
        return [sum, await wrong.catch((error) => error.message)]
      },
      { retry: { failures: 1 } },
    )

    const job = await until(() => mill.jobs.wait(flow, id))
    expect(job).toMatchObject({ result: [2, expect.stringContaining('mill.in(tx)')] })
  },
)
