import { expect, test } from 'vitest'
import { createLanePool } from '../../../src/database/connections/lane-pool.ts'
import { DatabaseError } from '../../../src/errors.ts'
import { executorOn } from '../../support/executor.ts'
import { manualSetup } from '../../support/mill.ts'

const REJECTED = { sqlstate: null, statement: null, retryable: true, outcomeUnknown: false }

test('if no connection can be opened, all waiting statements fail together, and later ones are served', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t, t.clock)
  const pool = createLanePool(executor, 'settle keyed')
  let tries = 0
  const calls = Array.from({ length: 50 }, () =>
    pool.run(async () => {
      tries += 1
      await Promise.resolve()
      throw new DatabaseError('no connection', REJECTED)
    }),
  )
  const results = await Promise.allSettled(calls)
  expect(results.every(({ status }) => status === 'rejected')).toBe(true)
  expect(tries).toBeLessThan(10)
  const served = Array.from({ length: 20 }, (_, n) => pool.run(() => Promise.resolve(n)))
  expect(await Promise.all(served)).toHaveLength(20)
})
