import { expect, test } from 'vitest'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import type { Lane } from '../../../src/database/connections/executor.ts'
import { createLostClaims } from '../../../src/worker/maintenance/lost-claims.ts'
import type { LostClaims } from '../../../src/worker/maintenance/lost-claims.ts'

const SEEK_MS = 60_000
const clock = createManualClock(1_000_000)

/** A database that holds no lease of a lost claim. */
const nothingFound: Lane = {
  ready: async () => {},
  run: async () => [],
  transaction: () => Promise.reject(new Error('strays make no transactions')),
  close: async () => {},
}

function noStrays(): LostClaims {
  return createLostClaims({
    worker: 'host:1:a',
    clock,
    lane: nothingFound,
    seekMs: SEEK_MS,
    hintUntil: () => 'infinity',
  })
}

test('a claim is in progress until its response arrives, and leaves nothing behind', async () => {
  const sought = noStrays()
  sought.begin(1)
  expect(sought.isUnderWay(1)).toBe(true)
  sought.answered(1)
  expect(sought.isUnderWay(1)).toBe(false)
  expect(sought.areSought).toBe(false)
})

test('jobs of a claim whose response was lost are searched for until one lease has passed', async () => {
  const sought = noStrays()
  sought.lost(2, sought.begin(2))
  expect(sought.isUnderWay(2)).toBe(false)
  await sought.returnAll()
  expect(sought.areSought).toBe(true)
  clock.advance(SEEK_MS + 1)
  await sought.returnAll()
  expect(sought.areSought).toBe(false)
})
