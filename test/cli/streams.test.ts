import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { open } from 'millrace'
import { millrace, startMillrace } from '../support/command-line.ts'
import { numbered, orders, takeUntil } from '../support/streams.ts'
import { freshNamespace } from './namespace.ts'

async function setup() {
  const { url, schema, args: namespaceArgs } = await freshNamespace()
  const run = (args: readonly string[], input = '') =>
    millrace([...args, ...namespaceArgs], { input })
  return { run, url, schema, namespaceArgs }
}

test(
  'streams publish writes an event, and reading does not assign its offset',
  { tags: ['slow'] },
  async () => {
    const { run, url, schema } = await setup()
    expect(await run(['streams', 'list'])).toEqual({ code: 0, out: 'no streams\n', err: '' })
    const published = await run(['streams', 'publish', 'orders', '{"n":1}', '--key', 'k'])
    expect(published).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^[0-9A-Z]{26}\n$/),
      err: '',
    })
    const second = await run(['streams', 'publish', 'orders', '-', '--json'], '{"n":2}')
    expect(JSON.parse(second.out)).toEqual({ id: expect.any(String) })
    expect(await run(['streams', 'read', 'orders'])).toEqual({
      code: 0,
      out: 'no events\n',
      err: 'events without an offset yet: 2. They get it from a consumer, or within a minute from a worker\n',
    })
    expect((await run(['streams', 'list'])).out).toMatch(
      /^stream +head +events +waiting\norders +0 +0 +2\n$/,
    )

    await using mill = await open(url, { schema })
    await mill.streams.read(orders)
    expect((await run(['streams', 'read', 'orders'])).out).toMatch(
      /^offset +published at +key +data\n1 +\d{4}\S+Z +k +\{"n":1\}\n2 +\S+ +- +\{"n":2\}\n$/,
    )
    const one = await run(['streams', 'read', 'orders', '--after', '1', '--limit', '1', '--json'])
    expect(JSON.parse(one.out)).toMatchObject({ offset: 2, data: { n: 2 }, key: null })
    expect(
      (await run(['streams', 'read', 'orders', '--key', 'k', '--json'])).out.split('\n'),
    ).toHaveLength(2)
    expect(JSON.parse((await run(['streams', 'list', '--json'])).out)).toEqual({
      stream: 'orders',
      head: 2,
      events: 2,
      waiting: 0,
    })
  },
)

test('streams offsets lists consumers, trim removes the oldest events, and reading below them says so', async () => {
  const { run, url, schema } = await setup()
  await using mill = await open(url, { schema })
  expect((await run(['streams', 'offsets', 'orders'])).out).toBe('no consumers\n')
  await mill.publishMany(orders, numbered(1, 9))
  await takeUntil(mill.subscribe(orders, { as: 'billing' }), 4)
  expect((await run(['streams', 'offsets', 'orders'])).out).toMatch(
    /^consumer +offset +lag +holder\nbilling +3 +6 +-\n$/,
  )
  const listed = await run(['streams', 'offsets', 'orders', '--json'])
  expect(JSON.parse(listed.out)).toEqual({ as: 'billing', offset: 3, lag: 6, holder: null })
  expect((await run(['streams', 'trim', 'orders', '--before', '7'])).out).toBe('6 removed\n')
  expect((await run(['streams', 'trim', 'orders', '--before', '30d', '--json'])).out).toMatch(
    '"removed": 0',
  )
  expect(await run(['streams', 'read', 'orders', '--after', '2'])).toMatchObject({
    code: 1,
    err: expect.stringContaining('EVENTS_TRIMMED: events 3 to 6'),
  })
  expect((await run(['streams', 'trim', 'orders', '--before', '100'])).code).toBe(2)
  expect((await run(['streams', 'trim', 'orders', '--before', 'soon'])).code).toBe(2)
  expect((await run(['streams', 'trim', 'orders'])).code).toBe(2)
  expect((await run(['streams', 'read', 'orders', '--after', '-1'])).code).toBe(2)
})

test('streams remove-consumer deletes a consumer only while no process runs it', async () => {
  const { run, url, schema } = await setup()
  await using mill = await open(url, { schema })
  await mill.publishMany(orders, numbered(1, 3))
  await mill.streams.save(orders, 'search', 0)
  const remove = () => run(['streams', 'remove-consumer', 'orders', 'billing'])
  for await (const _ of mill.subscribe(orders, { as: 'billing' })) {
    expect(await remove()).toMatchObject({ code: 1, out: expect.stringContaining('not removed') })
    break
  }
  expect(await remove()).toMatchObject({ code: 0, out: 'removed\n' })
  expect((await remove()).code).toBe(1)
  expect(await mill.streams.consumers(orders)).toMatchObject([{ as: 'search' }])
})

test(
  'streams follow prints events from an offset on, as they are assigned offsets',
  { tags: ['slow'] },
  async () => {
    const { run, url, schema } = await setup()
    await using mill = await open(url, { schema })
    await mill.publishMany(orders, numbered(1, 3))
    await mill.streams.read(orders)
    const following = run(['streams', 'follow', 'orders', '--after', '1', '--limit', '4'])
    await mill.publishMany(orders, numbered(4, 5))
    await mill.streams.read(orders)
    const { code, out } = await following
    expect(code).toBe(0)
    expect(out).toMatch(/^2 {2}\S+ {2}- {2}\{"n":2\}\n3 .*\n4 .*\n5 .*\n$/)
  },
)

test(
  'streams follow prints a notice if events are waiting for their offsets',
  { tags: ['slow'] },
  async () => {
    const { url, schema, namespaceArgs } = await setup()
    await using mill = await open(url, { schema })
    await mill.publish(orders, { n: 1 })
    const args = ['streams', 'follow', 'orders', '--after', '0', '--limit', '1']
    const following = startMillrace([...args, ...namespaceArgs])
    const [notice] = await once(following.stderr, 'data')
    expect(String(notice)).toBe(
      'events without an offset yet: 1. They get it from a consumer, or within a minute from a worker\n',
    )
    await mill.streams.read(orders)
    expect(await text(following.stdout)).toMatch(/^1 .*\{"n":1\}\n$/)
  },
)
