// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob } from '../../src/index.ts'
import { setup } from '../support/mill.ts'
import { until } from '../support/until.ts'

test('doctor names live workers of an older release, and no others', async () => {
  await using fixture = await setup()
  const { mill, sql } = fixture
  const findings = async () =>
    (await mill.health.diagnose()).findings.filter(({ code }) => code === 'older-workers')
  await mill
    .worker()
    .handle(defineJob('visit'), () => {})
    .start()
  await until(async () => (await mill.workers.list()).length)
  expect(await findings()).toEqual([])

  await sql.query(`insert into workers (worker, started_at, seen_at, concurrency, busy, queues, kinds)
    values ('old', now(), now(), 1, 0, '{}', '{}'), ('gone', now(), now() - interval '1 hour', 1, 0, '{}', '{}')`)
  expect(await findings()).toMatchObject([
    { level: 'warning', message: expect.stringMatching(/1 live worker: old\. .*upgrade steps/) },
  ])
})
