import { expect, test } from 'vitest'
import { claimerOn } from '../../support/claimer.ts'
import { executorOn } from '../../support/executor.ts'
import { beforeEach, workingFor } from '../../support/lane.ts'
import { manualSetup } from '../../support/mill.ts'

test.each([
  { isListening: true, pause: 10_000 },
  { isListening: false, pause: 2_000 },
])(
  'after scans for missed jobs that took 100 ms the next one is $pause ms away where isListening is $isListening',
  async ({ isListening, pause }) => {
    await using t = await manualSetup()
    const { clock } = t
    await using executor = await executorOn(t, clock)
    const lane = workingFor(executor.lane('maintenance'), 100)
    const claims = claimerOn(executor, 'visit', {
      isListening: () => isListening,
      scanLane: beforeEach(lane, () => Promise.resolve(clock.advance(100))),
    })
    await claims.claim()
    for (let scan = 0; scan < 3; scan += 1) await claims.rescan()
    expect(claims.untilRescan()).toBe(pause)
    // Hints may have been missed.
    claims.requestRescan()
    expect(claims.untilRescan()).toBe(0)
  },
)

test('scans that waited long for a connection delay the next one by no more than a second', async () => {
  await using t = await manualSetup()
  const { clock } = t
  await using executor = await executorOn(t, clock)
  const claims = claimerOn(executor, 'visit', {
    scanLane: beforeEach(executor.lane('maintenance'), () => Promise.resolve(clock.advance(900))),
  })
  await claims.claim()
  for (let scan = 0; scan < 4; scan += 1) {
    await claims.rescan()
    expect(claims.untilRescan()).toBe(1_000)
  }
})

test('a resync during a scan for missed jobs starts another one', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t, t.clock)
  const claims = claimerOn(executor, 'visit', {
    scanLane: beforeEach(executor.lane('maintenance'), () => {
      if (isFirst) claims.requestRescan()
      isFirst = false
      return Promise.resolve()
    }),
  })
  let isFirst = true
  await claims.claim()
  await claims.rescan()
  expect(claims.untilRescan()).toBe(0)
  await claims.rescan()
  expect(claims.untilRescan()).toBeGreaterThan(0)
})
