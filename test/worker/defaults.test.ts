import { expect, test } from 'vitest'
import { defineJob } from '../../src/index.ts'
import { gate } from '../support/gate.ts'
import { manualSetup, NOON } from '../support/mill.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'

// The figures are those of docs/guide/guarantees.md, so they are not imported from the source.

const visit = defineJob('visit')

test('a job is dead after 50 failures, and is then kept for 30 days', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(visit)
  await t.mill
    .worker()
    .handle(visit, () => Promise.reject(new Error('closed')))
    .start()
  for (let failures = 1; failures < 50; failures += 1) {
    await until(async () => (await t.mill.jobs.get(id))?.failures === failures)
    expect(await t.mill.jobs.reschedule(id, { delay: 0 })).toMatchObject({ applied: 1 })
  }
  await until(async () => (await t.mill.jobs.get(id))?.failures === 50)

  const { rows } = await t.sql.query('select state, prune_at from finished')
  expect(rows).toEqual([{ state: 'dead', prune_at: new Date(NOON + 30 * 86_400_000) }])
})

test('a lease lasts 60 seconds, and a shutdown waits 25 seconds for a run', async () => {
  await using t = await manualSetup()
  using runs = gate()
  using statements = watchStatements(t.schema)
  const { id } = await t.mill.enqueue(visit)
  const worker = t.mill.worker().handle(visit, () => runs.enter(''))
  await worker.start()
  await until(() => runs.now === 1)
  const { rows } = await t.sql.query('select lease_ends_at from leases')
  expect(rows).toEqual([{ lease_ends_at: new Date(NOON + 60_000) }])

  const stopped = worker.stop()
  t.clock.advance(24_999)
  await statements.quiet(50)
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'running' })
  t.clock.advance(1)
  await stopped
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
})
