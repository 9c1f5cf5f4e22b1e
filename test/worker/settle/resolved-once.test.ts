// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { untilBlocked } from '../../support/blocked.ts'
import { gate } from '../../support/gate.ts'
import { assertRunsRecordedOnce, manualSetup, countRows, setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', {
  input: typed<number>(),
  result: typed<number>(),
  retry: { failures: 2, backoff: { type: 'fixed', base: '10m' } },
})
const noop = defineJob('noop', { input: typed<number>() })

test('a worker stops also after a batch in which one record is rejected, one is written and one fails as a whole', async () => {
  await using bench = await setup()
  const { mill, sql, schema } = bench
  // One record is rejected for its own row, so the batch is bisected and it is written later without
  // its result. Another fails with an error that no row causes.
  await sql.query(`alter table finished add constraint refused check (result::text <> '2')`)
  await sql.query(
    `create function away() returns trigger language plpgsql as $$
     begin raise 'nobody may' using errcode = '42501'; end $$`,
  )
  await sql.query(
    `create trigger away after insert on finished for each row
     when (new.result::text = '3') execute function away()`,
  )
  using runs = gate()
  const worker = mill.worker().handle(visit, async (number) => {
    await runs.enter(String(number))
    return number
  })
  const enqueued = await mill.enqueueMany(visit, [1, 2, 3])
  await worker.start()
  await until(() => runs.now === 3)
  runs.open()
  // The rejected one goes with the next batch, so all three are resolved by then.
  await until(async () => (await countRows(sql, schema)).finished === 2)
  let isStopped = false
  void worker.stop({ grace: 0 }).then(() => {
    isStopped = true
  })
  await until(() => isStopped)
  expect(await countRows(sql, schema)).toMatchObject({ finished: 2, ready: 0, leases: 1 })
  const jobs = await Promise.all(enqueued.map(({ id }) => mill.jobs.get(id)))
  expect(jobs).toMatchObject([
    { state: 'completed', run: 1, result: 1 },
    {
      state: 'completed',
      run: 1,
      resultNotStored: 'the database rejected it',
      note: expect.stringContaining('refused'),
    },
    { state: 'running', run: 1 },
  ])
  await assertRunsRecordedOnce(sql, schema)
})

test('a worker that waited until ended runs were written continues afterwards, and writes them in one statement', async () => {
  // No time passes, so that nothing but being caught up ends the wait.
  await using bench = await manualSetup()
  const { mill, sql, schema, session } = bench
  const JOBS = 3_400
  let done = 0
  const worker = mill.worker({ concurrency: 100, grace: 0 }).handle(noop, () => {
    done += 1
  })
  const other = await session()
  await other.query('begin')
  await other.query('lock table finished in share mode')
  await mill.enqueue(noop, 0)
  await worker.start()
  // This one is in flight alone, so that all others end in one statement.
  await until(() => done === 1)
  await untilBlocked(sql)
  await mill.enqueueMany(
    noop,
    Array.from({ length: JOBS }, (_, index) => index),
  )
  await until(() => done >= 2_000)
  await until(async () => (await countRows(sql, schema)).leases === done)
  await other.query('rollback')
  await until(async () => (await countRows(sql, schema)).finished === JOBS + 1)
})
