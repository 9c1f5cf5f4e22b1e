import { expect, test } from 'vitest'
import { boardOf } from '../dashboard/board.ts'
import { setup } from '../support/mill.ts'
import { notices } from '../support/notices.ts'

test('each read warns once about group: undefined, and not about a group or none', async () => {
  await using t = await setup()
  using log = notices(t.schema)
  async function read(filter: { group?: string | undefined }): Promise<void> {
    await t.mill.jobs.list({ ...filter, kind: undefined }).page()
    await t.mill.jobs.dead(filter).page()
    await t.mill.jobs.count(filter)
    await t.mill.queues.next('default', filter)
  }
  await read({})
  await read({ group: 'acme' })
  expect(log.messages).toEqual([])
  await read({ group: undefined })
  await read({ group: undefined })
  const calls = log.messages.map((message) => message.split('() got group: undefined')[0])
  expect(calls).toEqual(['jobs.list', 'jobs.dead', 'jobs.count', 'queues.next'])
})

test('the dashboard lists all groups without a warning', async () => {
  await using t = await setup()
  using log = notices(t.schema)
  const board = boardOf(t.mill)
  for (const path of ['api/jobs', 'api/jobs?state=dead'])
    expect((await board.get(path)).status).toBe(200)
  expect(log.messages).toEqual([])
})
