import { expect, test } from 'vitest'
import { defineJob, InvalidOptionError, typed } from 'millrace'
import { createId } from '../../../src/core/id.ts'
import type { Dedup } from '../../../src/jobs/define/dedup-options.ts'
import { countRows, NOON, setup } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { addJob } from '../add-job/calls.ts'

const input = typed<number>()
const key = 'k'
const invoice = defineJob('invoice', { input })
const ship = defineJob('ship', { input, keep: { completed: '7d' } })
const CLASH = /a job of kind "invoice" was enqueued with this id.*its own id.*scope: 'record'/

const RULES: readonly (Dedup<number> | undefined)[] = [
  undefined,
  key,
  { key, scope: 'live' },
  { key, scope: 'record' },
  { key, throttle: '1m' },
  { key, debounce: '1m' },
]

test('an id of another kind is an error under every rule of keys, and nothing is written', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(invoice, 1)
  for (const dedup of RULES) {
    await t.sql.query('begin')
    const kind = defineJob('ship', { input, dedup, keep: { completed: '7d' } })
    for (const producer of [t.mill, t.mill.in(t.sql)]) {
      await expect(producer.enqueue(kind, 1, { id })).rejects.toThrow(CLASH)
      const bulk = producer.enqueueMany(kind, [1, 2], (n) => (n === 2 ? { id } : {}))
      await expect(bulk).rejects.toThrow(CLASH)
    }
    expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 1 })
    await t.sql.query('commit')
  }
})

test('the id of a call that was merged belongs to its kind', async () => {
  await using t = await setup()
  const options = { id: createId(NOON), dedup: key }
  const first = await t.mill.enqueue(invoice, 1, { dedup: key })
  await t.mill.enqueue(invoice, 2, options)
  await expect(t.mill.enqueue(ship, 1, options)).rejects.toThrow(CLASH)
  const named = { queue: 'default', id: options.id }
  await expect(addJob(t.sql, 'ship', named)).rejects.toThrow('invalid id')
  expect(await t.mill.enqueue(invoice, 3, options)).toMatchObject({ id: first.id, outcome: 'kept' })
})

test('a clash fails no other call of its batch, and repeated ids share one lookup', async () => {
  await using t = await setup()
  using statements = watchStatements(t.schema)
  const [id, other] = [createId(NOON), createId(NOON)]
  const results = await Promise.allSettled([
    t.mill.enqueue(invoice, 1, { id }),
    t.mill.enqueue(ship, 1, { id }),
    t.mill.enqueue(invoice, 2, { id }),
    t.mill.enqueue(ship, 2, { id: other }),
  ])
  expect(results).toMatchObject([
    { value: { outcome: 'inserted' } },
    { reason: expect.any(InvalidOptionError) },
    { value: { outcome: 'kept' } },
    { value: { outcome: 'inserted' } },
  ])
  expect(statements.count('kinds_of_jobs')).toBe(1)
})

test('calls without an id or with a new one need no lookup', async () => {
  await using t = await setup()
  using statements = watchStatements(t.schema)
  const dedup = { key, scope: 'record' } as const
  await t.mill.enqueue(ship, 1, { id: createId(NOON), dedup })
  await t.mill.enqueue(ship, 2, { dedup })
  await t.mill.enqueueMany(ship, [3, 4], { dedup })
  expect(statements.count('kinds_of_jobs')).toBe(0)
})

test('jobs.copy refuses an id of another kind, and stays idempotent', async () => {
  await using t = await setup()
  const [taken, original] = [await t.mill.enqueue(invoice, 1), await t.mill.enqueue(ship, 1)]
  await expect(t.mill.jobs.copy(original.id, { id: taken.id })).rejects.toThrow(CLASH)
  const id = createId(NOON)
  await t.mill.jobs.copy(original.id, { id })
  expect(await t.mill.jobs.copy(original.id, { id })).toEqual({ id })
})

test.each(['add_job(', 'enqueue(', "enqueue_in_group('a', "])(
  'the SQL function %s…) refuses an id of another kind',
  async (start) => {
    await using t = await setup()
    const { id } = await t.mill.enqueue(invoice, 1)
    const call = (kind: string) =>
      t.sql.query(`select ${start}$1, queue => 'default', id => $2) as id`, [kind, id])
    expect((await call('invoice')).rows).toEqual([{ id }])
    await expect(call('ship')).rejects.toMatchObject({
      code: '22023',
      hint: expect.stringContaining('another kind'),
    })
  },
)

test('enqueueMany refuses one id for several inputs, and enqueues none', async () => {
  await using t = await setup()
  const id = createId(NOON)
  for (const inputs of [[1, 2], [1, 2].values()]) {
    const writing = t.mill.enqueueMany(ship, inputs, { id })
    await expect(writing).rejects.toThrow(/several inputs.*Pass a function/)
  }
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 0 })
  expect(await t.mill.enqueueMany(ship, [1], { id })).toMatchObject([{ outcome: 'inserted' }])
})
