import { expect, test } from 'vitest'
import { createNamespace } from '../../src/database/namespace.ts'
import { bind } from '../../src/database/statement.ts'
import { defineJob, InvalidOptionError, typed } from '../../src/index.ts'
import { nextJobs } from '../../src/queues/statements.ts'
import { setup } from '../support/mill.ts'
import { analyzedPlanOf, nodesOf } from '../support/plan.ts'
import { until } from '../support/until.ts'

const visit = defineJob('visit', { input: typed<string>() })

test('lists due jobs in the order in which a worker then runs them', async () => {
  await using t = await setup()
  const { mill } = t
  const hour = 3_600_000
  const late = new Date(Date.now() - hour)
  await mill.enqueueMany(visit, ['a', 'b', 'c'])
  await mill.enqueue(visit, 'low', { priority: 'low' })
  await mill.enqueue(visit, 'high', { priority: 'high' })
  const early = await mill.enqueue(visit, 'early')
  await mill.enqueue(visit, 'later', { delay: '1h' })
  await mill.enqueue(visit, 'elsewhere', { queue: 'mail' })
  await t.sql.query('update ready set due_at = $2 where job_id = $1', [early.id, late])
  const next = await mill.queues.next('default')
  expect(next[0]).toMatchObject({ state: 'pending', waiting: 'due', priority: 2 })
  expect(next[0]).not.toHaveProperty('input')
  const ran: string[] = []
  const worker = mill
    .worker({ queues: ['default'], concurrency: 1, fairness: 'strict' })
    .handle(visit, (_name, run) => void ran.push(run.id))
  await worker.start()
  await until(() => ran.length === 6)
  expect(next.map(({ id }) => id)).toEqual(ran)
  expect(await mill.queues.next('default')).toEqual([])
})

test('leaves out expired jobs, and lists those of a paused queue', { tags: ['slow'] }, async () => {
  await using t = await setup()
  const { mill } = t
  await mill.queues.pause('default')
  const kept = await mill.enqueue(visit, 'kept')
  const expired = await mill.enqueue(visit, 'expired', { expires: '1h' })
  await t.sql.query(`update ready set expires_at = now() - interval '1 minute' where job_id = $1`, [
    expired.id,
  ])
  expect((await mill.queues.next('default')).map(({ id }) => id)).toEqual([kept.id])
})

test.each([0, 1.5, 1_001, '5'])('rejects the limit %s', { tags: ['slow'] }, async (limit) => {
  await using t = await setup()
  // @ts-expect-error -- JavaScript callers may pass any value
  await expect(t.mill.queues.next('default', { limit })).rejects.toThrow(InvalidOptionError)
})

test('reads only as many due jobs as it returns', { tags: ['slow'] }, async () => {
  await using t = await setup()
  await t.sql.query(`
    insert into ready (job_id, queue, kind, due_at, lease_ms, run, failures, priority)
    select '01R' || lpad(i::text, 23, '0'), 'default', 'visit', now() - i * interval '1 ms', 60000, 0, 0, i % 3
    from generate_series(1, 5000) i`)
  await t.sql.query(`
    insert into jobs (id, kind, queue, payload, priority, created_at)
    select job_id, kind, queue, 'null', priority, due_at from ready`)
  const params = { queue: 'default', most: 50, now: new Date(Date.now() + 60_000).toISOString() }
  await t.sql.query('set enable_seqscan = off; set enable_bitmapscan = off')
  const query = bind(nextJobs, params, createNamespace(t.schema))
  const nodes = [...nodesOf(await analyzedPlanOf(t.sql, 'force_custom_plan', query))]
  const scan = nodes.find((node) => node['Index Name'] === 'ready_claim')

  // One scan for each priority, of which three have jobs.
  expect((scan?.['Actual Rows'] ?? NaN) * (scan?.['Actual Loops'] ?? NaN)).toBeLessThanOrEqual(150)
  expect(await t.mill.queues.next('default', { limit: 50 })).toHaveLength(50)
})
