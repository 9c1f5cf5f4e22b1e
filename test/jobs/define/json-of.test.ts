import { expect, test } from 'vitest'
import {
  defineHandlers,
  defineJob,
  defineOutbox,
  defineStream,
  InvalidInputError,
  jsonOf,
  JsonText,
  typed,
} from 'millrace'
import type { JobKind } from 'millrace'
import { runHandler, testMill } from 'millrace/testing'
import { notices } from '../../support/notices.ts'
import { prepareJob } from '../../../src/jobs/enqueue/new-job.ts'
import { poolOfFile } from '../../support/file-database.ts'

const at = new Date('2030-01-31T12:00:00Z')
const ISO = at.toISOString()
const anything = defineJob('anything', { input: jsonOf<unknown>() })
const prepare = async (input: unknown, kind: JobKind = anything) =>
  prepareJob(kind, input, { options: {}, now: 0, maxPayload: 100_000 })

class Money {
  readonly cents = 150
  toJSON(): string {
    return `${this.cents / 100} EUR`
  }
}

class User {
  readonly joinedAt = at
  greet(): string {
    return `since ${this.joinedAt.getFullYear()}`
  }
}

test.each<readonly [string, unknown]>([
  ['a Date', at],
  ['nested dates', { list: [{ at }], invalid: new Date(Number.NaN) }],
  ['instances', { price: new Money(), user: new User(), url: new URL('https://example.com/') }],
  ['undefined and functions', { a: undefined, b: () => 1, c: [undefined, Number.NaN] }],
  ['bytes', Buffer.from('ab')],
  ['half of a surrogate pair', '\ud800\u0000'],
])('the payload for %s is what JSON.stringify writes', async (_what, input) => {
  expect((await prepare(input)).payload).toBe(JSON.stringify(input))
})

test('no input is stored as null, and JSON text as it is', async () => {
  expect((await prepare(undefined)).payload).toBe('null')
  expect((await prepare(new JsonText('{"n":1.0}'))).payload).toBe('{"n":1.0}')
})

const cycle: { self?: unknown } = {}
cycle.self = [cycle]
const nested = (depth: number): unknown => JSON.parse('['.repeat(depth) + ']'.repeat(depth))

test.each<readonly [string, unknown]>([
  ['items.1.id: JSON has no bigint', { items: [at, { id: 1n }] }],
  ['prices: a Map would be stored empty', { at, prices: new Map([['tea', 300]]) }],
  ['file: JSON has no bytes', { file: new ArrayBuffer(2) }],
  ['file: JSON has no bytes', { file: new DataView(new ArrayBuffer(2)) }],
  ['0.tags: a Set would be stored empty', [{ toJSON: () => ({ tags: new Set() }) }]],
  ['self.0: it contains itself', cycle],
  ['nested deeper than 1000', nested(1_001)],
  ['JSON has no function', () => 1],
  ['reading it failed', { toJSON: () => JSON.parse('{') }],
])('a value that cannot be written is rejected: %s', async (message, input) => {
  await expect(prepare(input)).rejects.toThrow(InvalidInputError)
  await expect(prepare(input)).rejects.toThrow(message)
})

test('typed rejects a Date, and names jsonOf', async () => {
  const strict = defineJob('anything', { input: typed<unknown>() })
  await expect(prepare({ at }, strict)).rejects.toThrow(/at: a Date.*jsonOf<T>\(\)/)
})

test('typed rejects a class with getters, which jsonOf accepts', async () => {
  class Customer {
    readonly id = 7
    get email(): string {
      return `${this.id}@example.com`
    }
  }
  const strict = defineJob('anything', { input: typed<unknown>() })
  const input = { to: new Customer() }
  await expect(prepare(input, strict)).rejects.toThrow(/to: .*Customer.*email.*jsonOf<T>\(\)/)
  expect((await prepare(input)).payload).toBe('{"to":{"id":7}}')
})

test('as a Standard Schema it returns the JSON of its input', () => {
  expect(jsonOf<Date>()['~standard'].validate(at)).toEqual({ value: ISO })
})

test('the key is computed from what is stored, even if toJSON changes its mind', async () => {
  let calls = 0
  const kind = defineJob('anything', { input: jsonOf<unknown>(), dedup: String })
  const job = await prepare({ toJSON: () => (calls += 1) }, kind)
  expect([job.payload, job.keyed?.key]).toEqual(['1', '1'])
})

test(
  'the functions of a kind, its handler and the checks of a test get the JSON',
  { tags: ['slow'] },
  async () => {
    await using mill = await testMill({ database: await poolOfFile() })
    const seen: unknown[] = []
    const remind = defineJob('remind', {
      input: jsonOf<{ at: Date; price?: Money }>(),
      dedup: (input) => input.at.slice(0, 10),
      group: (input) => input.at.slice(0, 4),
      carry: (input) => ({ since: input.at }),
      merge(existing, incoming) {
        seen.push(existing.input.at, incoming.input.price)
        return { input: { at: new Date(0), price: new Money() }, carry: existing.carry }
      },
    })
    await mill.enqueueMany(remind, [{ at }, { at, price: new Money() }])
    expect(
      await mill.assertEnqueued(remind, { at: new Date(0), price: new Money() }),
    ).toMatchObject({
      dedupKey: '2030-01-31',
      group: '1970',
    })
    await mill.assertNotEnqueued(remind, { at })
    await mill.drain(
      defineHandlers().handle(remind, (input, run) => void seen.push(input, run.carry)),
    )
    expect(seen).toEqual([
      ISO,
      '1.5 EUR',
      { at: new Date(0).toISOString(), price: '1.5 EUR' },
      { since: ISO },
    ])
  },
)

test('schedules, children, follow-ups and restarts take a Date', { tags: ['slow'] }, async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const seen: string[] = []
  const child = defineJob('child', { input: jsonOf<Date>() })
  const parent = defineJob('parent', { input: jsonOf<{ at: Date; round: number }>() })
  const handlers = defineHandlers()
    .handle(child, (input) => void seen.push(input))
    .handle(parent, async (input, run) => {
      if (input.round === 0) return run.restart({ at: new Date(input.at), round: 1 })
      await run.call(child, input.at)
      await run.callMany(child, [at], { name: 'many' })
      return run.enqueue(child, at)
    })
  await mill.schedule('s', { every: '1h', kind: parent, input: { at, round: 0 }, overlap: 'allow' })
  await mill.drain(handlers, { for: '90m' })
  await runHandler(handlers, child, at)
  expect(seen).toEqual([ISO, ISO, ISO, ISO])
})

test(
  'results, signals, messages and events take a Date, without a warning',
  { tags: ['slow'] },
  async () => {
    await using mill = await testMill({ database: await poolOfFile() })
    using warnings = notices(mill.schema)
    const dated = jsonOf<{ at: Date }>()
    const child = defineJob('child', { result: dated })
    const parent = defineJob('parent', { result: typed<string[]>(), signals: { paid: dated } })
    const handlers = defineHandlers()
      .handle(child, () => ({ at }))
      .handle(parent, async (_input, run) => [
        (await run.call(child)).at,
        (await run.waitFor('paid')).at,
      ])
    const { id } = await mill.enqueue(parent)
    await mill.jobs.signal(parent, id, 'paid', { at })
    await mill.drain(handlers)
    expect(await mill.jobs.get(id)).toMatchObject({ result: [ISO, ISO] })
    expect((await runHandler(handlers, child)).result).toEqual({ at: ISO })

    const outbox = defineOutbox('hooks', {
      message: dated,
      key: (message) => message.at,
      onDead: 'continue',
    })
    await mill.send(outbox, { at })
    expect(await mill.sent(outbox)).toEqual([{ at: ISO }])
    const stream = defineStream('payments', { data: dated })
    await mill.publish(stream, { at })
    await mill.publishMany(stream, [{ data: { at } }])
    expect(await mill.published(stream)).toEqual([{ at: ISO }, { at: ISO }])
    expect(warnings.messages).toEqual([])
  },
)
