import { expect, test } from 'vitest'
import { NEVER_MS } from '../../support/mill.ts'
import { isShortRun } from '../../support/short-run.ts'
import { failover } from './failover.ts'

test('when a primary is killed under load no acknowledged job is lost, and work continues on its standby', async () => {
  const { failovers, counts, violations } = await failover({
    seed: 6,
    kills: 1,
    betweenMs: 1_500,
    leaseMs: 1_500,
    // A consumer must resume without waiting for the end of its own lease.
    consumerLeaseMs: NEVER_MS,
  })
  expect(violations).toEqual([])
  expect(failovers).toHaveLength(1)
  // Nothing waits for the poll, which takes 30 seconds. In CI the machine is too busy to tell.
  const late = Object.entries(failovers[0]?.resumedMs ?? {}).filter(
    ([, ms]) => !isShortRun && ms >= 20_000,
  )
  expect(late).toEqual([])
  // The history contains real work.
  for (const what of ['enqueued', 'settled', 'effect', 'published', 'saw', 'took', 'fired']) {
    expect(counts[what]).toBeGreaterThan(3)
  }
})
