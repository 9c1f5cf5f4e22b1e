import { expect, test } from 'vitest'
import { failover } from './failover.ts'

test('when a primary is killed under load no acknowledged job is lost, and work continues on its standby', async () => {
  const { failovers, counts, violations } = await failover({
    seed: 6,
    kills: 1,
    betweenMs: 1_500,
    leaseMs: 1_500,
  })
  expect(violations).toEqual([])
  expect(failovers).toHaveLength(1)
  // Nothing waits for a consumer's lease or the fallback poll, which take 30 seconds.
  for (const [part, ms] of Object.entries(failovers[0]?.resumedMs ?? {}))
    expect(ms, `${part} resumes`).toBeLessThan(20_000)
  // The history contains real work.
  for (const what of ['enqueued', 'settled', 'effect', 'published', 'saw', 'took', 'fired']) {
    expect(counts[what]).toBeGreaterThan(3)
  }
})
