import { randomUUID } from 'node:crypto'
import * as v from 'valibot'
import { expect, test } from 'vitest'
import { z } from 'zod'
import {
  defineHandlers,
  defineJob,
  defineOutbox,
  defineStream,
  GiveUp,
  JsonText,
  typed,
} from 'millrace'
import type { Schema } from 'millrace'
import { testMill } from 'millrace/testing'
import { poolOfFile } from '../../support/file-database.ts'

const keyed = z.object({ to: z.string(), key: z.string().default(randomUUID) })
const ofValibot = v.object({ to: v.string(), key: v.optional(v.string(), () => randomUUID()) })
const pay = defineJob('pay', { input: keyed })
const parent = defineJob('parent', { signals: { go: keyed } })
const ADA = { to: 'ada' }
const DAY = { for: '1d' } as const

const open = async () => testMill({ database: await poolOfFile() })

/** Fails every second call. */
function failingOnce(keys: string[]) {
  return ({ key }: { key: string }): void => {
    if (keys.push(key) % 2 === 1) throw new Error('the response was lost')
  }
}

test.each<[string, Schema<{ to: string }, { key: string }>]>([
  ['zod', keyed],
  ['valibot', ofValibot],
  ['an asynchronous schema', keyed.refine(async () => true)],
])('with %s, the record, the dedup key and each retry have one default', async (_name, input) => {
  await using mill = await open()
  const kind = defineJob('pay', { input, dedup: { key: ({ key }) => key } })
  const keys: string[] = []
  const { id } = await mill.enqueue(kind, ADA)
  const job = await mill.jobs.get(id)
  await mill.drain(defineHandlers().handle(kind, failingOnce(keys)), DAY)

  expect(keys).toEqual([job?.dedupKey, job?.dedupKey])
  expect(job?.input).toEqual({ ...ADA, key: keys[0] })
})

test('a restart generates a new default, which its retry keeps', async () => {
  await using mill = await open()
  const keys: string[] = []
  await mill.enqueue(pay, ADA)
  const handlers = defineHandlers().handle(pay, (input, run) => {
    failingOnce(keys)(input)
    return keys.length === 2 ? run.restart(ADA) : undefined
  })
  await mill.drain(handlers, DAY)

  expect(keys).toEqual([keys[0], keys[0], keys[2], keys[2]])
  expect(keys[2]).not.toBe(keys[0])
})

test('children and follow-ups keep their defaults, and a replay recognises their calls', async () => {
  await using mill = await open()
  const keys = new Map<string, string[]>()
  const handlers = defineHandlers()
    .handle(pay, (input) => {
      keys.set(input.to, keys.get(input.to) ?? [])
      failingOnce(keys.get(input.to) ?? [])(input)
    })
    .handle(parent, async (_input, run) => {
      await run.call(pay, { to: 'call' }, { name: 'one', onMismatch: 'fail' })
      await run.callMany(pay, [{ to: 'many' }], { name: 'many', onMismatch: 'fail' })
      await run.sleep('replay', '1h')
      await run.enqueue(pay, { to: 'follow-up' })
      return run
        .step('first', () => run.number)
        .then((first) => (first === run.number ? run.pause({ for: '1h' }) : undefined))
    })
  const { id } = await mill.enqueue(parent)
  await mill.drain(handlers, DAY)

  expect((await mill.jobs.get(id))?.state).toBe('completed')
  expect([...keys].map(([to, seen]) => [to, seen.length, new Set(seen).size])).toEqual([
    ['call', 2, 1],
    ['many', 2, 1],
    ['follow-up', 2, 1],
  ])
})

test('a retry from a call with more inputs recognises a child by the input as passed', async () => {
  await using mill = await open()
  const paid: string[] = []
  let inputs = [ADA]
  const handlers = defineHandlers()
    .handle(pay, async ({ to }, run) => {
      await run.step('pay', () => void paid.push(to))
      if (inputs.length === 1) throw new GiveUp('no payslip')
    })
    .handle(parent, async (_input, run) => void (await run.gather(pay, inputs, { name: 'pay' })))
  const { id } = await mill.enqueue(parent)
  await mill.drain(handlers, DAY)
  inputs = [{ to: 'bob' }, ADA]
  await mill.jobs.retry(id, { from: 'pay' })
  await mill.drain(handlers, DAY)

  expect((await mill.jobs.get(id))?.state).toBe('completed')
  expect(paid).toEqual(['ada', 'bob'])
})

test('a signal and the result of a step have the same default in a replay', async () => {
  await using mill = await open()
  const seen = new Set<string>()
  const handlers = defineHandlers().handle(parent, async (_input, run) => {
    const values = [
      await run.waitFor('go'),
      await run.step('step', () => ADA, { result: ofValibot }),
      await run.transaction('transaction', () => ADA, { result: keyed }),
    ]
    for (const { key } of values) seen.add(key)
    await run.sleep('replay', '1h')
  })
  const { id } = await mill.enqueue(parent)
  await mill.signal(parent, id, 'go', ADA)
  await mill.drain(handlers, DAY)

  expect((await mill.jobs.get(id))?.state).toBe('completed')
  expect(seen.size).toBe(3)
})

test('each delivery of a message has the same default', async () => {
  await using mill = await open()
  const outbox = defineOutbox('mails', { message: keyed, key: ({ to }) => to, onDead: 'continue' })
  const keys: string[] = []
  await mill.send(outbox, ADA)
  await mill.drain(defineHandlers().deliver(outbox, failingOnce(keys)), DAY)

  expect(keys).toEqual([keys[0], keys[0]])
})

test('each read of an event has the same default', async () => {
  await using mill = await open()
  const stream = defineStream('payments', { data: keyed })
  await mill.publish(stream, ADA)
  const read = async () => JSON.stringify(await mill.streams.read(stream))

  expect(await read()).toContain('"key":"')
  expect(await read()).toBe(await read())
})

test('a copy with a new input stores its default', async () => {
  await using mill = await open()
  const { id } = await mill.enqueue(pay, ADA)
  const copy = await mill.jobs.copy(id, { kind: pay, input: { to: 'bob' } })

  expect((await mill.jobs.get(copy.id))?.input).toEqual({ to: 'bob', key: expect.any(String) })
})

test('the jobs of a schedule do not share a default', async () => {
  await using mill = await open()
  const keys: string[] = []
  await mill.schedule('pay', { every: '1h', kind: pay, input: ADA, overlap: 'allow' })
  await mill.drain(
    defineHandlers().handle(pay, ({ key }) => void keys.push(key)),
    { for: '150m' },
  )

  expect(keys.length).toBeGreaterThan(1)
  expect(new Set(keys).size).toBe(keys.length)
})

test('a job from a schedule or from SQL keeps its default in a retry', async () => {
  await using mill = await open()
  const keys: string[] = []
  const handlers = defineHandlers().handle(pay, failingOnce(keys))
  await mill.enqueue(defineJob('pay', { input: typed<unknown>() }), new JsonText('{ "to": "ada" }'))
  await mill.drain(handlers, DAY)
  await mill.schedule('pay', { every: '1d', kind: pay, input: ADA })
  await mill.drain(handlers, { for: '25h' })

  expect(keys).toEqual([keys[0], keys[0], keys[2], keys[2]])
  expect(keys[2]).not.toBe(keys[0])
})

test('the worker stores no default beside a decimal that JavaScript would change', async () => {
  await using mill = await open()
  const text = '{ "to": "ada", "rate": 0.123456789012345678901234567890 }'
  const { id } = await mill.enqueue(
    defineJob('pay', { input: typed<unknown>() }),
    new JsonText(text),
  )
  await mill.drain(defineHandlers().handle(pay, () => {}))
  const job = await mill.jobs.get(id, { text: true })
  expect([job?.state, job?.input.text]).toEqual(['completed', text])
})

test('a default does not select another member of a union', async () => {
  await using mill = await open()
  const toUser = z.object({ user: z.string(), channel: z.string().default('dm') })
  const post = defineJob('post', { input: z.union([z.object({ channel: z.string() }), toUser]) })
  const inputs: unknown[] = []
  await mill.enqueue(post, { user: 'ada' })
  await mill.drain(defineHandlers().handle(post, (input) => void inputs.push(input)))
  expect(inputs).toEqual([{ user: 'ada', channel: 'dm' }])
})

function priceOf(plan: string): number {
  if (plan !== 'free') throw new Error(`no plan ${plan}`)
  return 0
}

test('a transform that throws for other values leaves the calls in order', async () => {
  await using mill = await open()
  const plan = z
    .string()
    .default('free')
    .transform((name) => `${priceOf(name)}`)
  const kind = defineJob('sync', { input: z.object({ n: z.number(), plan }), dedup: 'all' })
  const [{ id }] = await Promise.all([
    mill.enqueue(kind, { n: 1 }),
    mill.enqueue(kind, { n: 2, plan: 'free' }),
  ])
  expect(await mill.jobs.get(id)).toMatchObject({ input: { n: 2 } })
})

test('an asynchronous transform that rejects other values causes no unhandled rejection', async () => {
  await using mill = await open()
  const plan = z
    .string()
    .default('free')
    .transform(async (name) => `${priceOf(name)}`)
  const kind = defineJob('sync', { input: z.object({ plan }) })
  await mill.enqueue(kind, {})
  expect(await mill.drain(defineHandlers().handle(kind, () => {}))).toMatchObject([
    { outcome: 'completed' },
  ])
})

test('a merge function gets only the fields that the callers passed', async () => {
  await using mill = await open()
  const update = defineJob('update', {
    input: z.object({ name: z.string().default(''), age: z.number().default(0) }),
    dedup: { key: () => 'ada' },
    merge: (existing, incoming) => ({ input: { ...existing.input, ...incoming.input } }),
  })
  const { id } = await mill.enqueue(update, { name: 'Ada' })
  await mill.enqueue(update, { age: 36 })

  expect((await mill.jobs.get(id))?.input).toEqual({ name: 'Ada', age: 36 })
})
