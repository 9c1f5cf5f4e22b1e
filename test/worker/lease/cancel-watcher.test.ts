import { expect, test } from 'vitest'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import type { Lane } from '../../../src/database/connections/executor.ts'
import { createCancelWatcher } from '../../../src/worker/lease/cancel-watcher.ts'
import type { CancelWatcher } from '../../../src/worker/lease/cancel-watcher.ts'
import { createTrackedRuns } from '../../../src/worker/lease/tracked-runs.ts'
import type { TrackedRun, TrackedRuns } from '../../../src/worker/lease/tracked-runs.ts'
import { executorOn } from '../../support/executor.ts'
import { insertLease } from '../../support/leases.ts'
import { beforeEach } from '../../support/lane.ts'
import { manualSetup, NOON } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const worker = 'here:1:worker'

interface Bench {
  readonly watcher: CancelWatcher
  readonly tracked: TrackedRuns
  readonly clock: ReturnType<typeof createManualClock>
  readonly counts: { polls: number; checks: number }
}

/** A watcher on a frozen clock, with counts of what it did. */
async function watching(
  t: Setup,
  options: { lane: Lane; isListening: () => boolean },
): Promise<Bench & AsyncDisposable> {
  const clock = createManualClock(NOON)
  const tracked = createTrackedRuns()
  const counts = { polls: 0, checks: 0 }
  const watcher = createCancelWatcher({
    worker,
    clock,
    tracked,
    isListening: options.isListening,
    lane: beforeEach(options.lane, async () => {
      counts.polls += 1
    }),
    checkLeases: async () => {
      counts.checks += 1
    },
    onFailure: (error) => {
      throw error
    },
  })
  const loop = watcher.run()
  return {
    watcher,
    tracked,
    clock,
    counts,
    async [Symbol.asyncDispose]() {
      watcher.stop()
      await loop
      expect(clock.timers).toBe(0)
    },
  }
}

function liveRun(id: string, reasons: Error[] = []): TrackedRun {
  return {
    id,
    run: 1,
    leaseMs: 60_000,
    leaseEndsAt: NOON + 60_000,
    renewAt: NOON + 20_000,
    isEnded: false,
    isLeaseLost: false,
    abandon: () => undefined,
    abort: (reason) => reasons.push(reason),
  }
}

test('a cancel that arrives before its run started reaches the run when it starts', async () => {
  await using t = await manualSetup()
  await using statements = await executorOn(t)
  const lane = statements.lane('renew')
  await using bench = await watching(t, { lane, isListening: () => true })
  const id = await insertLease(t.sql, { kind: 'visit', worker })
  await t.mill.jobs.cancel(id, { by: 'ada' })

  bench.watcher.onHint({ type: 'cancel', worker })
  // When it sleeps until the second check, it has done the first.
  await until(() => bench.counts.polls === 1 && bench.clock.timers === 1)
  const reasons: Error[] = []
  const run = liveRun(id, reasons)
  bench.tracked.add(run)
  bench.watcher.onRunAdded(run)
  expect(reasons[0]).toMatchObject({ code: 'CANCELLED', id, by: 'ada' })
})

test('the worker checks for cancels again half a second after a notification, and then not before the next', async () => {
  await using t = await manualSetup()
  await using statements = await executorOn(t)
  await using bench = await watching(t, { lane: statements.lane('renew'), isListening: () => true })
  const { watcher, clock, counts } = bench
  watcher.onHint({ type: 'cancel', worker: 'somebody else' })
  watcher.onHint({ type: 'due', queue: 'default', dueAt: NOON })
  watcher.onHint({ type: 'cancel', worker })
  await until(() => counts.polls === 1 && clock.timers === 1)
  clock.advance(499)
  expect(counts.polls).toBe(1)
  clock.advance(1)
  await until(() => counts.polls === 2)
  clock.advance(60_000)
  expect(counts.polls).toBe(2)
})

test.each([
  ['each second without a listener', false, 1_000],
  ['each ten seconds with one', true, 10_000],
])('while jobs run, the worker checks for cancels %s', async (_how, isListening, intervalMs) => {
  await using t = await manualSetup()
  await using statements = await executorOn(t)
  const lane = statements.lane('renew')
  await using bench = await watching(t, { lane, isListening: () => isListening })
  const { watcher, tracked, clock, counts } = bench
  const run = liveRun('01ARZ3NDEKTSV4RRFFQ69G5FAV')
  tracked.add(run)
  await until(() => clock.timers === 1)
  watcher.onRunAdded(run)
  for (let polls = 1; polls <= 3; polls += 1) {
    for (let passed = 0; passed < intervalMs; passed += 1_000) {
      expect(counts.polls).toBe(polls - 1)
      await until(() => clock.timers === 1)
      clock.advance(1_000)
    }
    await until(() => counts.checks === polls)
  }
  tracked.remove(run)
})
