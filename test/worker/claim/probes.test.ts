import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { ClaimedRow } from '../../../src/worker/claimed-row.ts'
import { createPriorities, withRotation } from '../../../src/worker/claim/plan/fairness.ts'
import type { Priorities } from '../../../src/worker/claim/plan/fairness.ts'
import { createScanPositions } from '../../../src/worker/claim/plan/scan-positions.ts'
import { kindSetsOf, planClaim, PRIORITIES } from '../../../src/worker/claim/plan/probes.ts'
import type { ClaimPlan, ProbeSpace, Room } from '../../../src/worker/claim/plan/probes.ts'
import { inOrder } from '../../../src/worker/claim/plan/queue-turns.ts'
import {
  lowerPositions,
  recordPeek,
  recordScan,
} from '../../../src/worker/claim/plan/scan-progress.ts'

const NOW = 1_000_000
const AMPLE: Room = { freeOfKind: () => 99, freeOfQueue: () => 99 }

const plain: ProbeSpace = {
  queues: ['a', 'b'],
  kindSets: kindSetsOf([
    { name: 'y', concurrency: null },
    { name: 'x', concurrency: null },
  ]),
  queueCaps: new Map(),
}
const capped: ProbeSpace = {
  queues: ['a'],
  kindSets: kindSetsOf([
    { name: 'x', concurrency: null },
    { name: 'h', concurrency: 2 },
  ]),
  queueCaps: new Map(),
}

function plan(
  space: ProbeSpace,
  change: { room?: Room; queues?: readonly string[]; limit?: number } = {},
): ClaimPlan {
  const { room = AMPLE, queues, limit = 10 } = change
  return planClaim(space, { slots: room, positions: createScanPositions(), limit }, queues)
}

function waiting(...known: readonly number[]): Priorities {
  const claimPlan = createPriorities()
  claimPlan.learn(known.map((level) => ({ queue: 'a', level, kindSet: 0 })))
  return claimPlan
}

let rows = 0
function row(change: Partial<ClaimedRow> = {}): ClaimedRow {
  rows += 1
  return {
    job_id: `job ${String(rows).padStart(5, '0')}`,
    run: 1,
    kind: 'x',
    queue: 'a',
    priority: 5,
    failures: 0,
    due_at: NOW - 500,
    created_at: NOW - 500,
    dedup_key: null,
    lease_ms: 60_000,
    lease_ends_at: NOW + 60_000,
    payload: null,
    claim: 1,
    options: null,
    carry: null,
    ...change,
  }
}

test('kinds without a cap share a kind set, each capped kind has one of its own', () => {
  const kindSets = kindSetsOf([
    { name: 'z', concurrency: null },
    { name: 'h', concurrency: 2 },
    { name: 'a', concurrency: null },
  ])
  expect(kindSets.map(({ kinds, capped }) => ({ kinds, capped }))).toEqual([
    { kinds: ['a', 'z'], capped: false },
    { kinds: ['h'], capped: true },
  ])
})

test('a claim probes every priority of every queue, in the order of their turns', () => {
  const probes = plan(plain, { queues: ['b', 'a'] }).rows.map(({ turn, queue, level }) => [
    turn,
    queue,
    level,
  ])
  expect(probes).toEqual([
    ...PRIORITIES.map((level) => [0, 'b', level]),
    ...PRIORITIES.map((level) => [1, 'a', level]),
  ])
})

test('a claim does not probe a kind set or a queue without a free slot', () => {
  const noHeavy: Room = { ...AMPLE, freeOfKind: () => 0 }
  expect(plan(capped, { room: noHeavy }).rows.every(({ kinds }) => kinds[0] === 'x')).toBe(true)
  const noB: Room = { ...AMPLE, freeOfQueue: (queue) => (queue === 'b' ? 0 : 99) }
  expect(plan(plain, { room: noB }).rows.every(({ queue }) => queue === 'a')).toBe(true)
})

test('a probe takes no more jobs than the claim, the kind set and the queue have room for', () => {
  const room: Room = { freeOfKind: () => 3, freeOfQueue: () => 7 }
  const { rows: probes, mustCount } = plan(capped, { room, limit: 5 })
  expect(mustCount).toBe(true)
  expect(probes.find(({ kinds }) => kinds[0] === 'h')).toMatchObject({
    most: 3,
    kindSetMax: 3,
    queue_most: 5,
  })
  expect(probes.find(({ kinds }) => kinds[0] === 'x')).toMatchObject({
    most: 5,
    kindSetMax: 1_000_000,
    queue_most: 5,
  })
})

test('the rows of a claim come in the order of turn, priority, due time and id', () => {
  const ordered = [
    row({ queue: 'b', priority: 9 }),
    row({ queue: 'a', priority: 1, due_at: 9 }),
    row({ queue: 'a', priority: 2, due_at: 1, job_id: 'A' }),
    row({ queue: 'a', priority: 2, due_at: 1, job_id: 'B' }),
    row({ queue: 'a', priority: 2, due_at: 2, job_id: 'A' }),
  ]
  expect(inOrder(ordered.toReversed(), plan(plain, { queues: ['b', 'a'] }))).toEqual(ordered)
})

test('when a claim found fewer jobs than its limit, every probe has scanned to the end', () => {
  const positions = createScanPositions()
  const claimPlan = plan(plain)
  recordScan(claimPlan, [row({ due_at: NOW - 100, job_id: 'Z' })], {
    space: plain,
    positions,
    now: NOW,
    limit: 10,
  })
  const kindSet = 0
  expect(positions.of({ queue: 'a', level: 5, kindSet })).toEqual({ due: NOW - 100, id: 'Z' })
  expect(positions.of({ queue: 'b', level: 0, kindSet })).toEqual({ due: NOW - 250, id: '' })
})

test('when a claim reaches its limit, it says nothing about the probes that come after', () => {
  const positions = createScanPositions()
  const claimPlan = plan(plain, { limit: 2 })
  const claimed = [row({ due_at: 7, job_id: 'A' }), row({ due_at: 8, job_id: 'B' })]
  recordScan(claimPlan, claimed, { space: plain, positions, now: NOW, limit: 2 })
  const kindSet = 0
  const dueOf = (queue: string, level: number): number =>
    positions.of({ queue, level, kindSet }).due
  expect(dueOf('a', 4)).toBe(NOW - 250)
  expect(dueOf('a', 5)).toBe(8)
  expect(dueOf('a', 6)).toBe(Number.NEGATIVE_INFINITY)
  expect(dueOf('b', 0)).toBe(Number.NEGATIVE_INFINITY)
})

test('when priorities take turns and a claim reaches its limit, the probes of higher priorities are known to be empty', () => {
  const positions = createScanPositions()
  const claimPlan = withRotation(plan(plain, { limit: 4 }), { priorities: waiting(5, 8), ratio: 2 })
  expect(claimPlan.rotated?.queue).toBe('a')
  const claimed = [5, 8, 5, 8].map((priority, index) => row({ priority, due_at: index }))
  recordScan(claimPlan, claimed, { space: plain, positions, now: NOW, limit: 4 })
  const kindSet = 0
  const dueOf = (level: number): number => positions.of({ queue: 'a', level, kindSet }).due
  // Higher priorities than those that take turns are probed first, without a share.
  expect([0, 4].map(dueOf)).toEqual([NOW - 250, NOW - 250])
  expect([5, 8].map(dueOf)).toEqual([2, 3])
  // Lower ones were not probed.
  expect(dueOf(9)).toBe(Number.NEGATIVE_INFINITY)
})

test('a scan that found no job in a probe has reached the end of it', () => {
  const positions = createScanPositions()
  const claimPlan = plan(plain)
  recordPeek(claimPlan, [{ queue: 'a', level: 5, kindSet: 0 }], {
    space: plain,
    positions,
    now: NOW,
  })
  const kindSet = 0
  expect(positions.of({ queue: 'a', level: 5, kindSet }).due).toBe(Number.NEGATIVE_INFINITY)
  expect(positions.of({ queue: 'a', level: 8, kindSet })).toEqual({ due: NOW - 250, id: '' })
  expect(positions.of({ queue: 'b', level: 5, kindSet })).toEqual({ due: NOW - 250, id: '' })
})

test('a kind set that took as many jobs as it may keeps its position at the last one, whatever the others found', () => {
  const positions = createScanPositions()
  const claimPlan = plan(capped, { room: { ...AMPLE, freeOfKind: () => 2 } })
  const claimed = [
    row({ kind: 'h', due_at: 7, job_id: 'A' }),
    row({ kind: 'h', due_at: 8, job_id: 'B' }),
  ]
  recordScan(claimPlan, claimed, { space: capped, positions, now: NOW, limit: 10 })
  expect(positions.of({ queue: 'a', level: 5, kindSet: 1 }).due).toBe(8)
  expect(positions.of({ queue: 'a', level: 6, kindSet: 1 }).due).toBe(Number.NEGATIVE_INFINITY)
  expect(positions.of({ queue: 'a', level: 5, kindSet: 0 }).due).toBe(NOW - 250)
})

test('a row that a scan missed lowers the position of its probe alone', () => {
  const positions = createScanPositions()
  recordScan(plan(plain), [], { space: plain, positions, now: NOW, limit: 10 })
  const kindSet = 0
  const hidden = {
    queue: 'a',
    level: 3,
    kind_set: 0,
    due_at: 11,
    job_id: 'Q',
    worked: 1,
    has_groups: false,
  }
  expect(lowerPositions([hidden], positions)).toBe(true)
  expect(positions.of({ queue: 'a', level: 3, kindSet })).toEqual({ due: 11, id: 'Q' })
  expect(positions.of({ queue: 'a', level: 4, kindSet }).due).toBe(NOW - 250)
  expect(lowerPositions([{ queue: null, worked: 1, has_groups: false }], positions)).toBe(false)
})

test('no scan position ever passes a due job that could have been claimed and was not', async () => {
  const jobs = fc.array(
    fc.record({
      queue: fc.constantFrom('a', 'b'),
      priority: fc.constantFrom(0, 5, 9),
      kind: fc.constantFrom('x', 'h'),
      due_at: fc.integer({ min: NOW - 2_000, max: NOW - 300 }),
    }),
    { maxLength: 30 },
  )
  const space: ProbeSpace = { ...capped, queues: ['a', 'b'] }
  await fc.assert(
    fc.property(
      jobs,
      fc.integer({ min: 1, max: 8 }),
      fc.integer({ min: 1, max: 3 }),
      (inputs, limit, cap) => {
        const waiting = inputs.map((each) => row(each))
        const positions = createScanPositions()
        const room: Room = { ...AMPLE, freeOfKind: () => cap }
        const claimPlan = planClaim(space, { slots: room, positions, limit })
        const claimed = inOrder(claimBy(claimPlan, waiting, limit), claimPlan)
        recordScan(claimPlan, claimed, { space, positions, now: NOW, limit })
        for (const left of waiting.filter((each) => !claimed.includes(each))) {
          const kindSet = space.kindSets.findIndex(({ kinds }) => kinds.includes(left.kind))
          const mark = positions.of({ queue: left.queue, level: left.priority, kindSet })
          const isHidden =
            left.due_at < mark.due || (left.due_at === mark.due && left.job_id < mark.id)
          expect(isHidden).toBe(false)
        }
      },
    ),
  )
})

/** What the statement within caps does, in a few lines. */
function claimBy(
  claimPlan: ClaimPlan,
  waiting: readonly ClaimedRow[],
  limit: number,
): readonly ClaimedRow[] {
  const taken: ClaimedRow[] = []
  for (const probe of claimPlan.rows) {
    const due = inOrder(
      waiting.filter(
        (each) =>
          each.queue === probe.queue &&
          each.priority === probe.level &&
          probe.kinds.includes(each.kind),
      ),
      claimPlan,
    ).slice(0, probe.most)
    for (const each of due) {
      const inKindSet = taken.filter((other) => probe.kinds.includes(other.kind)).length
      if (inKindSet < probe.kindSetMax) taken.push(each)
    }
  }
  return inOrder(taken, claimPlan).slice(0, limit)
}
