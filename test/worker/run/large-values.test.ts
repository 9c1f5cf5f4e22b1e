// @module-tag slow
import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const read = defineJob('read', {
  input: typed<string>(),
  carry: { seen: '' },
  retry: { backoff: { type: 'fixed', base: '1ms' } },
})

// One is long but compresses well, so it stays small in the table. Another does not compress.
const INPUTS = [
  'short',
  'a'.repeat(200_000),
  randomBytes(90_000).toString('base64'),
  '"\u0000\uD800*',
]

test('a claimed job has its whole payload and carry, whatever their length', async () => {
  await using t = await setup()
  const seen: string[] = []
  const worker = t.mill.worker({ concurrency: 4 }).handle(read, (text, run) => {
    if (run.number === 1) {
      run.carry = { seen: text }
      return run.pause({ for: '1ms' })
    }
    if (run.carry.seen === text) seen.push(text)
    return undefined
  })
  await t.mill.enqueueMany(read, INPUTS)
  await worker.start()
  await until(() => seen.length === INPUTS.length)
  await worker.stop()
  expect(seen.toSorted()).toEqual(INPUTS.toSorted())
})
