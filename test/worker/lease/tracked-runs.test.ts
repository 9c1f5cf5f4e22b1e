import { expect, test } from 'vitest'
import { createTrackedRuns } from '../../../src/worker/lease/tracked-runs.ts'
import type { TrackedRun } from '../../../src/worker/lease/tracked-runs.ts'
import { NOON } from '../../support/mill.ts'

function run(id: string, number = 1): TrackedRun {
  const lease = { leaseMs: 60_000, leaseEndsAt: NOON + 60_000, renewAt: NOON + 20_000 }
  return {
    id,
    run: number,
    ...lease,
    isEnded: false,
    isLeaseLost: false,
    abandon: () => undefined,
    abort: () => undefined,
  }
}

test('every run that is still alive is tracked, however many started and ended meanwhile', () => {
  const tracked = createTrackedRuns()
  const stays = Array.from({ length: 50 }, (_, index) => run(`stays ${index}`))
  for (const each of stays) tracked.add(each)
  for (let number = 0; number < 20_000; number += 1) {
    const each = run(`goes ${number}`)
    tracked.add(each)
    tracked.remove(each)
  }
  expect([...tracked.all()]).toEqual(stays)
  expect(tracked.get('stays 7', 1)).toBe(stays[7])
  expect(tracked.has('goes 19999', 1)).toBe(false)
})

test('a run that is tracked already is not added again, and another run of its job is tracked beside it', () => {
  const tracked = createTrackedRuns()
  const lost = run('a')
  const again = run('a', 2)
  expect([tracked.add(lost), tracked.add(run('a')), tracked.add(again)]).toEqual([
    true,
    false,
    true,
  ])
  expect([tracked.get('a', 1), tracked.get('a', 2), tracked.size]).toEqual([lost, again, 2])
  tracked.remove(lost)
  expect([tracked.has('a', 1), tracked.get('a', 2)]).toEqual([false, again])
})
