import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { gate } from '../../support/gate.ts'
import { watchJobEvents } from '../../support/job-events.ts'
import { manualSetup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const renew = defineJob('renew', { input: typed<number>() })
const numbers = (length: number) => Array.from({ length }, (_, index) => index)

// The clock stands still, so only the record of a step can tell the worker. Several steps share one statement.
test.each([1, 6])('of %i workflows, the cancelled ones start no further step', async (count) => {
  await using bench = await manualSetup({ wake: 'poll' })
  const { mill, sql } = bench
  using checks = gate()
  const charged: number[] = []
  const jobs = await mill.enqueueMany(renew, numbers(count))
  await mill
    .worker()
    .handle(renew, async (customer, run) => {
      await run.step('check', () => checks.enter(''))
      await run.step('charge', () => void charged.push(customer))
    })
    .start()
  await until(() => checks.now === count)
  for (const [index, { id }] of jobs.entries()) if (index % 2 === 0) await mill.jobs.cancel(id)
  checks.open()

  await until(async () => (await sql.query('select from finished')).rowCount === count)
  expect(charged.toSorted((a, b) => a - b)).toEqual(numbers(count).filter((n) => n % 2 === 1))
  const states = await Promise.all(jobs.map(async ({ id }) => (await mill.jobs.get(id))?.state))
  expect(states).toEqual(numbers(count).map((n) => (n % 2 === 0 ? 'cancelled' : 'completed')))
  expect((await sql.query("select from steps where name = 'check'")).rowCount).toBe(count)
})

test('a prefetched job is dropped within 25 ms of its cancel', async () => {
  await using bench = await manualSetup({ wake: 'poll' })
  const { mill, sql, clock } = bench
  using slow = gate()
  const ran: string[] = []
  await mill.enqueueMany(renew, numbers(300))
  await mill
    .worker({ concurrency: 1 })
    .handle(renew, async (_, { id }) => {
      ran.push(id)
      // The worker prefetches once it has measured short runs.
      if (ran.length < 100) clock.advance(1)
      else await slow.enter('')
    })
    .start()
  await until(() => slow.now)
  const id = await until(async () => {
    const { rows } = await sql.query<{ job_id: string }>(
      'select job_id from leases where job_id <> all ($1)',
      [ran],
    )
    return rows[0]?.job_id
  })
  using watched = watchJobEvents(bench.schema)
  await mill.jobs.cancel(id)

  // Twice at most, because a read may have been in flight during the first.
  const isCancelled = async () => (await mill.jobs.get(id))?.state === 'cancelled'
  clock.advance(25)
  await until(isCancelled, { ms: 1_000 }).catch(() => clock.advance(25))
  await until(isCancelled)
  expect(ran).not.toContain(id)
  const event = await until(() => watched.all.find((each) => each.id === id))
  expect(event).toMatchObject({ event: 'cancelled', run: 0, worker: null })
})
