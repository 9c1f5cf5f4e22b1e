// @module-tag slow
import { expect, test } from 'vitest'
import * as z from 'zod'
import { defineJob } from '../../../src/index.ts'
import { setup } from '../../support/mill.ts'
import { claimOnly, completeAll } from '../dedup/claims.ts'
import { publish } from './calls.ts'

const input = z.number()
const replacing = defineJob('order', { input, dedup: 'k' })
const ADD_INVALID = `select add_job('order', '"7"') as id`

test('an invalid input replaces a valid one', async () => {
  await using t = await setup()
  await publish(t, [replacing])
  const { id } = await t.mill.enqueue(replacing, 1)
  await t.sql.query(ADD_INVALID)
  expect(await t.mill.jobs.get(id)).toMatchObject({ input: '7' })
})

test('an invalid job that no worker has rejected supersedes a valid one', async () => {
  await using t = await setup()
  await publish(t, [replacing])
  await t.mill.enqueue(replacing, 1)
  const older = await claimOnly(t, replacing)
  const { rows } = await t.sql.query(ADD_INVALID)
  await older.release()
  expect(await completeAll(t, replacing)).toEqual([])
  expect(await t.mill.jobs.get(older.id)).toMatchObject({ supersededBy: rows[0].id })
})

test.each<[string, object]>([
  ['keep', { dedup: 'k', merge: 'keep' }],
  ['record', { dedup: { key: 'k', scope: 'record' }, keep: { completed: '7d' } }],
])('with %s, a valid call is dropped as the duplicate of an invalid job', async (_, options) => {
  await using t = await setup()
  const kind = defineJob('order', { ...options, input })
  await publish(t, [kind])
  await t.sql.query(ADD_INVALID)
  const { id } = await t.mill.enqueue(kind, 1)
  expect(await t.mill.jobs.get(id)).toMatchObject({ input: '7' })
})
