import { expect, test } from 'vitest'
import { createLaneSpread } from '../../src/database/connections/lane-spread.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { Quota } from '../../src/worker/claim/capacity/quota.ts'
import type { Share } from '../../src/worker/claim/capacity/quota.ts'

/** Members of one database that wait for slots. */
function addWaiters(quota: Quota, length: number, turns = new Set<Share>()): Share[] {
  return Array.from({ length }, () => {
    const share = quota.shareOf({
      wanted: new Set(),
      granted: new Set(),
      hasJobs: true,
      hasMore: false,
      isSlow: () => false,
      onChanged: () => undefined,
      onServed: () => undefined,
    })
    share.turns = turns
    want(share)
    return share
  })
}

function want(share: Share): void {
  share.owner.wanted.add(share)
  share.balance()
}

const createSlots = (maxTurnSize: number): Quota =>
  new Quota(
    () => 100,
    () => maxTurnSize,
  )
const roomsOf = (shares: Iterable<Share>): number[] => [...shares].map(({ room }) => room)

test('four busy members claim many jobs each, and none has a second turn before all had one', () => {
  const quota = createSlots(250)
  const members = addWaiters(quota, 200)
  const order: number[] = []
  while (order.length < 400) {
    const served = quota.distribute()
    expect(roomsOf(served)).toEqual([25, 19, 14, 11])
    for (const share of served) {
      order.push(members.indexOf(share))
      share.count(share.room)
      share.count(-share.taken)
      want(share)
    }
  }
  expect(order).toEqual([...members.keys(), ...members.keys()])
})

test('long jobs get equal parts of the slots', () => {
  const quota = createSlots(0)
  addWaiters(quota, 50)
  expect(roomsOf(quota.distribute())).toEqual([2, 2, 2, 2])
})

test('a member without a backlog, or in another database, does not wait for a turn', () => {
  const quota = createSlots(250)
  const turns = new Set<Share>()
  addWaiters(quota, 10, turns)
  quota.distribute()
  for (const { owner } of addWaiters(quota, 1, turns)) owner.hasJobs = false
  expect(quota.distribute().size).toBe(1)
  addWaiters(quota, 1)
  expect(quota.distribute().size).toBe(1)
})

test('an expired reservation ends its turn', () => {
  const quota = createSlots(250)
  addWaiters(quota, 10)
  const [first] = quota.distribute()
  expect(quota.distribute().size).toBe(0)
  first?.expire()
  first?.balance()
  expect(quota.distribute().size).toBe(1)
})

test('members use more lanes only while their calls keep queueing', () => {
  const spread = createLaneSpread(4)
  const members = Array.from({ length: 40 }, (_, index) => createNamespace(`tenant_${index}`, ''))
  const call = (running: number): number[] => members.map((member) => spread(member, running))
  expect(new Set(members.map((member, index) => spread(member, index % 3)))).toEqual(new Set([0]))
  call(3)
  const lanes = call(3)
  expect(new Set(lanes)).toEqual(new Set([0, 1, 2, 3]))
  expect(call(1)).toEqual(lanes)
  call(0)
  expect(new Set(call(1))).toEqual(new Set([0]))
})
