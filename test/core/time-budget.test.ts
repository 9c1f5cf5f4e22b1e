import { expect, test } from 'vitest'
import { createManualClock } from '../../src/core/time/manual-clock.ts'
import { createTimeBudget } from '../../src/core/time/time-budget.ts'

test('no step starts that would end too late, if it takes as long as the last one', () => {
  const clock = createManualClock(0)
  const time = createTimeBudget(clock, 1_000)
  clock.advance(300)
  expect(time.isOver()).toBe(false)
  clock.advance(350)
  expect(time.isOver()).toBe(false)
  clock.advance(100)
  expect(time.isOver()).toBe(false)
  clock.advance(200)
  expect(time.isOver()).toBe(true)
})

test('without a limit the time is never over', () => {
  const clock = createManualClock(0)
  const time = createTimeBudget(clock, Infinity)
  clock.advance(1e9)
  expect(time.isOver()).toBe(false)
})
