import assert from 'node:assert/strict'
import { eventually } from '../eventually.ts'
import { checkJobs } from './jobs.ts'
import { checkKeys } from './keys.ts'
import { checkLocks } from './locks.ts'
import { checkOutbox } from './outbox.ts'
import { checkSchedules } from './schedules.ts'
import { checkStreams } from './streams.ts'
import type { Environment } from '../environment.ts'

/**
 * Uses every feature of Millrace once, and throws if one fails. What works on a server with default
 * settings must work in every supported environment. It needs no test runner, so it also runs on
 * the built package, in any version of Node.
 */
export async function checkAllFeatures(environment: Environment): Promise<void> {
  const mill = await environment.open()
  try {
    const checks = [checkJobs, checkKeys, checkSchedules, checkOutbox, checkStreams, checkLocks]
    // On one connection, renewals of short leases would wait behind the statements of all checks.
    if (environment.isEmbedded) for (const each of checks.splice(0)) await each(mill, environment)
    // All checks end before the client is closed, even if one fails.
    const results = await Promise.allSettled(checks.map((each) => each(mill, environment)))
    const errors = results.flatMap((end) => (end.status === 'rejected' ? [end.reason] : []))
    if (errors.length > 0) throw new AggregateError(errors, errors.map(String).join('\n'))
  } finally {
    await mill.close()
  }
  await assertTableInvariants(environment)
}

/** The invariants of the layout, read from the tables. */
async function assertTableInvariants({ query, table }: Environment): Promise<void> {
  if (query === null) return
  const misplaced = await query(
    `with place as (
       select job_id from ${table('ready')}
       union all select job_id from ${table('leases')}
       union all select job_id from ${table('finished')}
     )
     select coalesce(j.id, p.job_id) as job, count(p.job_id)::int as places
     from ${table('jobs')} j
     full join place p on p.job_id = j.id
     group by 1
     having count(p.job_id) <> 1 or count(j.id) = 0`,
  )
  assert.deepEqual(misplaced, [], 'jobs that are not in exactly one table')
  await eventually('the leases are gone', async () => {
    assert.deepEqual(await query(`select job_id from ${table('leases')}`), [])
  })
}
