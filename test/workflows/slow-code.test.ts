// @module-tag slow
import { expect, test } from 'vitest'
import { manualSetup } from '../support/mill.ts'
import type { ManualSetup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { endOf, flow, untilSuspended, workOn, workOnChildren } from './flows.ts'
import type { FlowHandler } from './flows.ts'

const racing =
  (slowCode: Promise<unknown>): FlowHandler =>
  (run) =>
    Promise.race([run.waitFor('other'), slowCode.then(() => run.step('ship', () => 'shipped'))])
const never = new Promise(() => undefined)

const untilConfirmed = ({ clock, sql }: ManualSetup) =>
  until(async () => {
    clock.advance(5_000)
    return (await sql.query('select from suspensions')).rowCount === 0
  })

test('a job that was suspended during slow code continues after its worker has stopped', async () => {
  await using t = await manualSetup()
  const first = await workOn(t.mill, racing(never))
  const { id } = await t.mill.enqueue(flow)
  await untilSuspended(t.sql, id)
  await first.stop()
  expect(await t.mill.jobs.get(id)).toMatchObject({ suspended: true })
  await workOn(t.mill, racing(Promise.resolve()))

  expect(await t.mill.jobs.wait(id)).toMatchObject({ result: 'shipped' })
})

test('it also continues after its worker has died', async () => {
  await using t = await manualSetup()
  const first = await workOn(t.mill, racing(never))
  const { id } = await t.mill.enqueue(flow)
  await untilSuspended(t.sql, id)
  await t.sql.query(`update suspensions set worker = 'killed'`)
  await first.stop()
  await workOn(t.mill, racing(Promise.resolve()))
  await untilConfirmed(t)

  expect(await endOf(t, id)).toBe('shipped')
})

test('a job whose worker lives for another minute does not run again', async () => {
  await using t = await manualSetup()
  const first = await workOn(t.mill, (run) => run.waitFor('go'))
  const { id } = await t.mill.enqueue(flow)
  await untilSuspended(t.sql, id)
  expect((await t.sql.query('select from suspensions')).rowCount).toBe(1)
  await untilConfirmed(t)
  await first.stop()

  expect((await t.sql.query('select from signals')).rowCount).toBe(0)
  expect(await t.mill.jobs.get(id)).toMatchObject({ run: 1, suspended: true })
})

test('a short sleep needs no record', async () => {
  await using t = await manualSetup()
  await workOn(t.mill, (run) => run.sleep('short', '30s'))
  const { id } = await t.mill.enqueue(flow)
  await untilSuspended(t.sql, id)
  expect((await t.sql.query('select from suspensions')).rowCount).toBe(0)
})

test('workers that live for less than a minute repeat a suspended run only three times', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(flow)
  for (const run of [1, 2, 3, 4]) {
    const worker = await workOn(t.mill, (each) => each.waitFor('go'))
    await untilSuspended(t.sql, id, run)
    await worker.stop()
  }
  expect((await t.sql.query('select from suspensions')).rowCount).toBe(0)
})

test('a worker of other kinds leaves the job suspended, and deletes the record of one that has ended', async () => {
  await using t = await manualSetup()
  const first = await workOn(t.mill, (run) => run.waitFor('go'))
  const [waiting, cancelled] = [await t.mill.enqueue(flow), await t.mill.enqueue(flow)]
  for (const { id } of [waiting, cancelled]) await untilSuspended(t.sql, id)
  await first.stop()
  await t.mill.jobs.cancel(cancelled.id)
  await workOnChildren(t.mill, () => 1)
  const recorded = async () => (await t.sql.query('select job_id from suspensions')).rows
  await until(async () => (await recorded()).length < 2)

  expect(await recorded()).toEqual([{ job_id: waiting.id }])
  expect(await t.mill.jobs.get(waiting.id)).toMatchObject({ suspended: true })
})
