import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { createId } from '../../../src/core/id.ts'
import { GiveUp, LeaseLostError, RetryIn, ShutdownError } from '../../../src/index.ts'
import { DEFAULT_POLICY } from '../../../src/jobs/define/policy.ts'
import type { Policy } from '../../../src/jobs/define/policy.ts'
import {
  afterRelease,
  afterReturn,
  afterThrow,
  afterUndecodable,
  encodedError,
} from '../../../src/worker/settle/outcome.ts'
import type { JobRun } from '../../../src/worker/settle/outcome.ts'
import { afterLeaseExpiry, isShutdown } from '../../../src/worker/settle/interruptions.ts'

const DAY = 86_400_000
const policy: Policy = {
  ...DEFAULT_POLICY,
  failures: 3,
  backoff: { type: 'linear', baseMs: 1_000, factor: 2, capMs: 60_000, jitter: 0 },
}
const id = createId(1)

function run(change: Partial<JobRun> = {}): JobRun {
  return {
    id,
    run: 4,
    failures: 0,
    policy,
    remarks: { note: 'n', attachment: '{"a":1}' },
    ...change,
  }
}

const ifCancelled = { cancelled_keep_ms: 7 * DAY }

test('a return completes the job, with note, attachment and the result of a kind that declares one', () => {
  const completed = {
    outcome: 'completed',
    keep_ms: 7 * DAY,
    note: 'n',
    attachment: '{"a":1}',
  }
  expect(afterReturn(run(), '[1]')).toEqual({ ...completed, result: '[1]' })
  expect(afterReturn(run(), undefined)).toEqual(completed)
})

test.each([
  [0, { outcome: 'retried', reason: 'retry', failures: 1, delay_ms: 1_000, ...ifCancelled }],
  [1, { outcome: 'retried', reason: 'retry', failures: 2, delay_ms: 2_000, ...ifCancelled }],
  [2, { outcome: 'dead', reason: 'failed', failures: 3, keep_ms: 30 * DAY, ...ifCancelled }],
  [7, { outcome: 'dead', reason: 'failed', failures: 8, keep_ms: 30 * DAY, ...ifCancelled }],
])('an error after %d failures of 3', (failures, expected) => {
  const update = afterThrow(run({ failures }), new RangeError('no'))
  const error = encodedError(new RangeError('no'))
  expect({ ...update, error: undefined }).toEqual({
    note: 'n',
    attachment: '{"a":1}',
    ...expected,
    error: undefined,
  })
  expect(JSON.parse(update.error ?? '')).toMatchObject({
    name: 'RangeError',
    message: JSON.parse(error).message,
  })
})

test('GiveUp leaves the job dead at once, RetryIn waits for its delay and counts a failure', () => {
  expect(afterThrow(run(), new GiveUp('why'))).toMatchObject({
    outcome: 'dead',
    reason: 'gave-up',
    failures: 1,
  })
  expect(afterThrow(run(), new RetryIn('90s'))).toMatchObject({
    outcome: 'retried',
    failures: 1,
    delay_ms: 90_000,
  })
  expect(afterThrow(run(), new RetryIn(0))).toMatchObject({ delay_ms: 0 })
  expect(afterThrow(run({ failures: 2 }), new RetryIn('90s'))).toMatchObject({
    outcome: 'dead',
    reason: 'failed',
    failures: 3,
  })
})

test('a job whose input cannot be read is dead, whatever failures are left', () => {
  expect(afterUndecodable(run(), new SyntaxError('x'))).toMatchObject({
    outcome: 'dead',
    reason: 'undecodable',
    failures: 1,
  })
})

test('a release keeps the position, the failures and the note of the run', () => {
  const released = { outcome: 'released', reason: 'release' }
  expect(afterRelease({ policy: DEFAULT_POLICY })).toMatchObject(released)
  expect(afterRelease(run())).toMatchObject({ ...released, note: 'n', attachment: '{"a":1}' })
})

test.each([
  [0, { outcome: 'stale-recovered', reason: 'recover', failures: 1, delay_ms: 1_000 }],
  [1, { outcome: 'stale-recovered', reason: 'recover', failures: 2, delay_ms: 2_000 }],
  [2, { outcome: 'dead', reason: 'failed', failures: 3, keep_ms: 30 * DAY }],
])('an expired lease after %d failures of 3 counts as one more', (failures, expected) => {
  const update = afterLeaseExpiry(run({ failures, remarks: {} }))
  expect(update).toMatchObject(expected)
  expect(JSON.parse(update.error ?? '')).toMatchObject({ code: 'LEASE_LOST' })
})

test('a record is kept for a minute at least, and one that is kept forever has no expiry', () => {
  const keep = { completed: 0, cancelled: 0, dead: null }
  expect(afterReturn(run({ policy: { ...policy, keep } }), undefined).keep_ms).toBe(60_000)
  expect(afterThrow(run({ policy: { ...policy, keep } }), new GiveUp('x'))).not.toHaveProperty(
    'keep_ms',
  )
})

test('a rejection with the shutdown reason, in its causes, or an AbortError after it, is a release', () => {
  const reason = new ShutdownError()
  const abort = Object.assign(new Error('aborted'), { name: 'AbortError' })
  const yes = [
    reason,
    new Error('x', { cause: reason }),
    new Error('x', { cause: new Error('y', { cause: reason }) }),
    abort,
    new DOMException('aborted', 'AbortError'),
    new Error('x', { cause: abort }),
  ]
  const no = [new Error('x'), new ShutdownError(), 'AbortError', undefined, { name: 'AbortError' }]
  expect(yes.map((error) => isShutdown(error, aborted(reason)))).toEqual(yes.map(() => true))
  expect(no.map((error) => isShutdown(error, aborted(reason)))).toEqual(no.map(() => false))
  const other = [undefined, new LeaseLostError(id, 1)]
  expect(other.map((why) => isShutdown(abort, aborted(why)))).toEqual([false, false])
})

test('an error whose causes are circular is not a shutdown, and the search ends', () => {
  const circle = new Error('x')
  circle.cause = circle
  expect(isShutdown(circle, aborted(new ShutdownError()))).toBe(false)
})

test('whatever a handler throws, its outcome can be stored', async () => {
  const hostile = new Proxy(
    {},
    {
      get: () => {
        throw new Error('get')
      },
      getPrototypeOf: () => {
        throw new Error('getPrototypeOf')
      },
    },
  )
  await fc.assert(
    fc.property(fc.anything({ withNullPrototype: true, withBigInt: true }), (thrown) => {
      const update = afterThrow(run({ remarks: {} }), thrown)
      expect(update.outcome).toBe('retried')
      expect(JSON.parse(update.error ?? '')).toHaveProperty('message')
    }),
  )
  expect(afterThrow(run(), hostile)).toMatchObject({ outcome: 'retried', failures: 1 })
  expect(isShutdown(hostile, aborted(new ShutdownError()))).toBe(false)
})

test('delays are integer milliseconds, failures never decrease, and the last failure always ends the job', async () => {
  await fc.assert(
    fc.property(
      fc.integer({ min: 0, max: 50 }),
      fc.integer({ min: 1, max: 50 }),
      fc.double({ min: 0, max: 1, noNaN: true }),
      (failures, limit, jitter) => {
        const curve = { ...DEFAULT_POLICY.backoff, jitter }
        const job = run({
          failures,
          policy: { ...DEFAULT_POLICY, failures: limit, backoff: curve },
        })
        for (const update of [afterThrow(job, new Error('x')), afterLeaseExpiry(job)]) {
          expect(update.failures).toBe(failures + 1)
          expect(update.outcome === 'dead').toBe(failures + 1 >= limit)
          expect(Number.isInteger(update.delay_ms ?? 0)).toBe(true)
        }
      },
    ),
  )
})

function aborted(reason: Error | undefined) {
  return { reason, deferredReason: undefined, isSignalRead: false, isGraceOver: false }
}
