import { defineJob } from 'millrace'
import type { Mill } from 'millrace'
import { expect, test } from 'vitest'
import { collect } from '../support/collect.ts'
import { manualSetup } from '../support/mill.ts'
import { boardOf } from './board.ts'

const mail = defineJob('mail')

function conflict(difference: string): object {
  return {
    status: 409,
    json: { error: { code: 'CONFLICT', message: expect.stringContaining(difference) } },
  }
}

test('a change is refused if the job has another state or time, and leaves no audit entry', async () => {
  await using t = await manualSetup()
  const { mill } = t
  const board = boardOf(mill, { allowDelete: true })
  const { id } = await mill.enqueue(mail)
  const post = (route: string, expected: object, more = {}) =>
    board.post(`api/jobs/${route}`, { ids: [id], expected, ...more })
  const shownAt = new Date(t.clock.now())

  await mill.jobs.reschedule(id, { delay: '1h' })
  expect(
    await post('reschedule', { state: 'pending', dueAt: shownAt }, { priority: 0 }),
  ).toMatchObject(conflict('another due time'))
  expect(await post('remove', { state: 'dead' })).toMatchObject(conflict('it is pending now'))
  t.clock.advance(1_000)
  await mill.jobs.cancel(id)
  expect(await post('retry', { state: 'cancelled', finishedAt: shownAt })).toMatchObject(
    conflict('ended again'),
  )
  expect(await collect(mill.decisions.list({ what: 'all' }))).toEqual([])

  const finishedAt = new Date(t.clock.now())
  expect((await post('retry', { state: 'cancelled', finishedAt })).json).toMatchObject({
    applied: 1,
    job: { state: 'pending' },
  })
  expect((await post('remove', { state: 'pending' })).json).toMatchObject({ applied: 1 })
  expect(await post('cancel', { state: 'pending' })).toMatchObject(conflict('no longer exists'))
  expect((await post('cancel', { state: 'pending' }, { ids: [id, id] })).status).toBe(400)
})

test('a job that starts between the check and the cancel keeps running', async () => {
  await using t = await manualSetup()
  const { mill } = t
  const { id } = await mill.enqueue(mail)
  const cancel: Mill['jobs']['cancel'] = async (which, options) => {
    await mill.claim({ kinds: [mail] })
    return mill.jobs.cancel(which, options)
  }
  const board = boardOf(Object.create(mill, { jobs: { value: { ...mill.jobs, cancel } } }))
  const response = await board.post('api/jobs/cancel', {
    ids: [id],
    expected: { state: 'pending' },
  })
  expect(response).toMatchObject(conflict('it is running now'))
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'running', cancelRequestedAt: null })
})
