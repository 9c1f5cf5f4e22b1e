import { expect, test } from 'vitest'
import type { WorkerOptions } from '../../src/index.ts'
import { checkWorkerOptions } from '../../src/worker/options.ts'

const INVALID: readonly (readonly [string, WorkerOptions])[] = [
  ['concurrency', { concurrency: 0 }],
  ['queues', { queues: [] }],
  ['queues.mail', { queues: { mail: 1.5 } }],
  ['fairness.rotate', { fairness: { rotate: 1 } }],
  ['ahead', { ahead: -1 }],
  ['failures', { failures: 0 }],
  // Nothing announces what is due later than that.
  ['poll', { poll: '31s' }],
]

test.each(INVALID)('a worker rejects %s: %o', (option, options) => {
  expect(() => checkWorkerOptions(options)).toThrow(
    expect.objectContaining({ code: 'INVALID_OPTION', option }),
  )
})

test('queues with a cap and queues without one can be passed together', () => {
  const { queues, queueCaps } = checkWorkerOptions({
    queues: { mail: 5, default: Number.POSITIVE_INFINITY },
  })
  expect(queues).toEqual(['mail', 'default'])
  expect([...queueCaps]).toEqual([['mail', 5]])
})
