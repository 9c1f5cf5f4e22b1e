import { afterAll, beforeAll, expect, test } from 'vitest'
import { defineOutbox, GiveUp, migrations, open, typed } from 'millrace'
import type { Mill } from 'millrace'
import { millrace } from '../support/command-line.ts'
import { freshDatabase } from '../support/database.ts'
import type { FreshDatabase } from '../support/database.ts'

const schema = 'cli_outboxes'
let database: FreshDatabase
let mill: Mill

beforeAll(async () => {
  database = await freshDatabase()
  await using tables = migrations(database.url, { schema })
  await tables.up()
  mill = await open(database.url, { schema, logger: false })
})

afterAll(async () => {
  await mill.close()
  await database.drop()
})

const run = (...args: readonly string[]) => millrace([...args, '-d', database.url, '-s', schema])

test('outboxes halted lists the keys halted by a dead message, and skip resumes one', async () => {
  const message = typed<string>()
  const hooks = defineOutbox('hooks', { message, key: () => 'order 7', onDead: 'halt' })
  expect(await run('outboxes', 'halted')).toMatchObject({ code: 0, out: 'no halted keys\n' })
  const { id } = await mill.send(hooks, 'refused')
  const next = await mill.send(hooks, 'next')
  const worker = mill.worker().deliver(hooks, (text) => {
    if (text === 'refused') throw new GiveUp('nobody takes it')
  })
  await worker.start()
  await mill.jobs.wait(id)

  const { out } = await run('outboxes', 'halted', 'hooks')
  expect(out).toMatch(/^outbox +key +dead message +since +waiting\nhooks +order 7 +/)
  expect(await run('outboxes', 'list')).toMatchObject({
    out: expect.stringMatching(
      /^outbox +waiting +running +keys +halted keys\nhooks +1 +0 +1 +1\n$/,
    ),
  })
  const json = await run('outboxes', 'halted', '--json')
  expect(JSON.parse(json.out)).toMatchObject({ outbox: 'hooks', key: 'order 7', id, waiting: 1 })
  expect((await run('jobs', 'list', '--kind', 'hooks')).out).toContain('when its key is free')
  expect((await run('jobs', 'show', next.id)).out).toMatch(/^due +when its key is free$/m)
  expect(await run('outboxes', 'skip', 'hooks', 'order 7')).toMatchObject({
    code: 0,
    out: `key order 7 continues without ${id}\n`,
  })
  expect(await mill.jobs.wait(next.id)).toMatchObject({ state: 'completed' })
  const again = await run('outboxes', 'skip', 'hooks', 'order 7', '--json')
  expect(again).toMatchObject({ code: 1, err: '' })
  expect(JSON.parse(again.out)).toEqual({ outbox: 'hooks', key: 'order 7', skipped: null })
  expect((await run('jobs', 'list', '--kind', 'hooks', '--state', 'dead')).out).toContain(id)
})

test('jobs copy --position original corrects a halting message', { tags: ['slow'] }, async () => {
  const orders = defineOutbox('orders', { message: typed<string>(), onDead: 'halt' })
  const { id } = await mill.send(orders, 'typo', { key: 'a' })
  const next = await mill.send(orders, 'paid', { key: 'a' })
  const delivered: string[] = []
  const worker = mill.worker().deliver(orders, (text) => {
    if (text === 'typo') throw new GiveUp('rejected')
    delivered.push(text)
  })
  await worker.start()
  await mill.jobs.wait(id)
  const result = await run('jobs', 'copy', id, '"placed"', '--position', 'original')
  expect(result).toMatchObject({ code: 0, err: '' })
  await mill.jobs.wait(next.id)
  expect(delivered).toEqual(['placed', 'paid'])
})
