import { expect, test } from 'vitest'
import { createNamespace } from '../../src/database/namespace.ts'
import { bind, render, unlistedStatement } from '../../src/database/statement.ts'
import type { Statement } from '../../src/database/statement.ts'

const between: Statement<{ from: number; until: number | null }, { id: string }> =
  unlistedStatement(
    'between',
    `
select id, $from::text
from millrace.jobs
where n >= $from::int and n < $until::int and m >= $from
`,
  )

test('parameters are numbered in the order of their first use, each one once', () => {
  expect(between.parameters).toEqual(['from', 'until'])
  expect(render(between, createNamespace())).toContain('n >= $1::int and n < $2::int and m >= $1')
})

test('values are in the order of the numbers, and null is a value', () => {
  const query = bind(between, { until: null, from: 3 }, createNamespace('app', 'p_'))

  expect(query.name).toBe('between')
  expect(query.values).toEqual([3, null])
  expect(query.text).toContain('from "app"."p_jobs"')
})

test('a missing parameter is an error that names it', () => {
  // @ts-expect-error a parameter is missing
  const params: { from: number; until: number | null } = { from: 3 }

  expect(() => bind(between, params, createNamespace())).toThrow(
    /between is missing the parameter \$until/,
  )
})

test('casts, dollar quotes and numbers are not mistaken for parameters', () => {
  const plain = unlistedStatement('plain', 'select $1, a::text, $$body$$, x$y')

  expect(plain.parameters).toEqual([])
})

test('a statement is rendered once for each namespace', () => {
  const [one, other] = [createNamespace('one'), createNamespace('other')]

  expect(render(between, one)).toContain('"one"."jobs"')
  expect(render(between, other)).toContain('"other"."jobs"')
  expect(one.rendered.size).toBe(1)
})
