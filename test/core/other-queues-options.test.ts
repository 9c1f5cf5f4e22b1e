import { expect, test } from 'vitest'
import { definitionFrom } from '../../src/jobs/define/definition.ts'

const define = (options: object) => (): unknown => definitionFrom('k', options)

test.each<readonly [options: object, hint: RegExp]>([
  [{ removeOnFail: 100_000 }, /Use keep\.dead\. Retention is by age, not by count.*duration/],
  [{ removeOnComplete: true }, /Use keep\.completed\..*0 in place of true/],
  [{ keep: { count: 1_000 } }, /by age, not by count/],
  [{ expireInHours: 2 }, /Use timeout\..*'2h'.*milliseconds, not hours/],
  [{ expireInMinutes: 15 }, /milliseconds, not minutes/],
  [{ retryLimit: 2 }, /Use retry\.failures\..*plus 1/],
  [{ retry: { retries: 2 } }, /Use failures\..*plus 1/],
  [{ maxStalledCount: 1 }, /Use retry\.crashes\..*one more/],
  [{ jobId: 'a' }, /scope: 'record'.*removed.*scope: 'live'.*merge: 'keep'/],
  [{ jobKey: 'a' }, /due: 'new'/],
  [{ jobKeyMode: 'replace' }, /due: 'new'.*unsafe_dedupe/],
  [{ singletonKey: 'a' }, /short.*merge: 'keep'.*exclusive.*'live'.*singleton.*group/],
  [{ deduplication: { id: 'a' } }, /scope: 'live'.*throttle/],
  [{ dedup: { key: 'a', ttl: 5_000 } }, /Use throttle\./],
])('the hint for %j says what the value means here', (options, hint) => {
  expect(define(options)).toThrow(hint)
})

test.each<object>([
  { expireInSeconds: 30 },
  { heartbeatSeconds: 30 },
  { visibilityTimeout: 30 },
  { deleteAfterSeconds: 30 },
  { retentionSeconds: 30 },
  { singletonSeconds: 30 },
  { retryDelay: 30 },
  { retryDelayMax: 30 },
  { keep: { age: 30 } },
  { limits: { rate: { limit: 1, period: 30 } } },
])('the hint for %j says that a number is not seconds', (options) => {
  expect(define(options)).toThrow('a number means milliseconds, not seconds.')
})
