import * as v from 'valibot'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineHandlers, defineJob, typed } from 'millrace'
import type { Run, Schema } from 'millrace'
import { runHandler, testMill } from 'millrace/testing'
import { poolOfFile } from '../support/file-database.ts'

interface Priced {
  readonly price: number
}

const toCents = (euros: number) => Math.round(euros * 100)
const priced = z.object({ price: z.number().transform(toCents) })
const order = defineJob('order', { input: priced })
const charge = defineJob('charge', { input: priced })
const REFUSED = /Refused 'transformed-twice'.*the parsed field .*price/s
const DAY = { for: '1d' } as const

const open = async () => testMill({ database: await poolOfFile() })

test.each<[string, (input: Priced, run: Run<typeof order>) => unknown]>([
  ['run.restart', (input, run) => run.restart({ ...input })],
  ['run.enqueue', (input, run) => run.enqueue(charge, input)],
  ['run.call', (input, run) => run.call(charge, input)],
  ['run.callMany', (input, run) => run.callMany(charge, [{ price: 5 }, input])],
  ['run.gather', async (input, run) => void (await run.gather(charge, [input]))],
])(
  '%s with a transformed field makes the job wait until the code is corrected',
  async (_name, pass) => {
    await using mill = await open()
    const charged: number[] = []
    const handlersFor = (convert: (input: Priced) => Priced) =>
      defineHandlers()
        .handle(charge, ({ price }) => void charged.push(price))
        .handle(order, async (input, run) => {
          if (run.inputId !== run.id) return void charged.push(input.price)
          await Promise.allSettled([pass(convert(input), run)])
          return undefined
        })
    const { id } = await mill.enqueue(order, { price: 9.99 })

    await expect(
      mill.drain(
        handlersFor((input) => input),
        DAY,
      ),
    ).rejects.toThrow(REFUSED)
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
    expect(charged).toEqual([])

    await mill.jobs.reschedule(id, { delay: 0 })
    await mill.drain(
      handlersFor(({ price }) => ({ price: price / 100 })),
      DAY,
    )
    expect((await mill.jobs.get(id))?.state).toBe('completed')
    expect(charged.filter((cents) => cents !== 500)).toEqual([999])
  },
)

test('a call that is already recorded replays unchanged', async () => {
  await using mill = await open()
  const charged: number[] = []
  // The schema of the first kind changes nothing, so its call is recorded.
  const before = defineJob('order', { input: typed<Priced>() })
  const handlers = defineHandlers().handle(charge, ({ price }) => void charged.push(price))
  const handler = async (_input: unknown, run: Pick<Run, 'call' | 'callMany' | 'sleep'>) => {
    await run.call(charge, { price: 999 }, { name: 'one' })
    await run.callMany(charge, [{ price: 999 }], { name: 'many' })
    await run.sleep('the deploy', '1d')
  }
  const { id } = await mill.enqueue(before, { price: 9.99 })
  await mill.drain(handlers.handle(before, handler), { for: '1h' })
  await mill.drain(defineHandlers().handle(order, handler), { for: '2d' })

  expect((await mill.jobs.get(id))?.state).toBe('completed')
  expect(charged).toHaveLength(2)
})

/** Runs a handler whose kind has the first schema, and which enqueues a job with the second. */
function passOn(
  [own, next = own]: readonly [Schema, Schema?],
  input: unknown,
  // oxlint-disable-next-line typescript/no-explicit-any -- each row of a table has another schema
  pick = (parsed: any): unknown => parsed,
) {
  const [first, second] = [defineJob('first', { input: own }), defineJob('second', { input: next })]
  const handlers = defineHandlers().handle(first, (parsed, run) =>
    run.enqueue(second, pick(parsed)),
  )
  return runHandler(handlers, first, input)
}

const basket = z.object({ items: z.array(priced) })

test.each<[string, ...Parameters<typeof passOn>]>([
  ['valibot', [v.object({ price: v.pipe(v.number(), v.transform(toCents)) })], { price: 9.99 }],
  ['an asynchronous schema', [priced.refine(async () => true)], { price: 9.99 }],
  [
    'a coerced string',
    [z.object({ price: z.coerce.number().transform(toCents) })],
    { price: '9.99' },
  ],
  ['a transformed default', [z.object({ price: z.number().default(5).transform(toCents) })], {}],
  ['a part of the input', [basket, priced], { items: [{ price: 9.99 }] }, ({ items }) => items[0]],
  [
    'an input that the handler has changed',
    [priced],
    { price: 9.99 },
    (input) => Object.assign(input, { month: 2 }),
  ],
])('a repeated transform is refused with %s', async (_title, ...args) => {
  await expect(passOn(...args)).rejects.toThrow(REFUSED)
})

test.each<[string, ...Parameters<typeof passOn>]>([
  ['a trimmed field', [z.object({ to: z.string().trim() })], { to: ' ada' }],
  ['a default', [z.object({ n: z.number().default(1) })], {}],
  ['a field for a kind without a transform', [priced, typed()], { price: 9.99 }],
  [
    'a field for another transform',
    [priced, z.object({ price: z.number().transform((n) => n + 30) })],
    { price: 9.99 },
  ],
  ['a new value', [priced], { price: 9.99 }, () => ({ price: 19.99 })],
  [
    'a computed field',
    [
      z
        .object({ price: z.number() })
        .transform((input) => ({ ...input, cents: toCents(input.price) })),
    ],
    { price: 9.99 },
    (input) => ({ ...input, price: 5 }),
  ],
  [
    'a Date as a string',
    [z.object({ at: z.coerce.date() })],
    { at: '2040-01-01' },
    ({ at }) => ({ at: at.toISOString() }),
  ],
  [
    'the original prices 1 and 100',
    [basket],
    { items: [{ price: 1 }, { price: 100 }] },
    () => ({ items: [{ price: 1 }, { price: 100 }] }),
  ],
])('a handler may pass on %s', async (_title, ...args) => {
  expect((await passOn(...args)).outcome).toBe('completed')
})
