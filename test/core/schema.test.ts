import { type } from 'arktype'
import * as valibot from 'valibot'
import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import type { Schema } from '../../src/core/schema.ts'
import { isSchema, typed, validate } from '../../src/core/schema.ts'
import { InvalidInputError } from '../../src/errors.ts'

const schemas: readonly (readonly [string, Schema])[] = [
  ['zod', z.object({ user: z.object({ id: z.string() }), size: z.string().transform(Number) })],
  [
    'valibot',
    valibot.object({
      user: valibot.object({ id: valibot.string() }),
      size: valibot.pipe(valibot.string(), valibot.transform(Number)),
    }),
  ],
  ['arktype', type({ user: { id: 'string' }, size: 'string.numeric.parse' })],
]

describe.each(schemas)('a schema of %s', (_name, schema) => {
  test('is recognized', () => {
    expect(isSchema(schema)).toBe(true)
  })

  test('returns the parsed input synchronously', () => {
    expect(validate(schema, 'resize', { user: { id: 'a' }, size: '5' })).toEqual({
      user: { id: 'a' },
      size: 5,
    })
  })

  test('rejects input with its issues, the kind and the path', () => {
    const error = inputErrorOf(() => validate(schema, 'resize', { user: { id: 7 }, size: '5' }))
    expect(error.kind).toBe('resize')
    expect(error.issues.map((issue) => issue.path)).toEqual([['user', 'id']])
    expect(error.message).toContain('invalid input for "resize": user.id: ')
  })
})

test('an asynchronous schema returns a promise that resolves or rejects', async () => {
  const schema = z.string().refine(async (text) => text === 'yes')
  const result = validate(schema, 'visit', 'yes')
  expect(result).toBeInstanceOf(Promise)
  await expect(result).resolves.toBe('yes')
  await expect(validate(schema, 'visit', 'no')).rejects.toBeInstanceOf(InvalidInputError)
})

test('a schema that throws, or rejects, is an InvalidInputError that keeps the cause', async () => {
  const cause = new Error('no such table')
  const throwing = schemaOf(() => {
    throw cause
  })
  const rejecting = schemaOf(() => Promise.reject(cause))
  expect(() => validate(throwing, 'visit', 'x')).toThrow('the schema itself failed (no such table)')
  await expect(validate(rejecting, 'visit', 'x')).rejects.toMatchObject({
    code: 'INVALID_INPUT',
    cause,
  })
})

function inputErrorOf(call: () => unknown): InvalidInputError {
  try {
    call()
  } catch (error) {
    if (error instanceof InvalidInputError) return error
  }
  throw new Error('it was not rejected')
}

function schemaOf(check: Schema['~standard']['validate']): Schema {
  return { '~standard': { version: 1, vendor: 'test', validate: check } }
}

test('typed() accepts every input and is a schema itself', () => {
  const value = { any: 'thing' }
  expect(isSchema(typed())).toBe(true)
  expect(validate(typed<string>(), 'x', value)).toBe(value)
})

test.each([[undefined], [null], ['zod'], [{}], [{ '~standard': null }], [{ '~standard': {} }]])(
  '%j is not a schema',
  (value) => {
    expect(isSchema(value)).toBe(false)
  },
)
