import { randomUUID } from 'node:crypto'
import * as v from 'valibot'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { withDefaults } from '../../src/core/schema-defaults.ts'
import { validate } from '../../src/core/schema.ts'
import type { Schema } from '../../src/core/schema.ts'

const key = z.string().default(randomUUID)
const KEY = expect.stringMatching(/^[\da-f-]{36}$/)
const cents = z
  .number()
  .default(5)
  .transform((euros) => euros * 100)
const withSecret = <T extends object>(value: T) => ({ ...value, token: 'secret' })
let ticks = 1_000
const now = () => new Date((ticks += 1))

async function store(schema: Schema, input: unknown) {
  const parsing = validate(schema, 'kind', input)
  const text = await withDefaults(schema, JSON.stringify(input ?? null), parsing)
  const stored: unknown = JSON.parse(text) ?? undefined
  return { output: await parsing, stored, read: await validate(schema, 'kind', stored) }
}

test.each<[string, Schema, unknown, unknown]>([
  ['a generated default', z.object({ n: z.number(), key }), { n: 1 }, { n: 1, key: KEY }],
  ['a constant default', z.object({ n: z.number().default(7) }), {}, { n: 7 }],
  [
    'a default of valibot',
    v.object({ key: v.optional(v.string(), () => randomUUID()) }),
    {},
    { key: KEY },
  ],
  [
    'a default for null',
    v.object({ key: v.nullish(v.string(), () => randomUUID()) }),
    { key: null },
    { key: KEY },
  ],
  [
    'a default in each item',
    z.array(z.object({ key })),
    [{}, { key: 'a' }],
    [{ key: KEY }, { key: 'a' }],
  ],
  ['a default for no input', key, undefined, KEY],
  [
    'a default object',
    z.object({ meta: z.object({ key }).prefault({}) }),
    {},
    { meta: { key: KEY } },
  ],
  [
    'a default array',
    z.object({ keys: z.array(z.string()).default(() => [randomUUID()]) }),
    {},
    { keys: [KEY] },
  ],
  [
    'a default in a union',
    z.union([z.object({ a: z.number() }), z.object({ b: z.number(), key })]),
    { b: 1 },
    { b: 1, key: KEY },
  ],
  [
    'a default of an asynchronous schema',
    z.object({ key }).refine(async () => true),
    {},
    { key: KEY },
  ],
  [
    'a time as a string',
    z.object({ at: z.iso.datetime().default(() => now().toISOString()) }),
    {},
    { at: expect.any(String) },
  ],
  ['no default that a transform follows', z.object({ key, cents }), {}, { key: KEY }],
  [
    'no default that a pipe changes',
    v.object({
      n: v.pipe(
        v.optional(v.number(), 5),
        v.transform((n) => n * 2),
      ),
    }),
    {},
    {},
  ],
  ['no bigint', z.object({ key, n: z.bigint().default(1n) }), {}, { key: KEY }],
  ['no Map', z.object({ key, map: z.any().default(new Map([[1, 2]])) }), {}, { key: KEY }],
  ['no transformed value', z.object({ key, cents }), { cents: 2 }, { key: KEY, cents: 2 }],
  ['no computed field', z.object({ key }).transform(withSecret), {}, { key: KEY }],
  [
    'no computed field of a strict object',
    z.strictObject({ key }).transform(withSecret),
    {},
    { key: KEY },
  ],
  [
    'no computed field of a loose object',
    z.looseObject({ key }).transform(withSecret),
    {},
    { key: KEY },
  ],
  ['no computed field of valibot', v.pipe(v.object({}), v.transform(withSecret)), {}, {}],
  [
    'no default object with a computed field',
    z.object({ n: z.number() }).default({ n: 1 }).transform(withSecret),
    undefined,
    undefined,
  ],
  [
    'no default whose absence the schema reports',
    z
      .object({ n: z.number().optional() })
      .transform(({ n }) => ({ n: n ?? 1, isSet: n !== undefined })),
    {},
    {},
  ],
])('the stored text has %s, and reads back unchanged', async (_title, schema, input, expected) => {
  const { output, stored, read } = await store(schema, input)
  expect(stored).toEqual(expected)
  expect(read).toEqual(output)
})

const trialEnd = z.iso
  .date()
  .default('2040-03-01')
  .transform((start) => Temporal.PlainDate.from(start).add({ days: 14 }))

class Price {
  readonly #cents: number
  constructor({ euros }: { euros: number }) {
    this.#cents = euros * 100
  }
  toString(): string {
    return `${this.#cents} cents`
  }
}

test.each<[string, z.ZodType]>([
  ['a Date', z.date().default(now)],
  ['a Temporal value', trialEnd],
  ['a nested Temporal value', z.array(z.object({ trialEnd })).prefault([{}])],
  [
    'an instance with private fields',
    z
      .object({ euros: z.number().default(0) })
      .default({ euros: 5 })
      .transform((price) => new Price(price)),
  ],
])('a default that is %s is not stored, but the one beside it is', async (_title, value) => {
  const { stored } = await store(z.object({ value, key }), {})
  expect(stored).toEqual({ key: KEY })
})

test('a Date that the schema reads back from its text is stored', async () => {
  const at = new Date('2030-01-01T00:00:00.000Z')
  const { stored } = await store(z.object({ at: z.coerce.date().default(() => at) }), {})
  expect(stored).toEqual({ at: at.toISOString() })
})

test('text that encoding would change stays as it is', () => {
  const text = '{"price":1.0}'
  expect(withDefaults(z.object({ price: z.number(), key }), text, { price: 1, key: 'a' })).toBe(
    text,
  )
})

test('a large integer beside a default keeps its digits', () => {
  const schema = z.object({ id: z.bigint(), key })
  const filled = withDefaults(schema, '{"id":9007199254740993}', {
    id: 9007199254740993n,
    key: 'a',
  })
  expect(filled).toBe('{"id":9007199254740993,"key":"a"}')
})

test('a schema that adds nothing is not called again', () => {
  let calls = 0
  const schema = z.object({ name: z.string().trim() }).refine(() => (calls += 1))
  expect(withDefaults(schema, '{"name":" a"}', { name: 'a' })).toBe('{"name":" a"}')
  expect(calls).toBe(0)
})
