// There is no Citus here, so the tests give the responses of the barrier.
import { expect, test } from 'vitest'
import type { CommitBarrier } from '../../../src/database/citus/barrier.ts'
import type { Executor } from '../../../src/database/connections/executor.ts'
import { defineJob, typed } from '../../../src/index.ts'
import { createAdmission, isAdmitted } from '../../../src/worker/claim/send/admission.ts'
import type { ClaimedRow } from '../../../src/worker/claimed-row.ts'
import { claimerOn } from '../../support/claimer.ts'
import { executorOn } from '../../support/executor.ts'
import { manualSetup } from '../../support/mill.ts'

const sync = defineJob('sync', { input: typed<number>(), dedup: () => 'key' })

async function claim(executor: Executor): Promise<readonly ClaimedRow[]> {
  const { jobs } = await claimerOn(executor, sync.name).claim()
  expect(jobs).toHaveLength(1)
  return jobs
}

function admitWith(executor: Executor, pending: CommitBarrier['pending']) {
  return createAdmission({
    worker: 'ada',
    executor: { ...executor, barrier: { ...executor.barrier, isNeeded: true, pending } },
    hintUntil: () => '-infinity',
    kinds: [sync],
  })
}

test('a job does not start if the previous one of its key commits just after the check for commits', async () => {
  await using bench = await manualSetup()
  const { mill, sql, schema, clock } = bench
  await using executor = await executorOn(bench, clock)
  await mill.enqueue(sync, 1)
  const [previous] = await claim(executor)
  const { id } = await mill.enqueue(sync, 2)
  // As if the enqueue had not seen the lease.
  await sql.query(`update ${schema}.ready set reason = null, due_at = $1 where job_id = $2`, [
    new Date(clock.now()),
    id,
  ])
  const jobs = await claim(executor)

  await admitWith(executor, async () => {
    await sql.query(`delete from ${schema}.leases where job_id = $1`, [previous?.job_id])
    return new Set()
  })(jobs)

  expect(jobs.filter(isAdmitted)).toEqual([])
})

test.each([
  ['a postponed job marks no older job', true, 0],
  ['a job that starts marks the older job', false, 1],
])('%s of its key as overtaken', async (_title, isPending, marks) => {
  await using bench = await manualSetup()
  const { mill, sql, schema, clock } = bench
  await using executor = await executorOn(bench, clock)
  await mill.jobs.cancel((await mill.enqueue(sync, 1)).id)
  const { id } = await mill.enqueue(sync, 2)
  const jobs = await claim(executor)

  await admitWith(executor, async () => new Set(isPending ? [id] : []))(jobs)

  expect(jobs.map(isAdmitted)).toEqual([!isPending])
  const { rows } = await sql.query(`select from ${schema}.jobs where overtaken_by = $1`, [id])
  expect(rows).toHaveLength(marks)
})
