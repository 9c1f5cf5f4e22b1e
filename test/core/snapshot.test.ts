import { expect, test } from 'vitest'
import { defineJob, InvalidInputError, jsonOf, typed } from 'millrace'
import type { Schema } from 'millrace'
import { takeItems } from '../../src/core/snapshot.ts'
import { setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'

const row = defineJob('row', { input: typed<unknown>() })

async function inputs({ sql }: Setup): Promise<unknown[]> {
  return (await sql.query('select payload from jobs order by id')).rows.map((job) => job.payload)
}

test('plain items are copied without being prepared, and an object that they share is copied once', () => {
  const template = { text: 'hello' }
  const [items] = takeItems([{ template }, { template }], () => expect.unreachable())
  expect(items[0]?.template).not.toBe(template)
  expect(items[0]?.template).toBe(items[1]?.template)
})

test('an array of several statements that is cleared after the call is stored whole', async () => {
  await using t = await setup()
  const buffer = Array.from({ length: 6_000 }, (_, index) => index)
  const writing = t.mill.enqueueMany(row, buffer)
  buffer.length = 0
  expect(await writing).toHaveLength(6_000)
})

test('an iterator is read lazily, so it may reuse its item', async () => {
  await using t = await setup()
  function* rows(): Generator<{ line: number }> {
    const item = { line: 0 }
    for (item.line = 1; item.line <= 3; item.line += 1) yield item
  }
  await t.mill.enqueueMany(row, rows())
  expect(await inputs(t)).toEqual([{ line: 1 }, { line: 2 }, { line: 3 }])
})

test('the function for the options gets the items themselves, and may return getters of private fields', async () => {
  await using t = await setup()
  class Options {
    readonly #group: string
    constructor(group: string) {
      this.#group = group
    }
    get group(): string {
      return this.#group
    }
    cost = 2
  }
  const options = new Map<unknown, Options>([[{}, new Options('acme')]])
  const [job] = await t.mill.enqueueMany(row, [...options.keys()], (key) => options.get(key) ?? {})
  expect(await t.mill.jobs.get(job?.id ?? '')).toMatchObject({ group: 'acme' })
})

test('an item whose toJSON reads private state is stored as it was, in its place', async () => {
  await using t = await setup()
  const url = new URL('https://example.com/a')
  const links = defineJob('link', { input: jsonOf<{ link: URL | string }>() })
  const writing = t.mill.enqueueMany(links, [{ link: 'first' }, { link: url }, { link: 'last' }])
  url.pathname = '/b'
  await writing
  expect(await inputs(t)).toEqual(
    ['first', 'https://example.com/a', 'last'].map((link) => ({ link })),
  )
})

test('an item that contains itself is rejected with its index', async () => {
  await using t = await setup()
  const cycle: Record<string, unknown> = {}
  cycle['left'] = cycle['right'] = cycle
  const writing = t.mill.enqueueMany(row, [{}, cycle])
  await expect(writing).rejects.toThrow(InvalidInputError)
  await expect(writing).rejects.toThrow('1.right')
})

test('an asynchronous schema checks one plain item at a time, and only the first of them twice', async () => {
  await using t = await setup()
  const checks: string[] = []
  async function validate(value: unknown): Promise<{ value: unknown }> {
    checks.push(`start ${String(value)}`)
    await Promise.resolve()
    checks.push('end')
    return { value }
  }
  const input: Schema = { '~standard': { version: 1, vendor: 'test', validate } }
  await t.mill.enqueueMany(defineJob('checked', { input }), [[1], [2], [3]])
  expect(checks.join()).toBe('start 1,start 1,end,end,start 2,end,start 3,end')
})
