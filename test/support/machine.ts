import os from 'node:os'
import { afterEach, beforeEach, vi } from 'vitest'
import { createDatabaseClock } from '../../src/core/time/clock.ts'
import type { DatabaseClock } from '../../src/core/time/clock.ts'
import { NOON } from './mill.ts'

/**
 * The simulated clocks of a machine, and the client's clock on top of them. They are reset for each
 * test.
 */
export interface Machine {
  wall: number
  monotonic: number
  /** How long it slept: uptime includes that, monotonic time does not. */
  slept: number
  readonly clock: DatabaseClock
  /** Time passes as in a suspended process: no timer fires. */
  pass(ms: number): void
  /** Time passes as in a running process: the clock's own timer fires. */
  passAwake(ms: number): void
}

const STEP_MS = 500

export function machine(): Machine {
  let clock: DatabaseClock | undefined
  const state: Machine = {
    wall: NOON,
    monotonic: 0,
    slept: 0,
    get clock() {
      if (clock === undefined) throw new Error('the clock exists only inside a test')
      return clock
    },
    pass(ms) {
      state.wall += ms
      state.monotonic += ms
    },
    passAwake(ms) {
      for (let left = ms; left > 0; left -= STEP_MS) {
        state.pass(Math.min(STEP_MS, left))
        vi.advanceTimersByTime(Math.min(STEP_MS, left))
      }
    },
  }
  beforeEach(() => {
    Object.assign(state, { wall: NOON, monotonic: 1_000, slept: 0 })
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'setTimeout', 'clearTimeout'] })
    vi.spyOn(Date, 'now').mockImplementation(() => state.wall)
    vi.spyOn(performance, 'now').mockImplementation(() => state.monotonic)
    vi.spyOn(os, 'uptime').mockImplementation(() => (state.monotonic + state.slept) / 1_000)
    clock = createDatabaseClock(NOON - state.monotonic, globalThis)
  })
  afterEach(() => {
    clock?.close()
    vi.restoreAllMocks()
    vi.useRealTimers()
  })
  return state
}
