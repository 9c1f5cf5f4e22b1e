import { expect, test } from 'vitest'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import { defineJob } from '../../../src/index.ts'
import { createQueueSettings } from '../../../src/queues/queue-settings.ts'
import { createManualClaims } from '../../../src/worker/handles/manual-claims.ts'
import { claimerOn } from '../../support/claimer.ts'
import { executorOn } from '../../support/executor.ts'
import { NOON, setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit')

test.each([
  [0, 0, 1],
  [50, 0, 1],
  [60, 59, 0],
  [60, 60, 1],
  [700.4, 700, 0],
  [700.4, 701, 1],
])(
  'with a clock that may be %d ms ahead, %d ms after a job is due a claim takes %d',
  async (aheadMs, after, count) => {
    await using t = await setup()
    await t.mill.enqueue(visit, undefined, { at: new Date(NOON) })
    const clock = createManualClock(NOON + after)
    await using executor = await executorOn(t, clock)
    await t.sql.query('update ready set due_at = $1', [new Date(NOON)])
    const claims = claimerOn(executor, 'visit', { aheadMs: () => aheadMs })
    const { jobs } = await claims.claim()
    expect(jobs).toHaveLength(count)
    // Otherwise a clock that is far ahead would hand back each job that it claims, and claim it
    // again.
    for (const job of jobs) expect(job.lease_ends_at).toBe(clock.now() + job.lease_ms)
  },
)

test('with a clock that may be 60 ms ahead a claim waits until jobs are certainly due', async () => {
  await using t = await setup()
  const clock = createManualClock(NOON)
  const [due, later] = await t.mill.enqueueMany(visit, [undefined, undefined])
  await t.sql.query('update ready set due_at = $1 where job_id = $2', [new Date(NOON), due?.id])
  await t.sql.query('update ready set due_at = $1 where job_id = $2', [
    new Date(NOON + 1),
    later?.id,
  ])
  await using executor = await executorOn(t, clock)
  const manualClaims = createManualClaims({
    writeJobs: async () => [],
    worker: 'w',
    executor: { ...executor, aheadMs: () => 60 },
    queueSettings: createQueueSettings({
      clock: executor.clock,
      enqueueLane: () => executor.lane('read'),
      isAlone: true,
    }),
    hintUntil: () => '-infinity',
    clockJumps: () => 0,
  })
  const claimed = manualClaims.claim({ kinds: [visit], limit: 2 })
  await until(() => clock.timers > 0)
  clock.advance(59)
  expect(clock.timers).toBeGreaterThan(0)
  clock.advance(1)
  expect((await claimed).map(({ id }) => id)).toEqual([due?.id])
})
