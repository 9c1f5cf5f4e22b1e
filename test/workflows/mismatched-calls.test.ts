import { expect, test } from 'vitest'
import { defineHandlers, defineJob, GiveUp, typed } from 'millrace'
import { InputHash } from '../../src/worker/steps/input-hash.ts'
import { setup } from '../support/mill.ts'
import { deploys, thenWait } from './deploys.ts'
import type { Release } from './deploys.ts'
import { child, endOf, fail, flow, startFlow, untilSuspended } from './flows.ts'

const strict = { onMismatch: 'fail' } as const
const other = defineJob('other', { input: typed<number>() })
const one: Release = (run) => run.call(child, 1, strict)
const many =
  (...inputs: number[]): Release =>
  (run) =>
    run.callMany(child, inputs, strict)

test('the hash ignores the order of keys, and is the same in every release', () => {
  const [first, ...others] = [
    '{"a":1,"b":[{"c":2,"d":3}]}',
    '{"b":[{"d":3,"c":2}],"a":1}',
    '{"a":1,"b":[{"c":3,"d":2}]}',
  ].map((json) => new InputHash('pay').add(json).text)
  expect(others.map((each) => each === first)).toEqual([true, false])
  expect(first).toBe('1:uYHNKzNMKyLOiOKR6O97Cp')
})

test.each([
  [undefined, 1],
  ['ignore', 0],
] as const)(
  'with onMismatch %s, another input gets the recorded result and %i warnings',
  { tags: ['slow'] },
  async (onMismatch, count) => {
    await using t = await deploys()
    await t.run(thenWait(one))
    expect(await t.run((run) => run.call(child, 2, { onMismatch }), 'go')).toBe(1)
    expect(t.warnings.filter((line) => line.includes(t.id))).toHaveLength(count)
  },
)

test.each<[string, Release, Release]>([
  ['another input', one, (run) => run.call(child, 2, strict)],
  ['another kind', one, (run) => run.call(other, 1, { ...strict, name: 'child' })],
  ['a name without renamedFrom', one, (run) => run.call(child, 1, { ...strict, name: 'new' })],
  [
    'a later call of a Promise.all',
    one,
    (run, step) =>
      Promise.all([step('new'), run.call(child, 1, { name: 'first' }), run.call(child, 2, strict)]),
  ],
  ['more inputs', many(1), many(1, 2)],
  ['fewer inputs', many(1, 2), many(1)],
  ['inputs instead of none', many(), many(1)],
  ['another iterable', many(1), (run) => run.callMany(child, [2].values(), strict)],
])(
  '%s stops the job without its catch, and corrected code continues it',
  { tags: ['slow'] },
  async (_, old, bad) => {
    await using t = await deploys()
    await t.run(thenWait(old))
    const effects = [...t.effects]
    const catching: Release = (run, step) =>
      Promise.resolve(bad(run, step)).catch(() => t.effects.push('caught'))
    expect(await t.run(catching, 'go')).toBe('dead')
    await t.mill.jobs.retry(t.id)
    await t.run(thenWait(old))
    expect(await t.mill.jobs.get(t.id)).toMatchObject({ state: 'completed' })
    expect(t.effects).toEqual(effects)
  },
)

const later = { delay: '1h' } as const
const open =
  (inputs: Iterable<number>): Release =>
  (run) =>
    Promise.race([run.callMany(child, inputs, later), run.waitFor('go')])

test.each<[string, string, Release, Release]>([
  [
    'a call gains a name',
    'dead',
    thenWait((run) => run.call(child, 1)),
    (run) => run.call(child, 1, { name: 'new' }),
  ],
  ['an open callMany has more inputs', 'dead', open([1]), open([1, 2])],
  ['an open callMany has other inputs, but no more', 'completed', open([1]), open([2])],
  [
    'a finished callMany has more inputs',
    'completed',
    thenWait((run) => run.callMany(child, [1])),
    (run) => run.callMany(child, [1, 2]),
  ],
])('by default, if %s, the job ends as %s', async (_, state, old, changed) => {
  await using t = await deploys()
  await t.run(old)
  await t.run(changed, 'go')

  expect(await t.mill.jobs.get(t.id)).toMatchObject({ state })
  expect((await t.mill.jobs.count({ kind: child })).value).toBe(1)
})

test.each<[string, () => Iterable<number>]>([
  ['an array', () => [2, 3]],
  [
    'a generator',
    function* () {
      yield* [2, 3]
    },
  ],
])(
  'by default, a callMany does not continue to start children from %s with other inputs',
  async (_, inputs) => {
    await using t = await deploys()
    await t.run(open([1]))
    await t.mill.jobs.cancel(t.id)
    await t.mill.jobs.retry(t.id)

    expect(await t.run((run) => run.callMany(child, inputs()))).toBe('dead')
    expect((await t.mill.jobs.count({ kind: child })).value).toBe(1)
  },
)

test('by default, a retry resumes the children of a callMany although a deploy has changed their inputs', async () => {
  await using t = await deploys()
  await t.run(open([1]))
  await t.mill.jobs.cancel(t.id)
  await t.mill.jobs.retry(t.id)

  expect(await t.run((run) => run.callMany(child, [2], { settled: true }))).toMatchObject({
    completed: 1,
  })
  expect(t.effects).toEqual([1])
})

test('a kind sets onMismatch for its calls', { tags: ['slow'] }, async () => {
  await using t = await deploys()
  await t.run(thenWait(one))
  await t.mill.signal(flow, t.id, 'go', null)
  const kind = defineJob('flow', { calls: strict })
  const [run] = await t.mill.drain(
    defineHandlers().handle(kind, async (_, { call }) => void (await call(child, 2))),
  )
  expect(run?.error?.message).toMatch(/was stopped.*another kind or input.*would get the result/)
  // @ts-expect-error -- an unknown value
  expect(() => defineJob('flow', { calls: { onMismatch: 'stop' } })).toThrow("'fail'")
})

const both: Release = async (run) => [
  await run.call(child, 2, { ...strict, name: 'courier' }),
  await run.call(child, 1, { ...strict, name: 'seller', renamedFrom: 'child' }),
]

test.each([
  ['old', one, both, [2, 1]],
  ['new', both, one, 1],
])(
  'a renamed call keeps its child if the %s release comes first',
  { tags: ['slow'] },
  async (_, first, second, result) => {
    await using t = await deploys()
    await t.run(thenWait(first))
    expect(await t.run(thenWait(second), 'go')).toEqual(result)
    expect(t.effects).toHaveLength(2)
  },
)

test('by default, a generator is not read again', { tags: ['slow'] }, async () => {
  await using t = await deploys()
  function* inputs() {
    yield t.effects.push('read')
  }
  await t.run((run) => run.callMany(child, inputs()))
  expect(t.effects).toEqual(['read', 1])
})

const counted: Release = async (run, step) => {
  const value = await run.call(child, Number(await step('count')), strict)
  return value === 1 ? fail(new GiveUp('too few')) : value
}

test(
  'a retry from an earlier step may change the input of a completed call',
  { tags: ['slow'] },
  async () => {
    await using t = await deploys()
    await t.run(counted)
    await t.mill.jobs.retry(t.id, { from: 'count' })
    expect(await t.run(counted)).toBe(3)
  },
)

test(
  'a retry does not hide the mismatch of a child that keeps its input',
  { tags: ['slow'] },
  async () => {
    await using t = await deploys()
    await t.run((run) => run.call(child, 1, { delay: '1h' }))
    await t.mill.jobs.cancel(t.id)
    await t.mill.jobs.retry(t.id)
    expect(await t.run((run) => run.call(child, 2, strict))).toBe('dead')
  },
)

test(
  'a callMany that was interrupted continues only with the same inputs',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const id = await startFlow(t.mill, (run) => {
      function* inputs() {
        for (let n = 0; n < 2_002; n++) yield run.number === 2 ? n + 1 : n
        if (run.number === 1) fail()
      }
      return run.callMany(child, inputs(), strict).catch(() => 'caught')
    })
    await untilSuspended(t.sql, id, 3)
    const { rows } = await t.sql.query('select children, input_hash from steps')
    const hash = new InputHash('child')
    for (let n = 0; n < 2_002; n++) hash.add(String(n))
    expect(rows).toEqual([{ children: 2_002, input_hash: hash.text }])
  },
)

test('a call of an earlier release is not compared', async () => {
  await using t = await setup()
  const id = await startFlow(t.mill, (run) =>
    Promise.race([run.call(child, run.number, strict), run.waitFor('go')]),
  )
  await untilSuspended(t.sql, id)
  await t.sql.query('update steps set input_hash = null')
  await t.mill.signal(flow, id, 'go', 'done')
  expect(await endOf(t, id)).toBe('done')
})
