import { expect, test } from 'vitest'
import { metrics } from '../../src/metrics/index.ts'
import { manualSetup, NOON } from '../support/mill.ts'

test('the p95 of recent runs is a gauge, unless an older release counted them', async () => {
  await using t = await manualSetup()
  await t.sql.query(
    `insert into rollups (at, queue, kind, enqueued, completed, failed, run_times, fine_run_times)
     select $1::timestamptz - age, 'q', kind, 0, 40, 0, '{0,0,0,0,0,0,0,0,40,0,0,0,0,0,0,0,0}', fine
     from (values ('recent', interval '1 min', '4021'), ('older', '1 min', null), ('past', '6 min', '4021')) r (kind, age, fine)`,
    [new Date(NOON)],
  )
  expect((await metrics(t.mill).text()).match(/^millrace_\w+_p95_seconds.*/gm)).toEqual([
    'millrace_run_p95_seconds{queue="q",kind="recent"} 1.112',
  ])
})
