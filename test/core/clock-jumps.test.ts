import { describe, expect, test } from 'vitest'
import { machine } from '../support/machine.ts'

const HOURS = 2 * 3_600_000

const here = machine()

/** A server that is ahead of the machine responds at once. */
function sample(ahead: number): void {
  here.clock.observe({
    sentAt: here.monotonic,
    receivedAt: here.monotonic,
    databaseTime: here.wall + ahead,
  })
}

/** The server reports this offset every five seconds, for `ms`. */
function reportFor(ms: number, ahead: number): void {
  for (let left = ms; left > 0; left -= 5_000) {
    expect(here.clock.needsSample()).toBe(false)
    here.passAwake(5_001)
    expect(here.clock.needsSample()).toBe(true)
    sample(ahead)
  }
}

describe('a jump of the server clock', () => {
  test.each([HOURS, -HOURS])('by %d ms, is not followed while it may be an error', (leap) => {
    sample(0)
    sample(leap)
    reportFor(25_000, leap)
    expect(here.clock.now()).toBe(here.wall)
    expect(here.clock.aheadMs).toBe(0)
    sample(0)
    sample(leap)
    reportFor(25_000, leap)
    expect(here.clock.now()).toBe(here.wall)
    expect(here.clock.clockJumps).toBe(0)
  })

  test.each([HOURS, -HOURS])('by %d ms, is followed after half a minute', (leap) => {
    sample(0)
    here.clock.now()
    sample(leap)
    reportFor(30_000, leap)
    expect(here.clock.now()).toBe(here.wall + leap)
    expect(here.clock.aheadMs).toBe(0)
    expect(here.clock.clockJumps).toBe(1)
    here.passAwake(5)
    expect(here.clock.now()).toBe(here.wall + leap)
  })

  test('is not followed after a reconnect either', () => {
    sample(0)
    here.clock.invalidate()
    sample(HOURS)
    expect(here.clock.now()).toBe(here.wall)
  })

  test('is distinguished from slow drift, however large the drift becomes', () => {
    for (let ahead = 0; ahead <= 30_000; ahead += 1_000) sample(ahead)
    expect(here.clock.needsSample()).toBe(false)
    expect(here.clock.clockJumps).toBe(0)
    for (let count = 0; count < 8; count += 1) sample(30_000)
    expect(here.clock.now()).toBe(here.wall + 30_000)
  })

  test('is distinguished from a response that took 25 s: the clock does not go back', () => {
    sample(3_000)
    const request = { sentAt: here.monotonic, databaseTime: here.wall + 3_000 }
    here.passAwake(25_000)
    const before = here.clock.now()
    here.clock.observe({ ...request, receivedAt: here.monotonic })
    expect(here.clock.now()).toBe(before)
    expect(here.clock.clockJumps).toBe(0)
  })

  test('is distinguished from samples that differ by their round trip: the clock never goes back', () => {
    let before = 0
    for (const took of [300, 20, 400, 2, 90]) {
      for (const readAfter of [0, took]) {
        const request = { sentAt: here.monotonic, databaseTime: here.wall + readAfter }
        here.passAwake(took)
        here.clock.observe({ ...request, receivedAt: here.monotonic })
        expect(here.clock.now()).toBeGreaterThanOrEqual(before)
        before = here.clock.now()
        here.clock.invalidate()
      }
    }
  })

  test('is followed at once if the machine slept for the same time', () => {
    sample(0)
    here.wall += HOURS
    here.slept += HOURS
    sample(0)
    expect(here.clock.now()).toBe(here.wall)
  })

  test('is not followed if the clock of the same machine jumps with it', () => {
    sample(0)
    here.wall += HOURS
    sample(0)
    expect(here.clock.now()).toBe(here.wall - HOURS)
  })

  test('may be in the first sample: until it is confirmed the clock reports the possible error', () => {
    sample(HOURS)
    expect(here.clock.now()).toBe(here.wall + HOURS)
    expect(here.clock.aheadMs).toBe(HOURS)
    reportFor(30_000, HOURS)
    expect(here.clock.aheadMs).toBe(0)
  })

  test('is undone at once when the server agrees with the machine again', () => {
    sample(HOURS)
    here.clock.now()
    here.passAwake(5_001)
    sample(0)
    expect(here.clock.now()).toBe(here.wall)
    expect(here.clock.aheadMs).toBe(0)
  })
})
