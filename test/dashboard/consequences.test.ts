// @module-tag slow
import { defineJob, defineOutbox, GiveUp, RateLimited, typed } from 'millrace'
import { expect, test } from 'vitest'
import type { JobPageResponse } from '../../src/dashboard/api-types/jobs.ts'
import { entryText } from '../../src/dashboard/web/pages/job/entry-text.ts'
import { explainJob } from '../../src/dashboard/web/pages/job/explain-job.ts'
import { stepText } from '../../src/dashboard/web/pages/job/step-text.ts'
import { manualSetup, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { child, childrenOf, endOf, fail, startFlow, workOnChildren } from '../workflows/flows.ts'
import { boardOf } from './board.ts'

const sync = defineJob('sync', { queue: 'sync' })

test('a hold outlasts the pause of all queues, and ending it is recorded as that', async () => {
  await using t = await manualSetup()
  const board = boardOf(t.mill)
  await t.mill.enqueue(sync)
  await t.mill.enqueue(sync)
  const [job] = await t.mill.claim({ kinds: [sync] })
  await job?.retry({ error: new RateLimited('2h', { scope: 'queue' }) })
  await board.post('api/queues/pause-all', {})
  await board.post('api/queues/resume-all', {})
  expect(await t.mill.queues.list()).toMatchObject([
    { paused: false, limits: { heldUntil: expect.any(Date) } },
  ])
  expect(await t.mill.claim({ kinds: [sync] })).toEqual([])

  await board.post('api/queues/resume', { queue: 'sync' })
  await t.mill.queues.limit('sync', { concurrency: 2 })
  await t.mill.queues.limit('sync', {})
  await t.mill.queues.set('sync', { priority: 1 })
  const { items } = await t.mill.decisions.list().page()
  expect(items.toReversed().map(({ what, detail }) => [what, detail])).toEqual([
    ['pause-queue', undefined],
    ['resume-queue', undefined],
    ['resume-queue', 'hold-ended'],
    ['set-queue', 'limits-set'],
    ['set-queue', 'limits-removed'],
    ['set-queue', undefined],
  ])
})

test('the audit log names the kind of jobs that were selected by id, and a forced cancel', async () => {
  await using t = await setup()
  const board = boardOf(t.mill, { allowDelete: true })
  const { id } = await t.mill.enqueue(sync)
  const other = await t.mill.enqueue(defineJob('other'))
  await board.post('api/jobs/cancel', { ids: [id], force: true })
  await board.post('api/jobs/retry', { filter: { id: [id] } })
  await board.post('api/jobs/cancel', { ids: [id, other.id] })
  await board.post('api/jobs/remove', { filter: { id: [id] } })
  expect((await board.get('api/decisions')).json).toMatchObject({
    decisions: [
      { what: 'remove-jobs', name: 'sync', jobId: null },
      { what: 'cancel-jobs', name: 'jobs', jobId: null, count: 2 },
      { what: 'retry-jobs', name: 'sync', jobId: id },
      { what: 'force-cancel-jobs', name: 'sync', jobId: id },
    ],
  })
})

test('a dry run reports a change only if it reorders outbox messages', async () => {
  await using t = await setup()
  const board = boardOf(t.mill, { allowDelete: true })
  const hooks = defineOutbox('hooks', { message: typed<number>(), onDead: 'halt' })
  const reorders = async (verb: string, selection: object): Promise<unknown> =>
    JSON.parse((await board.post(`api/jobs/${verb}`, { ...selection, dryRun: true })).text).reorders
  await t.mill.enqueue(sync)
  const { id } = await t.mill.send(hooks, 1, { key: 'a' })
  expect(await reorders('cancel', { filter: { kind: 'sync' } })).toBeUndefined()
  expect(await reorders('cancel', { filter: { state: 'pending' } })).toBe('yes')
  expect(await reorders('remove', { ids: [id] })).toBe('yes')
  await t.mill.jobs.cancel(id)
  expect(await reorders('retry', { ids: [id] })).toBe('yes')
  expect(await reorders('remove', { ids: [id] })).toBeUndefined()

  await t.mill.jobs.retry(id)
  await t.mill
    .worker()
    .deliver(hooks, () => fail(new GiveUp('gone')))
    .start()
  await until(async () => (await t.mill.outboxes.halted()).length)
  expect(await reorders('retry', { ids: [id] })).toBeUndefined()
  expect(await reorders('remove', { ids: [id] })).toBe('yes')
  await t.mill.outboxes.skip(hooks, 'a')
  expect(await reorders('retry', { ids: [id] })).toBe('yes')
})

test('a dead workflow whose child has completed since says that a retry continues, and it does', async () => {
  await using t = await setup()
  let runs = 0
  await workOnChildren(t.mill, () => (++runs === 1 ? fail(new GiveUp('down')) : 'done'))
  const id = await startFlow(t.mill, (run) => run.call(child, 1))
  const read = async (): Promise<string> => {
    const page: JobPageResponse = JSON.parse((await boardOf(t.mill).get(`api/jobs/${id}`)).text)
    return [
      explainJob(page, 0, page.steps.items),
      ...page.steps.items.map((step) => stepText(step, 0, true).text),
      ...page.journal.items.map((entry) => entryText(entry, true).title),
    ].join('\n')
  }
  await endOf(t, id)
  expect(await read()).toContain('A child job did not complete, which ends a workflow')
  const [childId = ''] = await childrenOf(t.sql, id)
  await t.mill.jobs.retry(childId)
  await endOf(t, childId)
  expect(await read()).toContain('Retry the workflow to continue')
  expect(await read()).not.toMatch(/did not complete|the limit is|no retries left/)
  await t.mill.jobs.retry(id)
  expect(await endOf(t, id)).toBe('done')
  expect(runs).toBe(2)
})
