import { expect, test } from 'vitest'
import { defineJob, defineStream, typed } from '../../src/index.ts'
import type { Mill } from '../../src/index.ts'
import { boardOf } from '../dashboard/board.ts'
import { setup } from '../support/mill.ts'

const mail = defineJob('mail')
const orders = defineStream('orders', { data: typed<number>() })
const IDENTIFYING = ['id', 'group', 'dedupKey', 'parent', 'schedule', 'input']
const OTHERS = ['queue', 'text', 'createdAfter', 'error']

type Call = (mill: Mill, fields: object) => Promise<unknown>

const READS: Record<string, Call> = {
  list: async ({ jobs }, fields) => jobs.list(fields).page(),
  count: async ({ jobs }, fields) => jobs.count(fields),
}

const CHANGES: Record<string, Call> = {
  cancel: async ({ jobs }, fields) => jobs.cancel({ kind: mail, ...fields }),
  retry: async ({ jobs }, fields) => jobs.retry({ kind: mail, ...fields }),
  reschedule: async ({ jobs }, fields) => jobs.reschedule({ kind: mail, ...fields }, { delay: 0 }),
  remove: async ({ jobs }, fields) => jobs.remove({ kind: mail, ...fields }),
  acknowledge: async ({ jobs }, fields) => jobs.acknowledge({ kind: mail, ...fields }),
  applyOptions: async ({ jobs }, fields) => jobs.applyOptions(mail, fields),
}

const rejection = (field: string) => ({
  code: 'INVALID_OPTION',
  message: expect.stringMatching(`"${field}" got undefined.*leave it out`),
})

test.each(Object.entries(CHANGES))('%s rejects every undefined field', async (_, change) => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(mail, undefined, { group: 'acme', delay: '1h' })
  const before = await t.mill.jobs.get(id)
  for (const field of [...IDENTIFYING, ...OTHERS])
    await expect(change(t.mill, { [field]: undefined })).rejects.toMatchObject(rejection(field))
  expect(await t.mill.jobs.get(id)).toEqual(before)
})

test.each(Object.entries(READS))('%s rejects only identifying fields', async (_, read) => {
  await using t = await setup()
  await t.mill.enqueue(mail, undefined, { group: 'acme' })
  const all = await read(t.mill, {})
  for (const field of IDENTIFYING)
    await expect(read(t.mill, { [field]: undefined })).rejects.toMatchObject(rejection(field))
  for (const field of OTHERS) expect(await read(t.mill, { [field]: undefined })).toEqual(all)
})

test.each<[string, string, Call]>([
  ['jobs.dead', 'group', async ({ jobs }, fields) => jobs.dead(fields).page()],
  ['jobs.cleanup', 'kind', ({ jobs }, fields) => jobs.cleanup({ finishedBefore: 0, ...fields })],
  ['jobs.cleanup', 'state', ({ jobs }, fields) => jobs.cleanup({ finishedBefore: 0, ...fields })],
  ['queues.next', 'group', ({ queues }, fields) => queues.next('default', fields)],
  ['streams.read', 'key', ({ streams }, fields) => streams.read(orders, fields)],
  ['locks.release', 'token', ({ locks }, fields) => locks.release('import', fields)],
])('%s rejects an undefined %s, and works without it', async (_, field, call) => {
  await using t = await setup()
  await expect(call(t.mill, { [field]: undefined })).rejects.toMatchObject(rejection(field))
  await expect(call(t.mill, {})).resolves.toBeDefined()
})

test.each([null, ''])('the error for the group %j does not advise selecting all', async (group) => {
  await using t = await setup()
  await expect(t.mill.jobs.count(Object({ group }))).rejects.toThrow(/pass the name of a group\.$/)
})

test('the dashboard lists all groups', async () => {
  await using t = await setup()
  const board = boardOf(t.mill)
  for (const path of ['api/jobs', 'api/jobs?state=dead'])
    expect((await board.get(path)).status).toBe(200)
})
