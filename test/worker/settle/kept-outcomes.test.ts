import { expect, test } from 'vitest'
import { isWriteRejected } from '../../../src/database/connections/with-retries.ts'
import { translateError } from '../../../src/database/drivers/errors/translate-error.ts'
import { defineJob, typed } from '../../../src/index.ts'
import { failingDatabase } from '../../support/failing-database.ts'
import type { FailingDatabase } from '../../support/failing-database.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup } from '../../support/mill.ts'
import { slowUnless } from '../../support/tags.ts'
import { until } from '../../support/until.ts'

const pay = defineJob('pay', { input: typed<string>(), result: typed<string>(), lease: '6s' })
const mail = defineJob('mail', { lease: '6s' })

/** Makes the trigger of a full disk raise another error. */
async function rejectWith({ admin }: FailingDatabase, sqlstate: string, condition: string) {
  await admin.sql.query(`
    create or replace function check_disk() returns trigger language plpgsql as $$ begin
      if exists (select from ${admin.schema}.full_disk) and ${condition} then
        raise 'rejected' using errcode = '${sqlstate}';
      end if;
      return new;
    end $$`)
}

function passUntil(db: FailingDatabase, condition: () => Promise<boolean>): Promise<unknown> {
  return until(() => db.pass(1).then(db.idle).then(condition))
}

async function hasCompleted({ admin }: FailingDatabase, count: number): Promise<boolean> {
  return (await admin.mill.jobs.count({ state: 'completed' })).value === count
}

for (const sqlstate of ['XX000', '54000', '53200', '57014', '58030', 'P0001']) {
  test(
    `outcomes stay whole while all writes fail with ${sqlstate} for longer than the lease`,
    slowUnless(sqlstate === 'XX000'),
    async () => {
      await using db = await failingDatabase()
      using running = gate()
      await db.mill
        .worker()
        .handle(pay, async (name, run) => {
          if (name === 'with a follow-up') await run.enqueue(mail, undefined)
          await running.enter(name)
          return name
        })
        .start()
      const names = ['plain', 'with a follow-up']
      const jobs = await db.mill.enqueueMany(pay, names)
      await until(() => running.now === 2)
      await rejectWith(db, sqlstate, 'true')
      await db.fail('disk full')
      running.open()
      for (let second = 0; second < 14; second += 1) await db.pass(1).then(db.idle)
      await db.repair()
      await passUntil(db, () => hasCompleted(db, 2))
      expect(await Promise.all(jobs.map(({ id }) => db.admin.mill.jobs.get(id)))).toMatchObject(
        names.map((result) => ({ run: 1, result })),
      )
      expect((await db.admin.mill.jobs.count({ kind: 'mail' })).value).toBe(1)
    },
  )
}

for (const sqlstate of ['53200', '42501', 'XX000']) {
  test(
    `an outcome that always fails with ${sqlstate} stops no other, is logged, and can be cancelled`,
    slowUnless(sqlstate === '53200'),
    async () => {
      await using db = await failingDatabase()
      using running = gate()
      const worker = db.mill.worker().handle(pay, (name) => running.enter(name).then(() => name))
      await worker.start()
      const { id } = await db.mill.enqueue(pay, 'bad')
      await db.mill.enqueueMany(pay, ['a', 'b'])
      await until(() => running.now === 3)
      const isBad = `tg_table_name = 'finished' and to_jsonb(new) @> '{"job_id":"${id}"}' and to_jsonb(new)->>'state' <> 'cancelled'`
      await rejectWith(db, sqlstate, isBad)
      await db.fail('disk full')
      running.open()
      await passUntil(db, () => hasCompleted(db, 2))
      await passUntil(db, async () => db.warnings.some(({ job }) => job === id))
      await db.mill.enqueue(pay, 'later')
      await passUntil(db, () => hasCompleted(db, 3))
      await db.admin.mill.jobs.cancel(id, { force: true })
      await passUntil(db, async () =>
        db.warnings.some(({ message }) => String(message).includes('cancelled by force')),
      )
    },
  )
}

for (const sqlstate of ['XX000', '53200']) {
  test(
    `after writes have failed with ${sqlstate}, recovery waits for the outcomes of other workers`,
    { tags: ['slow'] },
    async () => {
      await using db = await failingDatabase()
      await using owner = await manualSetup({ schema: db.admin.schema })
      const { id } = await owner.mill.enqueue(pay, 'a')
      await owner.mill.claim({ kinds: [pay] })
      await db.mill
        .worker()
        .handle(mail, () => {})
        .start()
      await rejectWith(db, sqlstate, 'true')
      await db.fail('disk full')
      await passUntil(db, async () => db.sent('recover_runs') > 1)
      await db.repair()
      for (let second = 0; second < 4; second += 1) await db.pass(1).then(db.idle)
      const isRunning = async () => (await owner.mill.jobs.get(id))?.state === 'running'
      expect(await isRunning()).toBe(true)
      await passUntil(db, async () => !(await isRunning()))
    },
  )
}

test.each([
  [{ code: '54000', routine: 'GetNewTransactionId' }, true],
  [{ code: 'XX000', message: 'pg_readonly: invalid statement because cluster is read-only' }, true],
  [{ code: '54000', routine: 'index_form_tuple' }, false],
])('%j is an outage: %s', (fields, isOutage) => {
  const context = { statement: 'settle_runs', mayHaveApplied: true }
  const error = translateError(Object.assign(new Error('failed'), fields), context)
  expect([isWriteRejected(error), error.retryable]).toEqual([isOutage, isOutage])
})
