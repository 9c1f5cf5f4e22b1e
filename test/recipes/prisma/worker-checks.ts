import assert from 'node:assert/strict'
import { test } from 'node:test'
import { mill } from './db.ts'
import { resetTenants } from './fixture.ts'
import { createInvoice } from './jobs.ts'

void test('the worker completes a job, and stops on SIGTERM', async () => {
  await resetTenants()
  const order = { tenant: 'acme', order: 7, cents: 100 }
  const { id } = await mill.enqueue(createInvoice, order, { retry: { failures: 1 } })
  const stopped = import('./worker.ts')
  const job = await mill.jobs
    .wait(id, { timeout: '1m' })
    .finally(() => process.kill(process.pid, 'SIGTERM'))
  await stopped
  assert.equal(job.state === 'dead' ? job.error?.message : job.state, 'completed')
})
