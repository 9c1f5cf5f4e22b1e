import { expect, test } from 'vitest'
import { instantText } from '../../src/core/time/instant-text.ts'
import { defineJob } from '../../src/index.ts'
import { expireJobs } from '../../src/jobs/retention-statements.ts'
import { pruneDecisions } from '../../src/journal/decisions.ts'
import { collect } from '../support/collect.ts'
import { executorOn } from '../support/executor.ts'
import { countRows, manualSetup, NOON } from '../support/mill.ts'

test('expired jobs outside the batch stay for the next one', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t)
  const kind = defineJob('late')
  const enqueue = () => t.mill.enqueue(kind, undefined, { expires: new Date(NOON) })
  await enqueue()
  const { id } = await enqueue()
  const jobs = JSON.stringify([{ id, keep_ms: 1_000 }])
  await executor.lane('maintenance').run(expireJobs, { jobs, now: instantText(NOON) })
  expect(await countRows(t.sql, t.schema)).toEqual({ jobs: 2, ready: 1, leases: 0, finished: 1 })
})

test('of the decisions older than 90 days, only the current pause of a queue or schedule stays', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t, t.clock)
  const { queues, schedules, decisions } = t.mill
  await t.mill.schedule('paused', { every: '1d', kind: defineJob('report') })
  await schedules.pause('paused')
  await schedules.resume('paused')
  await queues.pause('paused')
  await queues.resume('paused')
  t.clock.advance(1)
  await queues.pause('paused', { why: 'current' })
  await schedules.pause('paused', { why: 'still' })
  await queues.set('paused', { priority: 'low' })
  await queues.pause('resumed')
  t.clock.advance(1)
  await queues.resume('resumed', { why: 'recent' })
  t.clock.advance(90 * 86_400_000)
  await executor.lane('maintenance').run(pruneDecisions, { most: 10 })
  expect(await collect(decisions.list())).toMatchObject([
    { why: 'recent' },
    { why: 'still' },
    { why: 'current' },
  ])
})
