import { expect, test } from 'vitest'
import { readKindStats } from '../../src/dashboard/routes/kind-stats.ts'
import type { StatsCache } from '../../src/dashboard/stats-cache.ts'
import type { CachedQuery } from '../../src/dashboard/cached-query.ts'
import { failingRuns } from '../../src/health/attention/run-rules.ts'
import type { Rates, Stats } from '../../src/index.ts'

test.each([
  [1, 3, false],
  [49, 60, false],
  [50, 60, true],
  [50, 1_000, true],
  [50, 1_001, false],
])(
  '%i of %i failed runs are marked exactly if they need attention',
  async (failed, runs, expected) => {
    const [kind] = await readKindStats(createStatsCacheStub(failed, runs - failed))
    expect(kind).toMatchObject({ kind: 'hook', failedShare: failed / runs, failsOften: expected })
    expect(failingRuns({ runs: [{ kind: 'hook', failed, runs }], command: String })).toHaveLength(
      expected ? 1 : 0,
    )
  },
)

function createStatsCacheStub(failed: number, completed: number): StatsCache {
  const at = new Date(0)
  const none = { value: 0, exact: true }
  const stats: Stats = {
    at,
    total: {
      due: none,
      scheduled: none,
      retrying: none,
      paused: none,
      suspended: none,
      running: 0,
      dead: none,
      oldestDueAt: null,
      nextRetryAt: null,
      nextScheduledAt: null,
      perMinute: { completed: 0, failed: 0, enqueued: 0 },
    },
    queues: [],
    workers: { alive: 0, slots: 0, busy: 0 },
  }
  const series = {
    enqueued: [0],
    completed: [completed],
    failed: [failed],
    dead: [0],
    lost: [0],
    runMs: null,
    waitMs: null,
  }
  const rates: Rates = {
    from: at,
    to: at,
    everyMs: 3_600_000,
    total: series,
    kinds: [{ ...series, queue: 'default', kind: 'hook' }],
  }
  return {
    stats: cached(stats),
    rates: cached(rates),
    workers: cached([]),
    failures: cached({ from: at, until: at, isComplete: true, groups: [] }),
    attention: cached([]),
  }
}

function cached<T>(value: T): CachedQuery<T> {
  return { get: async () => value, expire: () => undefined, isEvictable: false }
}
