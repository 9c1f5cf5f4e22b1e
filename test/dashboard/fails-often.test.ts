import { expect, test } from 'vitest'
import { kindAnswers } from '../../src/dashboard/routes/kind-answers.ts'
import type { Numbers } from '../../src/dashboard/numbers.ts'
import type { Shared } from '../../src/dashboard/shared.ts'
import { failingRuns } from '../../src/health/attention/run-rules.ts'
import type { Rates, Stats } from '../../src/index.ts'

test.each([
  [1, 3, false],
  [49, 60, false],
  [50, 60, true],
  [50, 1_000, true],
  [50, 1_001, false],
])('%i of %i failed runs are marked exactly if they need attention', async (failed, runs, is) => {
  const [kind] = await kindAnswers(numbersOf(failed, runs - failed))
  expect(kind).toMatchObject({ kind: 'hook', failedShare: failed / runs, failsOften: is })
  expect(failingRuns({ runs: [{ kind: 'hook', failed, runs }], command: String })).toHaveLength(
    is ? 1 : 0,
  )
})

function numbersOf(failed: number, completed: number): Numbers {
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
    stats: shared(stats),
    rates: shared(rates),
    workers: shared([]),
    failures: shared({ from: at, until: at, isComplete: true, groups: [] }),
    attention: shared([]),
  }
}

function shared<T>(value: T): Shared<T> {
  return { get: async () => value, expire: () => undefined, isForgotten: false }
}
