import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineHandlers, defineJob, StepFailedError, typed } from 'millrace'
import { testMill } from 'millrace/testing'
import { poolOfFile } from '../support/file-database.ts'
import { manualSetup, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import {
  startFlow,
  child,
  endOf,
  fail,
  flow,
  stepsOf,
  untilSuspended,
  workOn,
  workOnChildren,
} from './flows.ts'
import type { FlowHandler } from './flows.ts'

const collect: FlowHandler = async (run) => {
  const items: unknown[] = []
  for (;;) {
    const event = await run.receive(`event ${items.length}`, ['go', 'other'])
    if (event.signal === 'other') return items
    items.push(event.data)
  }
}

test.each(['before the first run', 'while it is suspended', 'while it runs'])(
  'equal signals are each received once, in the order of sending: %s',
  async (when) => {
    await using t = await setup()
    const { id } = await t.mill.enqueue(flow)
    if (when !== 'before the first run') await workOn(t.mill, collect)
    for (const [index, item] of ['tea', 'tea', null, 'rice'].entries()) {
      if (when === 'while it is suspended') await untilSuspended(t.sql, id, index + 1)
      await t.mill.signal(flow, id, 'go', item)
    }
    await t.mill.signal(flow, id, 'other')
    await t.mill.signal(flow, id, 'go', 'too late')
    if (when === 'before the first run') await workOn(t.mill, collect)

    expect(await endOf(t, id)).toEqual(['tea', 'tea', null, 'rice'])
  },
)

test('a signal whose transaction commits after a later one is not lost', async () => {
  await using t = await setup()
  const id = await startFlow(t.mill, collect)
  await t.sql.query('begin')
  await t.mill.in(t.sql).signal(flow, id, 'go', 'slow')
  await t.mill.signal(flow, id, 'go', 'fast')
  await until(async () => (await stepsOf(t.sql, id)).includes('event 0 completed'))
  await t.sql.query('commit')
  await t.mill.signal(flow, id, 'other')

  expect(await endOf(t, id)).toEqual(['fast', 'slow'])
})

test(
  'a job stores one signal per name and id, also from calls at the same time',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { id } = await t.mill.enqueue(flow)
    await t.sql.query('begin')
    await t.mill.in(t.sql).signal(flow, id, 'go', 1, { id: 'a' })
    const again = t.mill.signal(flow, id, 'go', 2, { id: 'a' })
    await t.sql.query('commit')
    expect(await again).toEqual({ matched: 1, applied: 1 })
    await t.mill.signal(flow, id, 'go', 3, { id: 'b' })
    await t.mill.signal(flow, id, 'go', 4, { id: 'a' })
    await t.mill.signal(flow, id, 'other', undefined, { id: 'a' })
    await workOn(t.mill, collect)

    expect(await endOf(t, id)).toEqual([1, 3])
  },
)

test('receives that wait at the same time get different signals', { tags: ['slow'] }, async () => {
  await using t = await setup()
  const id = await startFlow(t.mill, async (run) => {
    const events = await Promise.all(['a', 'b', 'c'].map((name) => run.receive(name, ['go'])))
    return events.map(({ data }) => data)
  })
  await untilSuspended(t.sql, id)
  await t.sql.query('begin')
  for (const item of [1, 2, 3, 4]) await t.mill.in(t.sql).signal(flow, id, 'go', item)
  await t.sql.query('commit')

  expect(await endOf(t, id)).toEqual([1, 2, 3])
})

test(
  'a receive that has lost a race leaves the signal for the next one',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const id = await startFlow(t.mill, async (run) => {
      const loser = run.receive('loser', ['go'], { timeout: '1s' }).then((event) => event?.data)
      await Promise.race([loser, run.step('winner', () => 1)])
      await run.step('send', async () => void (await t.mill.signal(flow, id, 'go', 'kept')))
      await run.sleep('past the timeout', '2s')
      return run.receive('next', ['go'], { timeout: 0 })
    })

    expect(await endOf(t, id)).toEqual({ signal: 'go', data: 'kept' })
  },
)

test(
  'a receive returns null at its timeout, and a retry keeps that',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    let isDown = true
    const id = await startFlow(t.mill, async (run) => {
      const event = await run.receive('event', ['go'], { timeout: '1s' })
      await run.step('go on', () => undefined)
      return isDown ? fail() : { event }
    })
    expect(await endOf(t, id)).toBe('dead: Error: busy')
    isDown = false
    await t.mill.signal(flow, id, 'go', 1)
    await t.mill.jobs.retry(id)
    expect(await endOf(t, id)).toEqual({ event: null })
  },
)

test(
  'a signal wakes a receive, also if a step or a waitFor of its name has ended',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const id = await startFlow(t.mill, async (run) => {
      await run.step('other', () => 1)
      const first = await run.waitFor('go')
      return [first, await run.receive('a', ['go']), await run.receive('b', ['other'])]
    })
    for (const [index, name] of (['go', 'go', 'other'] as const).entries()) {
      await untilSuspended(t.sql, id, index + 1)
      await t.sql.query('begin')
      await t.mill.in(t.sql).signal(flow, id, name, index)
      await t.sql.query('commit')
    }

    expect(await endOf(t, id)).toEqual([0, { signal: 'go', data: 1 }, { signal: 'other', data: 2 }])
  },
)

test(
  'data that the schema rejects fails the run, and at the last failure reaches the handler',
  { tags: ['slow'] },
  async () => {
    await using mill = await testMill({ database: await poolOfFile() })
    const options = { result: typed<unknown>(), retry: { failures: 3 } }
    const sender = defineJob('cart', { ...options, signals: { add: typed<unknown>() } })
    const cart = defineJob('cart', { ...options, signals: { add: z.number() } })
    const { id } = await mill.enqueue(cart)
    await mill.signal(sender, id, 'add', 'seven')
    await mill.signal(sender, id, 'add', 8)
    const runs = await mill.drain(
      defineHandlers().handle(cart, async (_input, run) => {
        const first = await run.receive('first', ['add']).catch((error: unknown) => error)
        return [first instanceof StepFailedError, await run.receive('second', ['add'])]
      }),
      { for: '1h' },
    )

    expect(runs.map(({ outcome }) => outcome)).toEqual(['retried', 'retried', 'completed'])
    expect(runs.at(-1)?.result).toEqual([true, { signal: 'add', data: 8 }])
  },
)

test('an open receive takes the names of a later release', { tags: ['slow'] }, async () => {
  await using t = await setup()
  const before = await workOn(t.mill, (run) => run.receive('event', ['go']))
  const { id } = await t.mill.enqueue(flow)
  await untilSuspended(t.sql, id)
  await before.stop()
  await workOn(t.mill, (run) => run.receive('event', ['go', 'other']))
  await t.mill.signal(flow, id, 'other', 1)

  expect(await endOf(t, id)).toEqual({ signal: 'other', data: 1 })
})

test.each([
  ['go', /pass an array of 1 to 100 signal names/],
  [[], /pass an array/],
  [['typo'], /only these signals: go, other/],
])('receive rejects the signals %j', { tags: ['slow'] }, async (signals, message) => {
  await using t = await manualSetup()
  const id = await startFlow(t.mill, (run) => Reflect.apply(run.receive, run, ['event', signals]))
  expect(await endOf(t, id)).toMatch(message)
})

const racesChild: FlowHandler = async (run) => [
  await Promise.race([run.receive('one', ['go']), run.call(child, 1)]),
  await run.receive('two', ['go'], { timeout: 0 }),
]

test(
  'a receive that finds its signal together with an earlier end of a child leaves it unread',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const worker = await workOn(t.mill, racesChild)
    const { id } = await t.mill.enqueue(flow)
    await untilSuspended(t.sql, id)
    await worker.stop()
    await workOnChildren(t.mill, () => 'child')
    await until(
      async () => (await t.sql.query('select from children where outcome is not null')).rowCount,
    )
    t.clock.advance(10)
    await t.mill.signal(flow, id, 'go', 7)
    await workOn(t.mill, racesChild)

    expect(await endOf(t, id)).toEqual(['child', { signal: 'go', data: 7 }])
  },
)
