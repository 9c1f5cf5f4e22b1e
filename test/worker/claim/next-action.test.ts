import { expect, test } from 'vitest'
import { isPoll, nextAction } from '../../../src/worker/claim/loop/next-action.ts'
import type { Action, Facts, LoopState } from '../../../src/worker/claim/loop/next-action.ts'

const MAIL = new Set(['mail'])
const NEXT = { dueAt: 105_000, readAt: 0, isCapped: false }
// The loop claimed from all queues 200 ms ago, and the next job is due in five seconds.
const USUAL: LoopState & Facts = {
  phase: { name: 'awake', announced: new Set() },
  wokenBy: 'event',
  next: NEXT,
  claimedAllAt: 0,
  isRescanned: true,
  now: 100_000,
  elapsed: 200,
  pollMs: 30_000,
  isSearching: false,
  untilRescan: 0,
}
type Change = Partial<typeof USUAL>

const NOTIFIED: Change = { phase: { name: 'awake', announced: MAIL } }
const CLAIMED: Change = { phase: { name: 'claimed', hasMore: false } }
const HAS_MORE: Change = { phase: { name: 'claimed', hasMore: true } }
const DRAINED: Change = { phase: { name: 'drained', untilDue: 5_000 } }
const OWES_RESCAN: Change = { ...DRAINED, isRescanned: false, untilRescan: 300 }
const checked = (untilDue: number): Change => ({
  phase: { name: 'checked', untilDue, isByCheck: true },
})

const CLAIM_ALL: Action = { type: 'claim-all', isByCheck: false }
const CHECK: Action = { type: 'check', isByCheck: true }
const READ: Action = { type: 'read-next-due' }
const BACK_OFF: Action = { type: 'back-off', rescan: false }
const sleep = (ms: number, rescan = false): Action => ({ type: 'sleep', ms, rescan })

test.each<[string, Change, Action]>([
  ['only catches up while it is full', { phase: { name: 'full' } }, { type: 'catch-up' }],
  ['claims only from an announced queue', NOTIFIED, { type: 'claim-some', queues: MAIL }],
  ['claims all if no queue is named', { phase: { name: 'awake', announced: 'all' } }, CLAIM_ALL],
  ['claims all if the next due time is unknown', { ...NOTIFIED, next: null }, CLAIM_ALL],
  ['claims all if another job is due too', { ...NOTIFIED, now: NEXT.dueAt }, CLAIM_ALL],
  ['claims all after ten seconds', { ...NOTIFIED, elapsed: 10_000 }, CLAIM_ALL],
  ['claims all if it searches for queues', { ...NOTIFIED, isSearching: true }, CLAIM_ALL],
  ['claims all if notified at a poll', { ...NOTIFIED, wokenBy: 'poll', next: null }, CLAIM_ALL],
  ['claims all when a short delay is over', { wokenBy: 'timer', now: NEXT.dueAt }, CLAIM_ALL],
  ['checks first if nothing was announced', {}, CHECK],
  ['checks first at a poll', { wokenBy: 'poll', next: null }, { type: 'check', isByCheck: false }],
  ['ignores the cache at a poll', { wokenBy: 'poll' }, CHECK],
  [
    'uses the cache if it woke to rescan',
    { wokenBy: 'timer', isRescanned: false },
    sleep(800, true),
  ],
  ['checks when the cache has expired', { wokenBy: 'timer', elapsed: 1_000 }, CHECK],
  ['claims a job that a check found', checked(0), { type: 'claim-all', isByCheck: true }],
  ['sleeps if a check found none', checked(40), sleep(40)],
  ['repeats a claim that left jobs', HAS_MORE, { type: 'repeat', rescan: true }],
  [
    'paces rescans under load',
    { ...HAS_MORE, untilRescan: 300 },
    { type: 'repeat', rescan: false },
  ],
  ['uses the cache after a claim', CLAIMED, sleep(800)],
  ['caches no longer than the poll interval', { ...CLAIMED, pollMs: 300 }, sleep(100)],
  ['wakes at the cached due time', { ...CLAIMED, now: NEXT.dueAt - 7 }, sleep(7)],
  ['reads an unknown due time', { ...CLAIMED, next: null }, READ],
  ['reads again if a cap hid jobs', { ...CLAIMED, next: { ...NEXT, isCapped: true } }, READ],
  [
    'backs off from a job that it did not get',
    { phase: { name: 'drained', untilDue: 0 } },
    BACK_OFF,
  ],
  ['sleeps until the next job is due', DRAINED, sleep(5_000)],
  ['rescans after a claim', { ...DRAINED, isRescanned: false }, sleep(5_000, true)],
  ['rescans at each poll', { ...DRAINED, wokenBy: 'poll' }, sleep(5_000, true)],
  ['does not poll while a rescan runs', { ...OWES_RESCAN, untilRescan: Infinity }, sleep(5_000)],
  ['wakes when it may rescan', { ...OWES_RESCAN, untilRescan: 30 }, sleep(30)],
  [
    'sleeps at most a second without a rescan',
    { ...OWES_RESCAN, untilRescan: 4_000 },
    sleep(1_000),
  ],
])('the loop %s', (_title, change, expected) => {
  const given = Object.freeze({ ...USUAL, ...change })
  expect(nextAction(given, given)).toEqual(expected)
})

test.each<[number, Change, boolean]>([
  [1_001, { next: null }, true],
  [1_000, {}, false],
  [1_000, { pollMs: 1_000 }, true],
  [1_000, { pollMs: 1_000, next: null }, false],
])('a sleep of %i ms with %j ends in a poll: %s', (ms, change, expected) => {
  const given = { ...USUAL, ...change }
  expect(isPoll(ms, given, given)).toBe(expected)
})
