import { expect, test } from 'vitest'
import { defineJob, typed, UnknownJobError } from '../../src/index.ts'
import { manualSetup, NOON } from '../support/mill.ts'
import { until } from '../support/until.ts'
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

test('the response has the id of an unfinished job, and later its result or state', async () => {
  await using t = await manualSetup()
  const { mill } = t
  const code = loadCode([PAGE, 'reportResponse'], { mill, report })
  const respond = code.get<(id: string) => Promise<Response>>('reportResponse')
  const { id } = await mill.enqueue(report)
  let status: number | undefined
  void respond(id).then((response) => (status = response.status))
  await until(() => {
    t.clock.advance(1_000)
    return status
  })
  expect(status).toBe(202)

  for (const job of await mill.claim({ kinds: [report] })) await job.complete('done')
  expect(await (await respond(id)).json()).toEqual({ result: 'done' })

  const other = await mill.enqueue(report)
  await mill.jobs.cancel(other.id)
  expect(await (await respond(other.id)).json()).toEqual({ state: 'cancelled' })

  await mill.jobs.remove(other.id)
  expect((await respond(other.id)).status).toBe(404)
})

test('a wait before the commit finds no job', async () => {
  await using t = await manualSetup()
  await t.sql.query('begin')
  const { id } = await t.mill.in(t.sql).enqueue(report)
  await expect(t.mill.jobs.wait(id)).rejects.toThrow(UnknownJobError)
  await t.sql.query('rollback')
})
