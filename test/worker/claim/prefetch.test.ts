import { expect, test } from 'vitest'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import type { ManualClock } from '../../../src/core/time/manual-clock.ts'
import { createPrefetch } from '../../../src/worker/claim/capacity/prefetch.ts'
import type { Prefetch } from '../../../src/worker/claim/capacity/prefetch.ts'
import { RECORD_SEPARATOR } from '../../../src/core/json.ts'
import { claimedRows } from '../../../src/worker/claim/send/claim-response.ts'
import { CLAIMED } from '../../support/claimed-row.ts'
import { NOON } from '../../support/mill.ts'
import { isLastChance } from '../../../src/worker/claim/capacity/last-chance.ts'

test('a worker claims nothing ahead until as many runs have ended as it has slots', () => {
  const { prefetch, clock } = createFixture(10)
  runs(prefetch, clock, 9, 1)
  expect(prefetch.maxWaiting()).toBe(0)
  runs(prefetch, clock, 1, 1)
  expect(prefetch.maxWaiting()).toBeGreaterThan(0)
})

test.each([
  { ms: 1, expected: 500 },
  { ms: 5, expected: 100 },
  { ms: 50, expected: 10 },
  { ms: 500, expected: 1 },
  { ms: 600, expected: 0 },
])(
  'with runs of $ms ms a worker with ten slots claims $expected jobs ahead: those that start within 50 ms',
  (scenario) => {
    const { prefetch, clock } = createFixture(10)
    runs(prefetch, clock, 200, scenario.ms)
    // The average swings a little, because ten runs end at once.
    expect(prefetch.maxWaiting()).toBeGreaterThanOrEqual(scenario.expected)
    expect(prefetch.maxWaiting()).toBeLessThanOrEqual(scenario.expected * 1.1)
  },
)

test('runs that block the event loop start one after another, so fewer of them start within 50 ms', () => {
  const { prefetch, clock } = createFixture(10)
  for (let run = 0; run < 200; run += 1) {
    const at = clock.now()
    prefetch.rate.started(at)
    clock.advance(5)
    prefetch.rate.ended(clock.now())
  }
  expect(prefetch.maxWaiting()).toBe(10)
})

test('a worker claims no more jobs ahead than its limit, and none where that is 0', () => {
  for (const limit of [0, 7]) {
    const { prefetch, clock } = createFixture(10, limit)
    runs(prefetch, clock, 50, 0)
    expect(prefetch.maxWaiting()).toBe(limit)
  }
})

test('long runs stop claims ahead before any of them ends', () => {
  const { prefetch, clock } = createFixture(10)
  runs(prefetch, clock, 200, 1)
  expect(prefetch.maxWaiting()).toBeGreaterThanOrEqual(500)
  clock.advance(1_000)
  expect(prefetch.maxWaiting()).toBe(0)
})

test('a few long runs do not stop the prefetching for the short ones beside them', () => {
  const { prefetch, clock } = createFixture(12)
  prefetch.rate.started(clock.now())
  prefetch.rate.started(clock.now())
  runs(prefetch, clock, 5_000, 5)
  expect(prefetch.maxWaiting()).toBeGreaterThanOrEqual(100)
})

test('a worker that is far from the server prefetches for several round trips', () => {
  const { prefetch, clock } = createFixture(10)
  runs(prefetch, clock, 200, 5)
  const near = prefetch.maxWaiting()
  prefetch.onClaimDuration(20)
  expect(prefetch.maxWaiting()).toBe(near)
  for (let claim = 0; claim < 10; claim += 1) prefetch.onClaimDuration(20)
  expect(prefetch.maxWaiting()).toBeGreaterThan(3 * near)
})

test('one slow limited claim raises the horizon, until another claim takes jobs', () => {
  const { prefetch, clock } = createFixture(10)
  runs(prefetch, clock, 200, 50)
  const claim = { jobs: [CLAIMED], hasMore: true }
  prefetch.onClaimDuration(200, { ...claim, isLimited: true })
  prefetch.onClaimDuration(0, { ...claim, jobs: [] })
  expect(prefetch.maxWaiting()).toBeGreaterThanOrEqual(50)
  expect(prefetch.maxWaiting()).toBeLessThan(60)
  prefetch.onClaimDuration(200, claim)
  expect(prefetch.maxWaiting()).toBeLessThan(12)
})

test('a full worker claims ahead if the server is far away, but not if it waited for a lock', () => {
  const { prefetch, clock } = createFixture(10)
  runs(prefetch, clock, 200, 50)
  const claim = { jobs: [CLAIMED], hasMore: true, isLimited: true }
  prefetch.onClaimDuration(200, { ...claim, serverMs: 190 })
  expect(prefetch.maxWaiting(true)).toBe(0)
  expect(prefetch.maxWaiting(false)).toBeGreaterThanOrEqual(50)
  prefetch.onClaimDuration(200, { ...claim, serverMs: 5 })
  expect(prefetch.maxWaiting(true)).toBeGreaterThanOrEqual(50)
})

test('large payloads wait in the database rather than in memory', () => {
  const { prefetch, clock } = createFixture(10)
  runs(prefetch, clock, 50, 0)
  prefetch.onClaimed(
    Array.from({ length: 300 }, () => ({ ...CLAIMED, payload: 'x'.repeat(256 * 1024) })),
  )
  expect(prefetch.maxWaiting()).toBe(16)
})

test('large payloads that were decoded with their claim count by the length of their JSON', () => {
  const { prefetch, clock } = createFixture(10)
  runs(prefetch, clock, 50, 0)
  const ids = Array.from({ length: 10 }, (_, index) => `${index}`).join(',')
  const payloads = ids
    .replaceAll(/\d/g, `"${'x'.repeat(20_000)}"`)
    .replaceAll(',', RECORD_SEPARATOR)
  const nothingElse = { keys: null, unusual: null, is_truncated: false, stamps: null }
  const response = { ids, due: ids, created: ids, body_ids: ids, payloads, ...nothingElse }
  const { kind, queue, priority, lease_ms } = CLAIMED
  const defaults = { kind, queue, priority, lease_ms, options: null }
  const rows = claimedRows(response, { claim: 1, defaults, now: NOON })
  expect(rows[0]?.payload).toBeNull()
  prefetch.onClaimed(rows)
  expect(prefetch.maxWaiting()).toBe(209)
})

test('jobs whose next failure would be the last are not claimed ahead, unless they are few', () => {
  const last = { ...CLAIMED, options: '{"failures":1}' }
  const { prefetch, clock } = createFixture(10)
  runs(prefetch, clock, 50, 0)
  prefetch.onClaimed([...Array.from({ length: 199 }, () => CLAIMED), last])
  expect(prefetch.maxWaiting()).toBe(1_000)
  prefetch.onClaimed(Array.from({ length: 20 }, () => last))
  expect(prefetch.maxWaiting()).toBe(0)
})

test('a last chance is the failure before the limit of the job', () => {
  expect(isLastChance(CLAIMED)).toBe(false)
  expect(isLastChance({ ...CLAIMED, failures: 9 })).toBe(true)
  expect(isLastChance({ ...CLAIMED, options: '{"failures":2}', failures: 1 })).toBe(true)
})

function createFixture(
  concurrency: number,
  limit = 1_000,
): { prefetch: Prefetch; clock: ManualClock } {
  const clock = createManualClock(NOON)
  return { prefetch: createPrefetch({ clock, concurrency, limit }), clock }
}

/** Ten at the same time, of which the last ten keep running. */
function runs(prefetch: Prefetch, clock: ManualClock, count: number, ms: number): void {
  for (let run = 0; run < 10; run += 1) prefetch.rate.started(clock.now())
  for (let ended = 0; ended < count; ended += 1) {
    if (ended % 10 === 0) clock.advance(ms)
    prefetch.rate.ended(clock.now())
    prefetch.rate.started(clock.now())
  }
}
