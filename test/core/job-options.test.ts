import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  encodeOptions,
  sqlHasOption,
  sqlInteger,
  sqlMayBeOne,
  sqlMayLack,
  sqlOption,
  storedOption,
} from '../../src/core/job-options.ts'
import { setup } from '../support/mill.ts'

const OPTIONAL = { requiredKeys: [], noNullPrototype: true }
const count = fc.constantFrom(1, 2, 10, 11, 1_000_000_000)
const text = fc.string({
  unit: fc.constantFrom('"crashes":1,', '"isReplacing":true', '"key', '\0', '\uD800', '\\', 'ud8'),
})
const declared = {
  failures: count,
  crashes: count,
  leaseMs: count,
  cost: count,
  keep: fc.record({ dead: fc.option(count) }, OPTIONAL),
  isWorkflow: fc.constant(true),
}
const hook = fc.record({ kind: text, options: fc.record(declared, OPTIONAL) })
// `jobs.applyOptions` puts some of a job's fields after its hooks.
const options = fc.record(
  { whenCancelled: hook, ...declared, whenDead: hook, key: text, isReplacing: fc.constant(true) },
  OPTIONAL,
)
const samples = await fc.sample(options, { seed: 1, numRuns: 1_000 })
const texts = samples.map(encodeOptions)

async function evaluate(expression: string): Promise<unknown[]> {
  await using t = await setup()
  const query = `select ${expression} as value from unnest($1::text[]::json[]) j (options)`
  return (await t.sql.query(query, [texts])).rows.map(({ value }) => value ?? undefined)
}

test.each(['failures', 'crashes', 'leaseMs', 'cost', 'keep', 'isWorkflow'] as const)(
  'SQL and TypeScript read the %s of the job, not of its hooks',
  async (name) => {
    const expected = samples.map((sample) => sample[name])
    expect(texts.map((stored) => storedOption(stored, name))).toEqual(expected)
    expect(await evaluate(sqlOption(name))).toEqual(expected)
    expect(await evaluate(`${sqlInteger(name)}::int`)).toEqual(
      expected.map((value) => (typeof value === 'number' ? value : undefined)),
    )
  },
)

test.each(['key', 'isReplacing'] as const)(
  'no string is mistaken for the field %s',
  async (name) => {
    expect(await evaluate(sqlHasOption(name, 'j'))).toEqual(samples.map((sample) => name in sample))
  },
)

test('a search rules out only jobs that do not match', async () => {
  const mayBeOne = await evaluate(sqlMayBeOne('crashes', 'j'))
  const mayLack = await evaluate(sqlMayLack('crashes', 'j'))
  expect(samples.filter(({ crashes }, index) => crashes === 1 && !mayBeOne[index])).toEqual([])
  expect(samples.filter(({ crashes }, index) => !crashes && mayLack[index] === false)).toEqual([])
  expect(mayBeOne).toContain(false)
  expect(mayLack).toContain(false)
})
