// @module-tag slow
import { defineJob, defineOutbox, typed } from 'millrace'
import type { Worker } from 'millrace'
import { expect, test } from 'vitest'
import { entryText } from '../../src/dashboard/web/pages/job/entry-text.ts'
import { setup } from '../support/mill.ts'
import { boardOf } from './board.ts'

const id = '01KD5ZM0G4T8Q3V6W9X2Y5Z7AB'
const input = typed<string>()
const noop = (): void => undefined

async function publish(worker: Worker): Promise<void> {
  await worker.start()
  await worker.stop()
}

test('a job gets the declaration, and only an omitted computed queue from the newest job', async () => {
  await using t = await setup()
  const sync = defineJob('sync', {
    input,
    queue: String,
    group: String,
    retry: () => ({ failures: 3 }),
  })
  await publish(t.mill.worker({ queues: 'all' }).handle(sync, noop))
  await t.mill.enqueue(sync, 'acme', { queue: 'odd', priority: 0 })
  const { json } = await boardOf(t.mill).post('api/jobs/enqueue', { kind: 'sync', id })
  expect(json).toMatchObject({
    warnings: [
      expect.stringContaining('queue, group, retry'),
      'The job runs at most once.',
      expect.stringContaining('"odd"'),
    ],
  })
  const job = await t.mill.jobs.get(id)
  expect(job).toMatchObject({ queue: 'odd', priority: 5, failureLimit: 1 })
  expect(job?.group).toBeUndefined()
})

test('a message without its key causes a warning, and a repeated request sends it once', async () => {
  await using t = await setup()
  await publish(
    t.mill
      .worker()
      .deliver(defineOutbox('crm', { message: input, key: String, onDead: 'continue' }), noop),
  )
  const send = (more: object) =>
    boardOf(t.mill).post('api/jobs/enqueue', { kind: 'crm', input: '"a"', id, ...more })
  expect((await send({ id: undefined })).json).toMatchObject({
    outcome: 'inserted',
    warnings: [expect.any(String), expect.stringContaining('when a worker claims it')],
  })
  expect((await send({ dedupKey: 'a' })).json).toEqual({ id, outcome: 'inserted' })
  expect((await send({ dedupKey: 'a' })).json).toEqual({ id, outcome: 'kept' })
  const other = await t.mill.enqueue(defineJob('other'))
  expect(await send({ dedupKey: 'a', id: other.id })).toMatchObject({ status: 400 })
  expect((await t.sql.query('select key from outbox_inbox')).rows).toEqual([{ key: 'a' }])
})

test('a declared group or key is shown only to a viewer who may see payloads', async () => {
  await using t = await setup()
  await publish(t.mill.worker().handle(defineJob('sync', { group: 'acme', dedup: 'acme' }), noop))
  for (const route of ['api/kinds/published', 'api/kinds/options?kind=sync']) {
    expect((await boardOf(t.mill).get(route)).text).toContain('"group":"acme","dedup.key":"acme"')
    const { text } = await boardOf(t.mill, { payloads: 'never' }).get(route)
    expect(text).toContain('"group":null,"dedup.key":null')
  }
})

test('a copy with a new input gets its own group, or a warning', async () => {
  await using t = await setup()
  const sync = defineJob('sync', { input, group: String })
  await t.mill.enqueue(sync, 'old', { id })
  const body = { id, input: '"new"' }
  expect((await boardOf(t.mill).post('api/jobs/copy', body)).text).toContain('original: group')
  await boardOf(t.mill, { kinds: [sync] }).post('api/jobs/copy', body)
  for (const board of [boardOf(t.mill), boardOf(t.mill, { payloads: 'never' })])
    await board.post('api/jobs/copy', { ...body, group: 'new' })
  expect((await t.mill.jobs.count({ group: 'new' })).value).toBe(2)
})

test.for([{}, { scope: 'live' }, { debounce: '1h' }] as const)(
  'a request with a key does not change the waiting job: %o',
  async (rule) => {
    await using t = await setup()
    const sync = defineJob('sync', { input, dedup: { key: () => 'k', ...rule } })
    await publish(t.mill.worker().handle(sync, noop))
    await t.mill.enqueue(sync, 'old', { id })
    const { json } = await boardOf(t.mill).post('api/jobs/enqueue', {
      kind: 'sync',
      input: '"new"',
      dedupKey: 'k',
    })
    expect(json).toEqual({
      id,
      outcome: 'kept',
      warnings: [expect.stringContaining('not replace')],
    })
    expect(await t.mill.jobs.get(id)).toMatchObject({ input: 'old' })
  },
)

test('the page of a job in a former queue names the cure, and then shows it in the history', async () => {
  await using t = await setup()
  await publish(t.mill.worker().handle(defineJob('sync', { queue: 'shop' }), noop))
  await t.mill.enqueue(defineJob('sync'), undefined, { id })
  const read = async () =>
    JSON.parse((await boardOf(t.mill, { payloads: 'never' }).get(`api/jobs/${id}`)).text)
  expect((await read()).explain.reasons[0].text).toMatch(/shop.*apply-options/)
  await t.mill.jobs.applyOptions('sync', {}, { by: 'ada' })
  expect(entryText((await read()).journal.items[0]).title).toBe(
    'ada gave it the current options of its kind',
  )
})
