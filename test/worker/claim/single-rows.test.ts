import { expect, test } from 'vitest'
import { defineJob, GiveUp, typed } from '../../../src/index.ts'
import { setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { input: typed<number>(), lease: '5s' })
const MAX_INT4 = 2_147_483_647

test('a job at the highest possible run number continues from 2 with its carry, and holds up no other', async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  const poll = defineJob('poll', { carry: 0 })
  const { id } = await mill.enqueue(poll)
  await sql.query(`insert into carries (job_id, carry) values ($1, '7')`, [id])
  await sql.query('update ready set run = $2, failures = 3 where job_id = $1', [id, MAX_INT4])
  const others = await mill.enqueueMany(visit, [1, 2, 3])
  const runs: unknown[] = []
  const ran: number[] = []
  const worker = mill
    .worker()
    .handle(visit, (number) => void ran.push(number))
    .handle(poll, (_, run) => {
      runs.push([run.number, run.carry])
    })
  await worker.start()
  await until(async () => (await mill.jobs.get(id))?.state === 'completed')
  await until(() => ran.length === others.length)
  expect(runs).toEqual([[2, 7]])
})

test('stored options and counts that no release writes end their own job as usual, and fail no claim of others', async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  const ids = (await mill.enqueueMany(visit, [0, 1, 2, 3, 4, 5])).map((each) => each.id)
  const [lease, keep, failures, cancelled, notNumber] = ids
  await sql.query(`update ready set lease_ms = 9e18 where job_id = $1`, [lease])
  await sql.query(options('{"keep":{"completed":1e300,"dead":1e300}}'), [keep])
  await sql.query(`update ready set failures = $2 where job_id = $1`, [failures, MAX_INT4])
  await sql.query(options('{"keep":{"cancelled":1e300}}'), [cancelled])
  await sql.query(options('{"keep":{"cancelled":"long"},"leaseMs":"long"}'), [notNumber])
  const some = [cancelled, notNumber].map(String)
  expect((await mill.jobs.cancel(some)).applied).toBe(2)
  expect((await mill.jobs.retry(some)).applied).toBe(2)

  const worker = mill.worker({ concurrency: Number.MAX_SAFE_INTEGER }).handle(visit, (number) => {
    if (number === 2) throw new GiveUp('no')
  })
  await worker.start()
  await until(async () => (await sql.query('select from finished')).rowCount === ids.length)
  const { rows } = await sql.query(`select job_id, failures from finished where state = 'dead'`)
  expect(rows).toEqual([{ job_id: failures, failures: MAX_INT4 }])
  const reported = await until(
    async () => (await sql.query('select concurrency from workers')).rows[0],
  )
  expect(reported).toEqual({ concurrency: MAX_INT4 })
})

function options(text: string): string {
  return `update jobs set options = '${text}' where id = $1`
}
