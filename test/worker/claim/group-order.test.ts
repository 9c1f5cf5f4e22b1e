// @module-tag slow
import { expect, test } from 'vitest'
import type { StoredQueue } from '../../../src/core/stored-queue.ts'
import type { Turns } from '../../../src/jobs/define/turns.ts'
import { createGroupOrder } from '../../../src/worker/claim/turns/group-order.ts'
import { range } from '../../limits/replicas.ts'

/** A queue in memory. Like the statement, a claim takes one job from each group in turn. */
function model(turns: Turns, { limit = 10, ratio = 4 } = {}) {
  const groups = new Map<StoredQueue, { jobs: number; readonly cost: (run: number) => number }>()
  const used = new Map<StoredQueue, number>()
  const paused = new Set<StoredQueue>()
  const full = new Set<StoredQueue>()
  const counts = { reads: 0, runs: 0 }
  function isWaiting(name: StoredQueue): boolean {
    counts.reads += 1
    return full.has(name)
  }
  const order = createGroupOrder(turns, { kindSetCount: 1, ledgers: new Map(), isWaiting })
  const filter = { isKindSetOpen: () => true, isOpen: (name: StoredQueue) => !paused.has(name) }

  function claim(): void {
    const turn = order.nextTurn({ limit, ratio, isForBatches: false }, filter)
    if (turn === undefined) throw new Error('no group has a turn')
    const jobs = []
    for (const rank of range(turn.limit))
      for (const [queue, share] of turn.shares) {
        const group = groups.get(queue)
        if (group === undefined || rank >= share) continue
        if (group.jobs === 0) order.set(queue, [])
        if (group.jobs === 0 || jobs.length === turn.limit) continue
        const cost = group.cost((counts.runs += 1))
        group.jobs -= 1
        used.set(queue, (used.get(queue) ?? 0) + cost)
        jobs.push({ queue, options: JSON.stringify({ cost }) })
      }
    turn.record(jobs)
  }

  return {
    order,
    paused,
    full,
    counts,
    usedBy: (name: string) => used.get(name) ?? 0,
    add(
      name: string,
      cost: number | ((run: number) => number),
      { jobs = Infinity, priority = 5 } = {},
    ) {
      groups.set(name, { jobs, cost: typeof cost === 'number' ? () => cost : cost })
      order.set(name, [priority])
    },
    run(runs: number, beforeClaim?: () => void) {
      for (const end = counts.runs + runs; counts.runs < end; claim()) beforeClaim?.()
    },
  }
}

test.each([1, 10, 200])('groups get equal costs from claims of %i jobs', (limit) => {
  const m = model({ by: 'cost' }, { limit })
  m.add('large', 99)
  m.add('small', 1)
  m.add('mixed', (run) => (run % 7 === 0 ? 50 : 2))
  m.run(5_000)
  expect(Math.abs(m.usedBy('large') - m.usedBy('small'))).toBeLessThan(100)
  expect(m.usedBy('mixed') / m.usedBy('small')).toBeCloseTo(1, 0.7)
})

test.each(['idle', 'paused'])('a group saves no credit while it is %s', (state) => {
  const m = model({ by: 'cost' })
  m.add('busy', 1)
  m.add('absent', 1, { jobs: 1 })
  m.run(2)
  if (state === 'paused') m.paused.add('absent')
  m.run(1_000)
  m.paused.clear()
  m.add('absent', 1)
  m.run(100)
  expect(Math.abs(m.usedBy('absent') - 50)).toBeLessThan(10)
})

test('a group that leaves after each job keeps its debt', () => {
  const m = model({ by: 'cost' })
  m.add('small', 1)
  m.run(1_000, () => {
    m.order.set('large', [])
    m.add('large', 99, { jobs: 1 })
  })
  expect(Math.abs(m.usedBy('large') - m.usedBy('small'))).toBeLessThan(120)
})

test('an endless supply of new groups does not starve a group in debt', () => {
  const m = model({ by: 'cost' }, { limit: 1 })
  m.add('regular', 5)
  m.run(1)
  let added = 0
  m.run(1_000, () => {
    for (; added < m.counts.runs - m.usedBy('regular') / 5 + 5; added += 1)
      m.add(`order ${added}`, 5, { jobs: 1 })
  })
  expect(m.usedBy('regular') / 5).toBeGreaterThan(50)
})

test('a new group does not wait for a round of the busy ones', () => {
  const m = model({ priorityFirst: true })
  for (const index of range(500)) m.add(`busy ${index}`, 1)
  m.run(600)
  m.add('new', 1)
  m.run(20)
  expect(m.usedBy('new')).toBe(1)
})

test.each([1, 10])('three priorities share claims of %i jobs as 12:3:1', (limit) => {
  const m = model({ priorityFirst: true }, { limit })
  for (const priority of [2, 5, 8]) m.add(`p${priority}`, 1, { priority })
  m.run(1_600)
  expect(['p2', 'p5', 'p8'].map((name) => Math.round(m.usedBy(name) / 20))).toEqual([60, 15, 5])
})

test('planning a claim reads no more groups if there are more, open or full', () => {
  const [few, many] = [300, 3_000].map((count) => {
    const m = model({ priorityFirst: true, by: 'cost' })
    for (const index of range(count)) {
      m.add(`open ${index}`, 3)
      m.add(`full ${index}`, 3, { priority: 0 })
      m.full.add(`full ${index}`)
    }
    m.run(10)
    m.counts.reads = 0
    m.run(100)
    return m.counts.reads
  })
  expect(many).toBe(few)
})
