import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { insertLease, leaseAgain } from '../../support/leases.ts'
import { manualSetup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { recovery } from '../../support/recovery.ts'

/** A worker claims all pending jobs and dies. Two others recover them at the same time. */
async function crash(bench: Setup) {
  const { rows } = await bench.sql.query('delete from ready returning job_id, run, failures')
  for (const { job_id, run, failures } of rows) {
    await leaseAgain(bench.sql, job_id, { run: run + 1, failures, worker: `gone:${run}` })
  }
  await using one = await recovery(bench)
  await using other = await recovery(bench, () => ({ worker: 'other' }))
  await Promise.all([one.sweep(), other.sweep()])
}

test.each([
  [1, 0],
  [2, 0],
  [3, 0],
  [1, 2],
  [3, 2],
])(
  'a job is dead at crash %i and has no failure, with %i jobs beside it',
  async (crashes, others) => {
    await using bench = await manualSetup()
    const { mill } = bench
    const { id } = await mill.enqueue(defineJob('visit', { retry: { failures: 1, crashes } }))
    for (let n = 0; n < others; n += 1) await mill.enqueue(defineJob('visit'))
    for (let n = 1; n <= crashes; n += 1) {
      await crash(bench)
      const state = n < crashes ? 'pending' : 'dead'
      expect(await mill.jobs.get(id)).toMatchObject({
        state,
        run: n,
        failures: 0,
        crashLimit: crashes,
      })
    }
    const journal = await collect(mill.jobs.journal(id))
    expect(journal).toHaveLength(crashes)
    expect(journal.at(-1)).toMatchObject({
      reason: 'failed',
      error: { message: expect.stringContaining(`retry.crashes: ${crashes}`) },
    })
  },
)

test('a manual retry resets the count of crashes', async () => {
  await using bench = await manualSetup()
  const { mill } = bench
  const { id } = await mill.enqueue(defineJob('visit', { retry: { crashes: 2 } }))
  await crash(bench)
  await crash(bench)
  expect(await mill.jobs.retry(id)).toMatchObject({ applied: 1 })
  await crash(bench)
  expect((await collect(mill.jobs.journal(id))).at(-1)).toMatchObject({
    run: 3,
    note: 'crash 1 of 2',
  })
})

test('a worker does not release its own at-most-once run whose outcome was never recorded', async () => {
  await using bench = await manualSetup()
  const id = await insertLease(bench.sql, { kind: 'visit', worker: 'me', options: { crashes: 1 } })
  await using own = await recovery(bench)
  await own.sweep()
  expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'dead' })
})

test('an at-most-once job of a claim whose response was lost is returned unstarted', async () => {
  await using bench = await manualSetup()
  const id = await insertLease(bench.sql, { kind: 'visit', worker: 'me', options: { crashes: 1 } })
  await using own = await recovery(bench, ({ lostClaims }) => ({
    lostClaims: { ...lostClaims, has: () => true },
  }))
  await own.sweep()
  expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'pending', run: 0 })
})

test('the crash limit of a queue combines with the failure limit of a kind', async () => {
  await using bench = await manualSetup()
  const { mill } = bench
  await mill.queues.set('default', { retry: { crashes: 1_000 } })
  const { id } = await mill.enqueue(defineJob('visit', { retry: { failures: 3 } }))
  expect(await mill.jobs.get(id)).toMatchObject({ failureLimit: 3, crashLimit: 1_000 })
})

test.each([0, 1.5, 1_001, Number.NaN])('crashes: %d is rejected', (crashes) => {
  expect(() => defineJob('visit', { retry: { crashes } })).toThrow(
    /retry\.crashes.*from 1 .* to 1000/,
  )
})
