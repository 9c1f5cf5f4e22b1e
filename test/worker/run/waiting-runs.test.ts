import { expect, test } from 'vitest'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import type { ManualClock } from '../../../src/core/time/manual-clock.ts'
import { CancelledError, LeaseLostError } from '../../../src/errors.ts'
import { createWaitingRuns } from '../../../src/worker/run/dispatch/waiting-runs.ts'
import type { WaitingRun, WaitingRuns } from '../../../src/worker/run/dispatch/waiting-runs.ts'
import { createTrackedRuns } from '../../../src/worker/lease/tracked-runs.ts'
import type { TrackedRuns } from '../../../src/worker/lease/tracked-runs.ts'
import { liveHeap } from '../../support/heap.ts'
import { NOON } from '../../support/mill.ts'

const JOBS = 50_000

interface Fixture {
  readonly waiting: WaitingRuns<WaitingRun>
  readonly clock: ManualClock
  readonly tracked: TrackedRuns
  /** The jobs that were removed without running, and whether their leases were lost. */
  readonly left: string[]
}

test('the job that waited first starts first', () => {
  const { waiting, tracked } = createFixture(['a', 'b'])
  expect([waiting.next(NOON)?.id, waiting.next(NOON)?.id, waiting.next(NOON)]).toEqual([
    'a',
    'b',
    undefined,
  ])
  expect(waiting.size).toBe(0)
  // Both are running now, and their leases are still renewed.
  expect(tracked.size).toBe(2)
})

test('the lease of a waiting job is renewed like that of a run, and it starts with the renewed lease', () => {
  const { waiting, tracked } = createFixture(['a'])
  const entry = tracked.get('a', 1)
  if (entry === undefined) throw new Error('a waiting job is not tracked')
  expect(entry.renewAt).toBe(NOON + 20_000)
  entry.leaseEndsAt = NOON + 90_000
  // By then the lease as it was claimed would be over.
  expect(waiting.next(NOON + 65_000)).toBe(entry)
})

test('a waiting job goes back rather than start when little of its lease is left', () => {
  const { waiting, left } = createFixture(['a'])
  // As after a long stop of the process: the timers of the meantime have not fired yet.
  expect(waiting.next(NOON + 50_000)).toBeUndefined()
  expect(left).toEqual(['a back'])
})

test('a waiting job that lost its lease is dropped, and a cancelled one goes back to be settled', () => {
  const { waiting, tracked, left } = createFixture(['a', 'b', 'c'])
  tracked.get('a', 1)?.abort(new LeaseLostError('a', 1))
  tracked.get('b', 1)?.abort(new CancelledError('b', null))
  expect(left).toEqual(['a lost', 'b back'])
  expect(waiting.next(NOON)?.id).toBe('c')
  expect(tracked.size).toBe(1)
})

test('a cancel or a lost lease after a job has started changes nothing for those that wait', () => {
  const { waiting, tracked, left } = createFixture(['a'])
  const entry = tracked.get('a', 1)
  waiting.next(NOON)
  entry?.abort(new LeaseLostError('a', 1))
  expect(left).toEqual([])
  expect(waiting.size).toBe(0)
})

test('a job that waited half a second goes back, later ones later', () => {
  const { waiting, clock, left } = createFixture(['a'])
  clock.advance(300)
  waiting.add(run('b', waiting))
  clock.advance(200)
  expect(left).toEqual(['a back'])
  clock.advance(500)
  expect(left).toEqual(['a back', 'b back'])
  expect(clock.timers).toBe(0)
})

test('when no job waits, no timer is left', () => {
  const { waiting, clock } = createFixture(['a'])
  waiting.next(NOON)
  waiting.next(NOON)
  expect(clock.timers).toBe(0)
  waiting.add(run('b', waiting))
  waiting.putBack(() => true)
  expect(clock.timers).toBe(0)
  waiting.add(run('c', waiting))
  expect(clock.timers).toBe(1)
})

test('while jobs always wait, nothing is kept of those that started', { tags: ['slow'] }, () => {
  const { waiting, tracked } = createFixture(['first'])
  const early = liveHeap()
  for (let number = 0; number < JOBS; number += 1) {
    waiting.add(run(`job ${number}`, waiting))
    const first = waiting.next(NOON)
    if (first !== undefined) tracked.remove(first)
  }
  expect(waiting.size).toBe(1)
  // It would be 400 bytes if each were kept; their payloads come on top.
  expect((liveHeap() - early) / JOBS).toBeLessThan(30)
})

function createFixture(ids: readonly string[]): Fixture {
  const clock = createManualClock(NOON)
  const tracked = createTrackedRuns()
  const left: string[] = []
  const waiting = createWaitingRuns<WaitingRun>({
    clock,
    onDropped(gone, isLost) {
      tracked.remove(gone)
      left.push(`${gone.id} ${isLost ? 'lost' : 'back'}`)
    },
  })
  for (const id of ids) {
    const entry = run(id, waiting)
    tracked.add(entry)
    waiting.add(entry)
  }
  return { waiting, clock, tracked, left }
}

function run(id: string, waiting: WaitingRuns<WaitingRun>): WaitingRun {
  return {
    id,
    run: 1,
    leaseMs: 60_000,
    leaseEndsAt: NOON + 60_000,
    renewAt: NOON + 20_000,
    isWaiting: false,
    isEnded: false,
    isLeaseLost: false,
    abandon: () => undefined,
    abort(reason) {
      waiting.drop(this, reason instanceof LeaseLostError)
    },
  }
}
