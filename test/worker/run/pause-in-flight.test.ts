import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { untilBlocked } from '../../support/blocked.ts'
import { assertEachJobInOneTable, manualSetup, countRows } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { input: typed<number>() })
const SLOTS = 2
const JOBS = 20

test('jobs of a queue that is paused during their claim go back, and none of them starts', async () => {
  await using bench = await manualSetup()
  const { mill, sql, schema, session } = bench
  let done = 0
  const worker = mill.worker({ concurrency: SLOTS }).handle(visit, () => {
    done += 1
  })
  await worker.start()
  // From these the worker learns that runs are short.
  await mill.enqueueMany(visit, [-1, -1, -1, -1])
  await until(async () => (await countRows(sql, schema)).finished === 4)
  const other = await session()
  await other.query('begin')
  await other.query('lock table leases in share mode')
  await mill.enqueueMany(
    visit,
    Array.from({ length: JOBS }, (_, index) => index),
  )
  await untilBlocked(sql)
  await mill.queues.pause('default')
  await other.query('rollback')
  await until(async () => (await countRows(sql, schema)).ready === JOBS)
  expect(done).toBe(4)
  await worker.stop()
  await assertEachJobInOneTable(sql, schema)
})
