import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { until } from '../../support/until.ts'
import { gate } from '../../support/gate.ts'
import { defineJob, typed } from '../../../src/index.ts'
import type { EnqueueOptions, EnqueueResult } from '../../../src/index.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { proxyTo } from '../../support/proxy.ts'
import { watchStatements } from '../../support/statements.ts'
import { added, waiting } from '../../support/sums.ts'

const input = typed<{ key: string; n: number; seen?: number }>()
const key = (value: { key: string }): string => value.key
const KINDS = {
  replace: defineJob('replace', { input, dedup: key }),
  keep: defineJob('keep', { input, dedup: key, merge: 'keep' }),
  debounce: defineJob('debounce', { input, dedup: { key, debounce: '1m', atMost: '5m' } }),
  throttle: defineJob('throttle', { input, dedup: { key, throttle: '1m' } }),
  live: defineJob('live', { input, dedup: { key, scope: 'live' } }),
  function: defineJob('function', {
    input,
    carry: { merges: 0 },
    dedup: key,
    merge({ input: old, carry, journal }, { input: { n } }) {
      if (n === 0) throw new Error('no zero')
      if (n <= 3) return n === 1 ? 'keep' : n === 2 ? 'replace' : 'independent'
      return {
        input: { ...old, n: old.n * 3 + n, seen: journal.length },
        carry: { merges: carry.merges + 1 },
      }
    },
  }),
}

interface Call {
  readonly kind: keyof typeof KINDS
  readonly key: string
  readonly n: number
  readonly options: EnqueueOptions
}

const calls: fc.Arbitrary<Call[]> = fc.array(
  fc.record({
    kind: fc.constantFrom(
      'replace',
      'keep',
      'debounce',
      'throttle',
      'live',
      'function',
      'function',
    ),
    key: fc.constantFrom('a', 'a', 'b'),
    n: fc.nat(9),
    options: fc.record(
      {
        priority: fc.constantFrom(1, 5, 8),
        queue: fc.constantFrom('one', 'two'),
        delay: fc.constantFrom('10s', '2m'),
        expires: fc.constantFrom('1h', '2h'),
        timeout: fc.constantFrom('1s', '2s'),
      },
      { requiredKeys: [] },
    ),
  }),
  { minLength: 20, maxLength: 50 },
)

/** The results and the tables, with each id replaced by the number of its call. */
async function stateAfter(
  { sql }: Setup,
  results: readonly (EnqueueResult | string)[],
): Promise<unknown> {
  const { rows } = await sql.query(`
    with gone as (delete from ready returning *)
    select j.id, j.payload, j.options, j.queue, j.priority, to_json(r) as ready, c.carry,
      (select json_agg(json_build_array(asked_id, decision, failures, due_at) order by id) from journal where job_id = j.id) as entries
    from gone r join jobs j on j.id = r.job_id left join carries c using (job_id)
    order by j.id`)
  await sql.query('delete from throttles')
  const ids = results.map((result) => (typeof result === 'string' ? '' : result.asked))
  return JSON.parse(
    JSON.stringify({ results, rows }).replaceAll(/[0-9A-Z]{26}/g, (id) => `#${ids.indexOf(id)}`),
  )
}

test(
  'concurrent calls have the outcomes and leave the rows of serial calls',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const enqueue = ({ kind, options, ...value }: Call) =>
      t.mill.enqueue<(typeof KINDS)[typeof kind]>(KINDS[kind], value, options).catch(String)
    await fc.assert(
      fc.property(calls, async (all) => {
        const serial: (EnqueueResult | string)[] = []
        for (const call of all) serial.push(await enqueue(call))
        const expected = await stateAfter(t, serial)
        expect(await stateAfter(t, await Promise.all(all.map(enqueue)))).toEqual(expected)
      }),
      { seed: 29, numRuns: 15 },
    )
  },
)

test.each(['replace', 'debounce', 'throttle', 'live', 'function'] as const)(
  '100 concurrent calls share a few statements, with one key and with many: %s',
  { tags: ['slow'] },
  async (name) => {
    await using t = await manualSetup()
    for (const keyOf of [() => 'hot', String, String]) {
      using sent = watchStatements(t.schema)
      await Promise.all(
        Array.from({ length: 100 }, (_, n) =>
          t.mill.enqueue<(typeof KINDS)[typeof name]>(KINDS[name], { key: keyOf(n), n: 4 }),
        ),
      )
      expect(sent.names.length).toBeLessThanOrEqual(5)
    }
  },
)

test(
  'a key that an open transaction holds delays only its own calls, which keep their order',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const tx = await t.session()
    await tx.query('begin')
    await t.mill.in(tx).enqueue(KINDS.replace, { key: 'held', n: 0 })
    const enqueue = (name: string, n: number) => t.mill.enqueue(KINDS.replace, { key: name, n })

    const held = [enqueue('held', 1), enqueue('held', 2)]
    expect(await enqueue('free', 1)).toMatchObject({ outcome: 'inserted' })
    held.push(enqueue('held', 3))
    expect(await enqueue('free', 2)).toMatchObject({ outcome: 'replaced' })
    await tx.query('commit')

    expect((await Promise.all(held)).map(({ outcome }) => outcome)).toEqual([
      'replaced',
      'replaced',
      'replaced',
    ])
    expect((await waiting(t)).map(({ n }) => n)).toEqual([3, 2])
  },
)

test.each(['place_keyed', 'merge_into_keys'])(
  'if the response to %s is lost, each call of the batch counts once',
  { tags: ['slow'] },
  async (name) => {
    await using proxy = await proxyTo(await databaseOfFile())
    await using t = await setup({ database: proxy.url })
    const lost = proxy.dropResponse(name)

    const results = await Promise.all([1, 10, 100].map((n) => t.mill.enqueue(added, { n })))

    await lost
    expect(results.map(({ outcome }) => outcome)).toEqual(['inserted', 'merged', 'merged'])
    expect(await waiting(t)).toMatchObject([{ n: 111, carry: { runs: 20 } }])
  },
)

test('two clients that merge into one key at once lose no call', async () => {
  await using t = await setup()
  await using other = await setup({ schema: t.schema })
  const callers = [t, other].flatMap(({ mill }) =>
    Array.from({ length: 10 }, async () => {
      for (let call = 0; call < 10; call += 1) await mill.enqueue(added, { n: 1 })
    }),
  )
  await Promise.all(callers)
  expect(await waiting(t)).toMatchObject([{ n: 200 }])
})

test(
  'an asynchronous schema that hangs in a merge delays no other key',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    using merges = gate()
    const sum = defineJob('sum', {
      input: z.number().refine(async (n) => {
        if (n === 3) await merges.enter('merge')
        return true
      }),
      dedup: 'total',
      merge: (existing, incoming) => ({ input: existing.input + incoming.input }),
    })
    const other = defineJob('other', { dedup: 'one' })
    await t.mill.enqueue(sum, 1)
    t.mill.enqueue(sum, 2).catch(() => undefined)
    await until(() => merges.now > 0)
    expect(await t.mill.enqueue(other)).toMatchObject({ outcome: 'inserted' })
  },
)
