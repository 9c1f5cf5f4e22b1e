import { expect, test } from 'vitest'
import { defineJob, typed, UnknownJobError } from '../../src/index.ts'
import { manualSetup, NOON } from '../support/mill.ts'
import { loadCode } from './crashes/load.ts'

const PAGE = 'docs/guide/enqueueing-jobs.md'
const HOUR_MS = 3_600_000
const report = defineJob('report', { result: typed<string>() })

test.each([
  [3, 2],
  [0.5, 0],
])('the reminder of a meeting in %d hours is due in %d', async (startsIn, dueIn) => {
  await using t = await manualSetup()
  const startsAt = new Date(NOON + startsIn * HOUR_MS)
  await loadCode([PAGE, "'reminder'"], { mill: t.mill, meeting: { startsAt } }).execute()
  const { items } = await t.mill.jobs.list().page()
  expect(items).toMatchObject([{ dueAt: new Date(NOON + dueIn * HOUR_MS), expiresAt: startsAt }])
})

test('a wait before the commit finds no job', async () => {
  await using t = await manualSetup()
  await t.sql.query('begin')
  const { id } = await t.mill.in(t.sql).enqueue(report)
  await expect(t.mill.jobs.wait(id)).rejects.toThrow(UnknownJobError)
  await t.sql.query('rollback')
})
