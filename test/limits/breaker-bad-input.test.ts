/* oxlint-disable typescript/no-unsafe-type-assertion -- bad input, as from JavaScript */
import { expect, test } from 'vitest'
import {
  circuitBreaker,
  defineHandlers,
  defineJob,
  InvalidOptionError,
  RateLimited,
} from '../../src/index.ts'
import type { Run } from '../../src/index.ts'
import { runHandler } from '../../src/testing/index.ts'
import { breakerWith, isDown, unavailable } from './provider.ts'

const call = defineJob('call')
const runWith = (handler: (run: Run) => Promise<void>) =>
  runHandler(
    defineHandlers().handle(call, (_input, run) => handler(run)),
    call,
  )

test.each([
  [null, /circuitBreaker\(\).*expected an object/],
  [{ isDown: true }, /isDown.*pass a function/],
  [{ timeout: 'soon' }, /timeout.*a duration/],
  [{ isDown, timeout: 0 }, /timeout/],
  [{ isDown, timeout: '1s', threshold: 0 }, /threshold.*at least 1/],
  [{ isDown, timeout: '1s', hold: '8d' }, /hold/],
  [{ isDown, timeout: '1s', scope: 'kind' }, /scope.*'group' or 'queue'/],
  [{ isDown, timeout: '1s', treshold: 3 }, /Did you mean threshold/],
])('the options %o are rejected', (options, message) => {
  expect(() => circuitBreaker(options as never)).toThrow(message)
})

test.each([undefined, { signal: new AbortController().signal }])('%o is not a run', async (run) => {
  await expect(breakerWith()(run as never, unavailable)).rejects.toThrow(InvalidOptionError)
})

test('the request must be a function, and isDown must not be async', async () => {
  const started = await runWith((run) => breakerWith()(run, Promise.resolve() as never))
  expect(started.error?.message).toContain('pass a function that makes the request')
  const breaker = breakerWith({ isDown: (async () => false) as never })
  const judged = await runWith((run) => breaker(run, unavailable))
  expect(judged.error?.message).toContain('not a promise')
})

test('outage must be a boolean', () => {
  expect(() => new RateLimited('1s', { outage: 'yes' as never })).toThrow(/outage.*true or false/)
})
