import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import { manualSetup } from '../../support/mill.ts'

test.for([
  [{}, null],
  [{ timeout: 5_000 }, { timeoutMs: 5_000 }],
  [{ dedup: 'key' }, null],
] as const)('the job of a schedule records what the call chose: %j', async ([options, stored]) => {
  await using t = await manualSetup()
  const kind = defineJob('sync', { ...options, retry: { failures: 10 } })
  await t.mill.schedule('s', { every: '1h', kind, queue: 'bulk', group: 'a' })
  await t.mill.schedules.runNow('s')
  expect((await t.sql.query('select options from jobs')).rows).toMatchObject([
    { options: { ...stored, chosen: ['queue', 'group'] } },
  ])
  // An earlier release writes the same, so the two do not overwrite each other.
  expect((await t.sql.query('select options from schedules')).rows).toEqual([{ options: stored }])
})
