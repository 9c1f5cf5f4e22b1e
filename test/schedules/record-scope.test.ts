import { Client } from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { defineHandlers, defineJob } from 'millrace'
import { testMill } from 'millrace/testing'
import { databaseOfFile, poolOfFile } from '../support/file-database.ts'

const dedup = { key: 'k', scope: 'record' } as const
const payout = defineJob('payout', { dedup, keep: { completed: '7d' } })
const handlers = defineHandlers().handle(payout, () => {})

test('a schedule refuses the scope record, from its kind and from its call', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const error = /dedup.scope.*record.*one key.*scope: 'live'/
  await expect(mill.schedule('a', { every: '1d', kind: payout })).rejects.toThrow(error)
  const kind = defineJob('plain')
  // @ts-expect-error -- the compiler refuses it too
  await expect(mill.schedule('a', { every: '1d', kind, dedup })).rejects.toThrow(error)
  expect(await mill.schedules.list()).toEqual([])
})

test('with another scope, each time of such a kind gets a job', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  await mill.schedule('a', { every: '1d', kind: payout, dedup: { scope: 'live' } })
  expect(await mill.drain(handlers, { for: '3d' })).toHaveLength(3)
})

test('a schedule that release 0.8.0 has stored with the scope fires as before, and is reported', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const sql = new Client(await databaseOfFile())
  await sql.connect()
  onTestFinished(() => sql.end())
  for (const name of ['a', 'b', 'paused', 'live'])
    await mill.schedule(name, { every: '1d', kind: payout, dedup: { key: name, scope: 'live' } })
  await mill.schedules.pause('paused')
  await sql.query(`
    update "${mill.schema}".schedules set dedup = '{"type":"record","acrossGroups":false}', merge = 'keep'
    where schedule <> 'live'`)
  await mill.drain(handlers, { for: '3d' })
  expect((await mill.jobs.list({ schedule: 'a' }).page()).items).toHaveLength(1)
  expect(await mill.health.attention()).toMatchObject([
    {
      rule: 'schedule-drops-times',
      subject: 'a',
      message: expect.stringContaining('1 other schedule'),
    },
  ])
})
