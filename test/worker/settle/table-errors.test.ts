// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { assertRunsRecordedOnce, manualSetup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import type { Notices } from '../../support/notices.ts'
import { until } from '../../support/until.ts'

const pay = defineJob('pay', {
  input: typed<string>(),
  result: typed<string>(),
  retry: { failures: 2, backoff: { type: 'fixed', base: '1h' } },
})

async function untilRejected(log: Notices): Promise<void> {
  await until(() => log.messages.some((each) => each.startsWith('the tables of Millrace reject')))
}

function untilSettled({ mill, clock }: ManualSetup, id: string): Promise<unknown> {
  return until(async () => {
    clock.advance(100)
    const job = await mill.jobs.get(id)
    return job?.state !== 'running' && job
  })
}

test('a sequence that is behind neither kills a job that fails nor delays other jobs', async () => {
  await using t = await manualSetup()
  using log = notices(t.schema)
  await t.sql.query(`insert into journal (job_id, at, run, failures, outcome)
    select 'old', now(), 1, 0, 'retried' from generate_series(1, 100); alter sequence journal_id_seq restart`)
  const { id } = await t.mill.enqueue(pay, 'fails')
  await t.mill
    .worker()
    .handle(pay, (input) => {
      if (input === 'fails') throw new Error('busy')
      return input
    })
    .start()
  await untilRejected(log)
  const other = await t.mill.enqueue(pay, 'works')
  await until(async () => (await t.mill.jobs.get(other.id))?.state === 'completed')

  await t.sql.query('alter sequence journal_id_seq restart 101')

  expect(await untilSettled(t, id)).toMatchObject({ state: 'pending', run: 1, failures: 1 })
  await assertRunsRecordedOnce(t.sql, t.schema)
})

test.each([
  ['finished', 'add column required int not null', 'drop column required'],
  ['finished', 'rename column result to other', 'rename column other to result'],
  ['finished', "add constraint broken check (state <> 'completed')", 'drop constraint broken'],
  ['steps', 'add column required int not null', 'drop column required'],
  ['steps', 'add constraint broken check (false)', 'drop constraint broken'],
])('work is done once and recorded after the repair of: %s %s', async (table, damage, repair) => {
  await using t = await manualSetup()
  using log = notices(t.schema)
  const { id } = await t.mill.enqueue(pay, 'a')
  await t.sql.query(`alter table ${table} ${damage}`)
  let calls = 0
  await t.mill
    .worker()
    .handle(pay, (_input, run) => run.step('charge', () => `call ${(calls += 1)}`))
    .start()
  await untilRejected(log)

  await t.sql.query(`alter table ${table} ${repair}`)

  expect(await untilSettled(t, id)).toMatchObject({
    state: 'completed',
    result: 'call 1',
    run: 1,
    failures: 0,
  })
})

test('the lease is renewed while an outcome waits for the repair, and the worker can still stop', async () => {
  await using t = await manualSetup()
  using log = notices(t.schema)
  await t.sql.query('alter table finished add column required int not null')
  const { id } = await t.mill.enqueue(pay, 'a', { lease: '30s' })
  const worker = t.mill.worker().handle(pay, (input) => input)
  await worker.start()
  await untilRejected(log)

  for (let renewal = 0; renewal < 5; renewal += 1) {
    t.clock.advance(11_000)
    await until(async () => {
      t.clock.advance(10)
      const renewed = await t.sql.query('select from leases where lease_ends_at > $1', [
        new Date(t.clock.now() + 20_000),
      ])
      return renewed.rowCount === 1
    })
  }
  await worker.stop({ grace: 0 })

  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'running', run: 1, failures: 0 })
})

test('a job whose follow-up violates a constraint is dead, because its own data is the cause', async () => {
  await using t = await manualSetup()
  await t.sql.query(`alter table jobs add check (payload::text <> '"bad"')`)
  const { id } = await t.mill.enqueue(pay, 'a')
  await t.mill
    .worker()
    .handle(pay, (input, run) => run.enqueue(pay, 'bad').then(() => input))
    .start()

  await until(async () => (await t.mill.jobs.get(id))?.state === 'dead')
  expect(await t.mill.jobs.get(id)).toMatchObject({ reason: 'gave-up', run: 1 })
})
