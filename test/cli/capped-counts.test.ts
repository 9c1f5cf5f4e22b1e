// @module-tag slow
import { defineOutbox, GiveUp, open, typed } from 'millrace'
import { expect, test } from 'vitest'
import { millrace } from '../support/command-line.ts'
import { numbered, orders } from '../support/streams.ts'
import { until } from '../support/until.ts'
import { freshNamespace } from './namespace.ts'

test('the events of a long stream are printed as a bound', async () => {
  const { url, schema, args } = await freshNamespace()
  await using mill = await open(url, { schema })
  await mill.streams.save(orders, 'search', 0)
  await mill.publishMany(orders, numbered(1, 10_005))
  const run = (...words: readonly string[]) => millrace(['streams', ...words, ...args])
  expect((await run('list')).out).toMatch(/^orders +0 +0 +10000\+$/m)
  expect((await run('offsets', 'orders')).out).toMatch(/^search +0 +10000\+ /m)
  expect((await run('read', 'orders')).err).toContain('yet: 10000+.')
})

test('halted keys, and the messages behind one, are printed as bounds', async () => {
  const { url, schema, args } = await freshNamespace()
  await using mill = await open(url, { schema, logger: false })
  const hooks = defineOutbox('hooks', {
    message: typed<string>(),
    key: (key) => key,
    onDead: 'halt',
  })
  const keys = Array.from({ length: 1_005 }, (_, index) => ['a', `b${index}`]).flat()
  await Promise.all(keys.map((key) => mill.send(hooks, key)))
  await mill
    .worker({ concurrency: 100 })
    .deliver(hooks, () => Promise.reject(new GiveUp('refused')))
    .start()
  await until(async () => (await mill.outboxes.list())[0]?.halted.value === 1_006)
  const { out, err } = await millrace(['outboxes', 'halted', ...args])
  expect(out).toMatch(/^hooks +a .* 1000\+$/m)
  expect(err).toBe('Only the first 1000 halted keys are listed.\n')
})
