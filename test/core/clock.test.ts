import * as fc from 'fast-check'
import { describe, expect, test, vi } from 'vitest'
import { offsetOf, bestSample } from '../../src/core/time/clock.ts'
import type { ClockSample } from '../../src/core/time/clock.ts'
import { machine } from '../support/machine.ts'
import { NOON } from '../support/mill.ts'

const here = machine()

/** A sample that took `roundTrip`, read half way by a database `ahead` of this machine. */
function sample(ahead: number, roundTrip = 0): void {
  const sentAt = here.monotonic
  here.pass(roundTrip)
  here.clock.observe({
    sentAt,
    receivedAt: here.monotonic,
    databaseTime: here.wall - roundTrip / 2 + ahead,
  })
}

describe('the offset', () => {
  const samples: fc.Arbitrary<ClockSample[]> = fc.array(
    fc
      .tuple(fc.nat(1e9), fc.nat(60_000), fc.nat(2e9))
      .map(([sentAt, took, databaseTime]) => ({ sentAt, receivedAt: sentAt + took, databaseTime })),
    { minLength: 1, maxLength: 8 },
  )

  test("is the database's time minus the middle of the round trip", () => {
    expect(offsetOf({ sentAt: 100, receivedAt: 140, databaseTime: 5_000 })).toBe(4_880)
  })

  test('is wrong by at most half the round trip, whenever the database read its clock', async () => {
    await fc.assert(
      fc.property(fc.nat(60_000), fc.double({ min: 0, max: 1, noNaN: true }), (took, share) => {
        const truth = 7_000_000
        const offset = offsetOf({ sentAt: 0, receivedAt: took, databaseTime: truth + took * share })
        expect(Math.abs(offset - truth)).toBeLessThanOrEqual(took / 2 + 1e-6)
      }),
    )
  })

  test('is taken from the sample with the shortest round trip, the first of several', async () => {
    await fc.assert(
      fc.property(samples, (all) => {
        const best = bestSample(all)
        const took = all.map((each) => each.receivedAt - each.sentAt)
        expect(all.indexOf(best)).toBe(took.indexOf(Math.min(...took)))
      }),
    )
  })
})

describe('now', () => {
  test("is the database's time after the first sample, whatever this machine's clock says", () => {
    sample(300_000)
    expect(here.clock.now()).toBe(NOON + 300_000)
    here.pass(5_000)
    expect(here.clock.now()).toBe(NOON + 305_000)
  })

  test('is in whole milliseconds', () => {
    sample(0.7)
    here.pass(0.6)
    expect(here.clock.now()).toBe(NOON + 1)
  })

  test('follows the best of the last eight samples', () => {
    sample(1_000, 4)
    sample(9_000, 100)
    expect(here.clock.now()).toBe(here.wall + 1_000)
    expect(here.clock.errorMs).toBe(2)
    for (let count = 0; count < 7; count += 1) sample(9_000, 100)
    expect(here.clock.now()).toBe(here.wall + 9_000)
    expect(here.clock.errorMs).toBe(50)
  })

  test('never goes back: it stands still until a smaller offset has caught up', () => {
    sample(10_000, 10)
    const first = here.clock.now()
    sample(8_000, 0)
    expect(here.clock.now()).toBe(first)
    here.pass(1_999)
    expect(here.clock.now()).toBe(first)
    here.pass(2)
    expect(here.clock.now()).toBe(first + 1)
  })

  test('reports how far it is ahead until then', () => {
    // The response took no time, the request all of it.
    sample(200, 400)
    expect(here.clock.aheadMs).toBe(200)
    here.clock.now()
    sample(0, 2)
    expect(here.clock.aheadMs).toBeCloseTo(198 + 1)
    expect(here.clock.errorMs).toBe(1)
    here.pass(100)
    expect(here.clock.now() - here.clock.aheadMs).toBeCloseTo(here.wall - 1)
    here.pass(100)
    expect(here.clock.aheadMs).toBe(1)
  })

  test.each([-3_500, 0, 3_500])(
    'is never set ahead by a sample from a stalled network: database responded %d ms from the middle',
    (where) => {
      sample(where, 7_000)
      expect(here.clock.aheadMs).toBe(0)
      expect(here.clock.now()).toBe(here.wall + where - 3_500)
      expect(here.clock.errorMs).toBe(7_000)
      sample(0, 2)
      expect(here.clock.now()).toBe(here.wall)
      expect(here.clock.aheadMs).toBe(1)
    },
  )

  test('is never behind by more than it reports', () => {
    sample(-3_500, 7_000)
    expect(here.wall - here.clock.now()).toBeLessThanOrEqual(here.clock.errorMs)
  })

  test("does not follow the machine's wall clock when that is set", () => {
    sample(0)
    here.wall += 3_600_000
    expect(here.clock.now()).toBe(NOON)
  })
})

describe('a sample is needed', () => {
  test('before the first statement, and not after it', () => {
    expect(here.clock.needsSample()).toBe(true)
    sample(0)
    expect(here.clock.needsSample()).toBe(false)
  })

  test('again twice and after five seconds if the database is slow, since one direction may have taken all the time', () => {
    const sampleThatTook = (ms: number): void =>
      here.clock.observe({
        sentAt: here.monotonic - ms,
        receivedAt: here.monotonic,
        databaseTime: here.wall - ms / 2,
      })
    sampleThatTook(600)
    expect(here.clock.needsSample()).toBe(true)
    sampleThatTook(700)
    expect(here.clock.needsSample()).toBe(true)
    sampleThatTook(800)
    expect(here.clock.needsSample()).toBe(false)
    here.passAwake(5_001)
    expect(here.clock.needsSample()).toBe(true)
    sampleThatTook(8)
    here.passAwake(5_001)
    expect(here.clock.needsSample()).toBe(false)
    expect(here.clock.clockJumps).toBe(0)
  })

  test('again after a second if a busy process has read the first response late', () => {
    here.pass(200)
    here.clock.observe({
      sentAt: here.monotonic - 200,
      receivedAt: here.monotonic,
      databaseTime: here.wall - 199,
    })
    expect(here.clock.now()).toBe(here.wall - 99)
    expect(here.clock.needsSample()).toBe(false)
    here.passAwake(1_001)
    expect(here.clock.needsSample()).toBe(true)
    sample(0)
    expect(here.clock.now()).toBe(here.wall)
    here.passAwake(1_001)
    expect(here.clock.needsSample()).toBe(false)
  })

  test('every second while the process stays busy, but only for 20 seconds', () => {
    const start = here.monotonic
    do {
      sample(0, 100)
      here.passAwake(1_001)
    } while (here.clock.needsSample())
    expect(Math.round((here.monotonic - start) / 1_000)).toBe(21)
    expect(here.clock.clockJumps).toBe(0)
  })

  test('when the last one is older than a minute', () => {
    sample(0)
    here.passAwake(60_000)
    expect(here.clock.needsSample()).toBe(false)
    here.passAwake(1)
    expect(here.clock.needsSample()).toBe(true)
    expect(here.clock.clockJumps).toBe(0)
  })

  test.each([201, -201])(
    "when the machine's two clocks differ by %d ms: it slept, or its clock was set",
    (ms) => {
      sample(0)
      here.wall += ms
      expect(here.clock.needsSample()).toBe(true)
      expect(here.clock.clockJumps).toBe(1)
    },
  )

  test.each([199, -199])('but not when they differ by %d ms', (ms) => {
    sample(0)
    here.wall += ms
    expect(here.clock.needsSample()).toBe(false)
    expect(here.clock.clockJumps).toBe(0)
  })

  test('when the process was stopped for more than a second: both clocks advanced, the timer did not', () => {
    sample(0)
    here.pass(1_300)
    expect(here.clock.needsSample()).toBe(true)
    expect(here.clock.clockJumps).toBe(1)
  })

  test('after a reconnect, which counts as one possible clock jump', () => {
    sample(0)
    here.clock.invalidate()
    here.clock.invalidate()
    expect(here.clock.needsSample()).toBe(true)
    expect(here.clock.clockJumps).toBe(1)
  })

  test('after a sleep, which also drops the older samples, since their offsets may be wrong', () => {
    sample(1_000, 0)
    here.wall += 60_000
    here.slept += 60_000
    expect(here.clock.needsSample()).toBe(true)
    sample(2_000, 100)
    expect(here.clock.now()).toBe(here.wall + 2_000)
  })

  test('when a timer notices that the clock was set, without any statement', () => {
    sample(0)
    here.wall += 5_000
    vi.advanceTimersByTime(1_000)
    expect(here.clock.clockJumps).toBe(1)
  })

  test("when a stopped process resumes, even before the clock's own timer fires", () => {
    sample(0)
    here.pass(1_300)
    expect(here.clock.clockJumps).toBe(1)
    expect(here.clock.needsSample()).toBe(true)
  })
})

describe('after', () => {
  test('calls back once, and not after it was cancelled', () => {
    const called: string[] = []
    here.clock.after(100, () => called.push('once'))
    here.clock.after(100, () => called.push('never'))()
    vi.advanceTimersByTime(1_000)
    expect(called).toEqual(['once'])
  })

  test('clamps waits that are too long for a timer to its maximum, never to zero', () => {
    const called: string[] = []
    // Its tick would fire two million times.
    here.clock.close()
    here.clock.after(Number.MAX_SAFE_INTEGER, () => called.push('late'))
    here.clock.after(-5, () => called.push('at once'))
    vi.advanceTimersByTime(10)
    expect(called).toEqual(['at once'])
    vi.advanceTimersByTime(2 ** 31 - 1)
    expect(called).toEqual(['at once', 'late'])
  })
})
