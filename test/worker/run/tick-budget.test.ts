import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { createTickBudget } from '../../../src/worker/run/dispatch/tick-budget.ts'
import type { TickBudget } from '../../../src/worker/run/dispatch/tick-budget.ts'

function startAll(budget: TickBudget, at: (count: number) => number): number {
  let count = 0
  for (; budget.canStart && count < 1_000; count += 1) budget.started(at(count))
  return count
}

const slow = (count: number): number => count * 5

test('a tick of the event loop starts as many runs as there are slots, and more in its first milliseconds', () => {
  expect(startAll(createTickBudget({ concurrency: 20, onNextTick: () => undefined }), slow)).toBe(
    20,
  )
  const budget = createTickBudget({ concurrency: 20, onNextTick: () => undefined })
  expect(startAll(budget, (count) => count / 10)).toBe(51)
})

test('the next tick starts as many again', async () => {
  let turns = 0
  const budget = createTickBudget({
    concurrency: 20,
    onNextTick: () => {
      turns += 1
    },
  })
  startAll(budget, slow)
  await nextTurn()
  expect(turns).toBe(1)
  expect(startAll(budget, slow)).toBe(20)
})
