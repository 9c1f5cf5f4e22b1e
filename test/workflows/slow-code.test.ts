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

test('a job that was suspended during slow code goes on after its worker has stopped', async () => {
  await using at = await manualSetup()
  const first = await workOn(at.mill, racing(never))
  const { id } = await at.mill.enqueue(flow)
  await untilSuspended(at.sql, id)
  await first.stop()
  expect(await at.mill.jobs.get(id)).toMatchObject({ suspended: true })
  await workOn(at.mill, racing(Promise.resolve()))

  expect(await at.mill.jobs.wait(id)).toMatchObject({ result: 'shipped' })
})

test('it also goes on after its worker has died', async () => {
  await using at = await manualSetup()
  const first = await workOn(at.mill, racing(never))
  const { id } = await at.mill.enqueue(flow)
  await untilSuspended(at.sql, id)
  await at.sql.query(`update suspensions set worker = 'killed'`)
  await first.stop()
  await workOn(at.mill, racing(Promise.resolve()))
  await untilConfirmed(at)

  expect(await endOf(at, id)).toBe('shipped')
})

test('a job whose worker lives for another minute does not run again', async () => {
  await using at = await manualSetup()
  const first = await workOn(at.mill, (run) => run.waitFor('go'))
  const { id } = await at.mill.enqueue(flow)
  await untilSuspended(at.sql, id)
  expect((await at.sql.query('select from suspensions')).rowCount).toBe(1)
  await untilConfirmed(at)
  await first.stop()

  expect((await at.sql.query('select from signals')).rowCount).toBe(0)
  expect(await at.mill.jobs.get(id)).toMatchObject({ run: 1, suspended: true })
})

test('a short sleep needs no record', async () => {
  await using at = await manualSetup()
  await workOn(at.mill, (run) => run.sleep('short', '30s'))
  const { id } = await at.mill.enqueue(flow)
  await untilSuspended(at.sql, id)
  expect((await at.sql.query('select from suspensions')).rowCount).toBe(0)
})

test('workers that live for less than a minute repeat a suspended run only three times', async () => {
  await using at = await manualSetup()
  const { id } = await at.mill.enqueue(flow)
  for (const run of [1, 2, 3, 4]) {
    const worker = await workOn(at.mill, (each) => each.waitFor('go'))
    await untilSuspended(at.sql, id, run)
    await worker.stop()
  }
  expect((await at.sql.query('select from suspensions')).rowCount).toBe(0)
})

test('a worker of other kinds leaves the job suspended, and deletes the record of one that has ended', async () => {
  await using at = await manualSetup()
  const first = await workOn(at.mill, (run) => run.waitFor('go'))
  const [waiting, cancelled] = [await at.mill.enqueue(flow), await at.mill.enqueue(flow)]
  for (const { id } of [waiting, cancelled]) await untilSuspended(at.sql, id)
  await first.stop()
  await at.mill.jobs.cancel(cancelled.id)
  await workOnChildren(at.mill, () => 1)
  const recorded = async () => (await at.sql.query('select job_id from suspensions')).rows
  await until(async () => (await recorded()).length < 2)

  expect(await recorded()).toEqual([{ job_id: waiting.id }])
  expect(await at.mill.jobs.get(waiting.id)).toMatchObject({ suspended: true })
})
