import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import { countRows, setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const ping = defineJob('ping')
const QUICK = { type: 'fixed', base: 1, jitter: 0 } as const

test('the failures option of a worker may lower the limit of a job, never raise it', async () => {
  await using t = await setup()
  const { mill } = t
  const ids = [
    await mill.enqueue(ping, undefined, { retry: { failures: 9, backoff: QUICK } }),
    await mill.enqueue(ping, undefined, { retry: { failures: 1, backoff: QUICK } }),
  ].map(({ id }) => id)
  const worker = mill.worker({ failures: 2 }).handle(ping, () => {
    throw new Error('never works')
  })
  await worker.start()
  await until(async () => (await countRows(t.sql, t.schema)).finished === 2)
  expect(await mill.jobs.get(ids[0] ?? '')).toMatchObject({ state: 'dead', failures: 2, run: 2 })
  expect(await mill.jobs.get(ids[1] ?? '')).toMatchObject({ state: 'dead', failures: 1, run: 1 })
  expect(() => mill.worker({ failures: 0 })).toThrow('"failures" got 0')
})
