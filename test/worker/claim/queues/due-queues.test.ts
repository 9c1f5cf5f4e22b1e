import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { createManualClock } from '../../../../src/core/time/manual-clock.ts'
import { createDueQueues } from '../../../../src/worker/claim/discovery/due-queues.ts'
import type { DueQueues, QueueResult } from '../../../../src/worker/claim/discovery/due-queues.ts'
import { createDueTimes } from '../../../../src/worker/claim/discovery/due-times.ts'
import { NOON } from '../../../support/mill.ts'
import { joinQueue, storedText } from '../../../../src/core/stored-queue.ts'

const BUDGET = { queues: 99, probes: 99 }
const ANY = (): boolean => true
const EMPTY: QueueResult = { returnedJobs: false, empty: new Set([0]) }
const MORE: QueueResult = { returnedJobs: true, empty: new Set() }

function queueOrder(due: DueQueues): string {
  return due.next(BUDGET, ANY).map(storedText).join(' ')
}

test('queues come in the order of their due times, those of one time together', async () => {
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: 0, max: 20 })), (instants) => {
      const times = createDueTimes()
      for (const due of instants) times.add(due, String(due))
      const sorted = instants.toSorted((a, b) => a - b).map(String)
      expect(times.first).toBe(instants.length === 0 ? null : Math.min(...instants))
      const early = times.until(9)
      expect(early).toEqual(sorted.filter((due) => Number(due) <= 9))
      expect([...early, ...times.until(99)]).toEqual(sorted)
      expect(times.first).toBe(null)
    }),
  )
})

test('a queue whose jobs were claimed goes behind the others, one that was not reached keeps its position', () => {
  const due = createDueQueues(createManualClock(NOON), 1)
  for (const queue of ['a', 'b', 'c']) due.add(queue, NOON)
  due.beginScan()
  due.scanned(
    new Map([
      ['a', MORE],
      ['b', { returnedJobs: false, empty: new Set() }],
    ]),
  )
  expect(queueOrder(due)).toBe('b c a')
  expect([...due.busy]).toEqual(['a'])
  due.scanned(new Map([['a', EMPTY]]))
  expect(queueOrder(due)).toBe('b c')
  expect([...due.busy]).toEqual([])
  expect(due.takeEmptied(9)).toEqual(['a'])
})

test('a notification that arrives during a claim still counts after the response', () => {
  const due = createDueQueues(createManualClock(NOON), 1)
  due.add('a', NOON)
  due.add('b', NOON)
  due.beginScan()
  due.add('a', NOON)
  due.scanned(
    new Map([
      ['a', EMPTY],
      ['b', EMPTY],
    ]),
  )
  expect(queueOrder(due)).toBe('a')
})

test('a queue joins the others when its first job is due', () => {
  const clock = createManualClock(NOON)
  const due = createDueQueues(clock, 1)
  expect([NOON + 20, NOON + 10, NOON + 30].map((at) => due.add('a', at))).toEqual([
    true,
    true,
    false,
  ])
  expect(due.add('never', Number.POSITIVE_INFINITY)).toBe(false)
  expect(due.nextDue).toBe(NOON + 10)
  expect(queueOrder(due)).toBe('')
  clock.advance(10)
  expect(queueOrder(due)).toBe('a')
})

test('a queue whose kinds are at their caps keeps its position until they have room', () => {
  const due = createDueQueues(createManualClock(NOON), 2)
  due.add('a', NOON)
  due.beginScan()
  // The second kind set had no free slot, and was not probed.
  due.scanned(new Map([['a', EMPTY]]))
  expect(due.next(BUDGET, (_queue, probes) => probes.includes(0))).toEqual([])
  expect(due.next(BUDGET, (_queue, probes) => probes.includes(1))).toEqual(['a'])
})

test('a search narrows the probes of a group, unless the group is announced meanwhile', () => {
  const due = createDueQueues(createManualClock(NOON), 4)
  const [early, late] = [joinQueue('api', 'early'), joinQueue('api', 'late')]
  const names = [joinQueue('api', 'quiet'), early, late]
  for (const name of names) due.add(name, NOON)
  due.beginSearch()
  due.add(early, NOON)
  for (const name of names.toReversed()) for (const probe of [1, 3]) due.add(name, NOON, [probe])
  due.add(late, NOON)
  expect(names.map((name) => due.probesOf(name).join(''))).toEqual(['13', '0123', '0123'])
  expect(due.next(BUDGET, ANY)).toEqual(names)
})
