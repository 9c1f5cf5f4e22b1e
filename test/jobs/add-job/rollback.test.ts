import { expect, test } from 'vitest'
import { defineJob } from 'millrace'
import { setup } from '../../support/mill.ts'
import { addJob, publish } from './calls.ts'

test('when no worker publishes a moved kind any more, a passed queue still decides', async () => {
  await using t = await setup()
  await publish(t, [defineJob('moved', { queue: 'new' })])
  const queueOf = async (id: string) => (await t.mill.jobs.get(id))?.queue
  const stranded = await addJob(t.sql, 'moved')
  expect(await queueOf(stranded)).toBe('new')
  expect(await queueOf(await addJob(t.sql, 'moved', { queue: 'old' }))).toBe('old')
  await t.mill.jobs.reschedule({ queue: 'new' }, { queue: 'old' })
  expect(await queueOf(stranded)).toBe('old')
})
