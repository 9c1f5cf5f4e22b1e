import { expect, test } from 'vitest'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import type { Claim, Claimer } from '../../../src/worker/claim/claimer-types.ts'
import { createClaimLoop } from '../../../src/worker/claim/loop/claim-loop.ts'
import type { ClaimLoopOptions } from '../../../src/worker/claim/loop/claim-loop.ts'
import { createSlots } from '../../../src/worker/claim/capacity/slots.ts'
import type { Slots } from '../../../src/worker/claim/capacity/slots.ts'
import { createRescans } from '../../../src/worker/claim/discovery/rescans.ts'
import { createWakeup } from '../../../src/worker/claim/loop/wakeup.ts'
import { CLAIMED } from '../../support/claimed-row.ts'
import { NOON } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

test('the next claim is sent before the runs of the last are created, and counts their slots and sizes', async () => {
  const free = createSlots({ concurrency: 3, kinds: new Map(), queueCaps: new Map() })
  const log: string[] = []
  const responses: readonly Claim[] = [
    { jobs: [CLAIMED, CLAIMED], hasMore: true },
    { jobs: [CLAIMED], hasMore: false },
  ]
  let claims = 0
  const claim = (): Promise<Claim> => {
    log.push(`claim of ${free.free()}`)
    const response = responses[claims] ?? NOTHING
    claims += 1
    return Promise.resolve(response)
  }
  const loop = createClaimLoop({
    ...createOptions(claim, free),
    onClaimed: (rows) => log.push(`counted ${rows.length}`),
    dispatch(rows) {
      log.push(`took ${rows.length}`)
      if (claims === 2) loop.stop()
    },
  })
  await loop.run()
  expect(log).toEqual(['claim of 3', 'counted 2', 'claim of 1', 'took 2', 'counted 1', 'took 1'])
})

test('a freed slot wakes a worker that found all its slots taken when it was about to claim', async () => {
  let maxWaiting = 10
  const free = createSlots({ ...ONE_SLOT, ahead: () => maxWaiting })
  free.take('visit', 'default')
  let claims = 0
  const options = createOptions(() => {
    claims += 1
    // The run takes longer than expected: the worker claims nothing ahead any more.
    maxWaiting = 0
    return Promise.resolve(NOTHING)
  }, free)
  const loop = createClaimLoop(options)
  const running = loop.run()
  await until(() => options.wakeup.isIdle)
  expect(claims).toBe(1)
  free.release('visit', 'default')
  options.wakeup.slotFreed()
  await until(() => claims === 2)
  loop.stop()
  await running
})

test('when notifications may have been missed, the worker searches for their jobs at once', () => {
  const options = createOptions(() => Promise.resolve(NOTHING), createSlots(ONE_SLOT))
  let rescans = 0
  const claimer = { ...options.claimer, requestRescan: () => void (rescans += 1) }
  const loop = createClaimLoop({ ...options, claimer })
  loop.onHint({ type: 'due', queue: 'default', dueAt: NOON })
  expect(rescans).toBe(0)
  loop.onHint({ type: 'resync' })
  expect(rescans).toBe(1)
})

test('a worker that wakes only to start a rescan does not read the next due time again', async () => {
  const clock = createManualClock(NOON)
  const options = createOptions(() => Promise.resolve(NOTHING), createSlots(ONE_SLOT), clock)
  const reads: number[] = []
  let rescans = 0
  const untilRescan = (): number => (rescans === 0 ? NOON + 30 - clock.now() : 5_000)
  const claimer: Claimer = {
    ...options.claimer,
    nextDue: () => Promise.resolve(null).finally(() => reads.push(clock.now() - NOON)),
    rescan: () => Promise.resolve(false).finally(() => (rescans += 1)),
    untilRescan,
  }
  const loop = createClaimLoop({ ...options, claimer, pollMs: () => 30_000 })
  const running = loop.run()
  await until(() => options.wakeup.isIdle)
  clock.advance(30)
  await until(() => rescans === 1)
  expect(reads).toEqual([0])
  clock.advance(970)
  await until(() => reads.length === 2)
  expect(reads).toEqual([0, 1_000])
  loop.stop()
  await running
})

test.each(['finds nothing', 'finds a job', 'fails'])(
  'a worker does not poll while its rescan waits, and rescans for a later claim if that one %s',
  async (outcome) => {
    const clock = createManualClock(NOON)
    const log: string[] = []
    const claim = () => Promise.resolve(NOTHING).finally(() => log.push('claim'))
    const options = createOptions(claim, createSlots(ONE_SLOT), clock)
    const rescans = createRescans(clock, () => true)
    const waiting: (() => void)[] = []
    async function scan() {
      await new Promise<void>((resolve) => void waiting.push(resolve))
      if (outcome === 'fails') throw new Error('connection lost')
      return { found: outcome === 'finds a job', serverMs: 1 }
    }
    const claimer: Claimer = {
      ...options.claimer,
      nextDue: () => Promise.resolve(null).finally(() => log.push('poll')),
      rescan: () => rescans.run(scan, false),
      untilRescan: () => rescans.untilNext,
    }
    async function logAfter(seconds: number): Promise<string[]> {
      await new Promise(setImmediate)
      for (let second = 0; second < seconds; second += 1) {
        clock.advance(1_000)
        await new Promise(setImmediate)
      }
      return log.splice(0)
    }
    const loop = createClaimLoop({
      ...options,
      claimer,
      pollMs: () => 30_000,
      onFailure: () => undefined,
    })
    const running = loop.run()
    await logAfter(0)
    loop.onHint({ type: 'due', queue: 'default', dueAt: NOON })
    expect(await logAfter(0)).toEqual(['claim', 'poll'])
    expect(await logAfter(29)).toEqual([])
    expect(await logAfter(1)).toEqual(['poll'])

    waiting.pop()?.()
    expect(await logAfter(0)).toEqual(outcome === 'finds nothing' ? [] : ['claim', 'poll'])
    await logAfter(1)
    expect(waiting).toHaveLength(1)
    loop.stop()
    waiting.pop()?.()
    await running
  },
)

const ONE_SLOT = { concurrency: 1, kinds: new Map(), queueCaps: new Map() }
const NOTHING: Claim = { jobs: [], hasMore: false }

/** A loop on a frozen clock. */
function createOptions(
  claim: Claimer['claim'],
  slots: Slots,
  clock = createManualClock(NOON),
): ClaimLoopOptions {
  const claimer: Claimer = {
    claim,
    catchUp: () => Promise.resolve(),
    nextDue: () => Promise.resolve(null),
    scanFromStart: () => undefined,
    rescan: () => Promise.resolve(false),
    markQueueDue: () => undefined,
    isSearching: false,
    requestRescan: () => undefined,
    untilRescan: () => 1_000,
  }
  return {
    claimer,
    clock,
    slots,
    wakeup: createWakeup({ clock, slots }),
    serves: (queue) => queue === 'default',
    replicas: {
      leave: () => undefined,
      forget: () => undefined,
      delayFor: () => null,
      checkTimeFor: () => null,
      checkTimeForNext: () => null,
      handled: () => undefined,
      exclude: () => false,
      stop: () => Promise.resolve(),
    },
    pollMs: () => 1_000,
    isBehind: () => false,
    onClaimed: () => undefined,
    dispatch: () => undefined,
    onFailure(error) {
      throw error
    },
  }
}
