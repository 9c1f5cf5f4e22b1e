import { Client } from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { defineHandlers, defineJob, GiveUp, typed } from 'millrace'
import type { HookInput } from 'millrace'
import { testMill } from 'millrace/testing'
import { databaseOfFile, poolOfFile } from '../support/file-database.ts'

const options = {
  input: typed<string>(),
  dedup: { key: (key: string) => key, scope: 'record' },
  keep: { completed: '7d' },
} as const
const bill = defineJob('bill', options)
const handlers = defineHandlers().handle(bill, (key) => {
  if (key === 'dead') throw new GiveUp('declined')
})

test('a drain frees a key when its retention ends, and the record reads as before', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const sql = new Client(await databaseOfFile())
  await sql.connect()
  onTestFinished(() => sql.end())
  const { id } = await mill.enqueue(bill, 'one')
  await mill.enqueueMany(bill, ['bulk', 'sql', 'dead'])
  await mill.enqueue(bill, 'forever', { keep: { completed: 'forever' } })
  await mill.drain(handlers, { for: '6d' })
  const record = await mill.jobs.get(id)
  expect(await mill.enqueue(bill, 'one')).toMatchObject({ id, outcome: 'kept' })

  await mill.drain(handlers, { for: '2d' })
  expect(await mill.jobs.get(id)).toEqual(record)
  expect((await mill.jobs.list({ kind: bill, dedupKey: 'one' }).page()).items).toEqual([record])
  expect(await mill.enqueue(bill, 'one')).toMatchObject({ outcome: 'inserted' })
  expect(await mill.enqueueMany(bill, ['one', 'bulk', 'dead', 'forever'])).toMatchObject(
    ['kept', 'inserted', 'kept', 'kept'].map((outcome) => ({ outcome })),
  )
  await sql.query(`select "${mill.schema}".add_job('bill', '"sql"', dedup_key => 'sql')`)
  expect((await mill.jobs.list({ kind: bill, dedupKey: 'sql' }).page()).items).toHaveLength(2)
})

test('a key is free for a handler in the middle of a drain', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const webhook = defineJob('webhook')
  for (const delay of ['0s', '3d', '40d', '42d'] as const)
    await mill.enqueue(webhook, undefined, { delay })
  const all = [handlers, defineHandlers().handle(webhook, (_input, run) => run.enqueue(bill, 'a'))]
  const runs = await mill.drain(all, { for: '45d' })
  expect(runs.filter(({ kind }) => kind === 'bill')).toHaveLength(2)
})

test('a record that an unfinished hook needs keeps its key', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const undo = defineJob('undo', { input: typed<HookInput>() })
  const order = defineJob('order', { ...options, whenCancelled: undo })
  await mill.jobs.cancel((await mill.enqueue(order, 'a')).id)
  await mill.drain(handlers, { for: '8d' })
  expect(await mill.enqueue(order, 'a')).toMatchObject({ outcome: 'kept' })
  await mill.drain(
    defineHandlers().handle(undo, () => {}),
    { for: '1m' },
  )
  expect(await mill.enqueue(order, 'a')).toMatchObject({ outcome: 'inserted' })
})
