// @module-tag slow
import { expect, test } from 'vitest'
import { defineHandlers, GiveUp } from 'millrace'
import { collect } from '../support/collect.ts'
import { gate } from '../support/gate.ts'
import { setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { deploys } from './deploys.ts'
import { child, endOf, fail, flow, startFlow, untilSuspended } from './flows.ts'
import type { FlowHandler } from './flows.ts'

const strict = { onMismatch: 'fail' } as const
const FROM = { from: 'child' }

/** Each child charges and then ships. In the first round, those with an input above 1 die in between. */
async function afterFirstRound(
  first: number | number[],
  options: { onMismatch: 'fail' | 'ignore' } = strict,
) {
  const t = await deploys()
  async function round(inputs: number | number[], isBroken = false) {
    const effects = { charged: [] as number[], shipped: [] as number[], ids: [] as string[] }
    await t.mill.drain(
      defineHandlers()
        .handle(child, async (n, run) => {
          effects.ids.push(run.id)
          await run.step('charge', () => effects.charged.push(n))
          return isBroken && n > 1 ? fail(new GiveUp('broken')) : effects.shipped.push(n)
        })
        .handle(flow, async (_, run) => {
          if (!Array.isArray(inputs)) return run.call(child, inputs, options)
          const { completed, dead } = await run.callMany(child, inputs, {
            ...options,
            settled: true,
          })
          return dead > 0 ? fail(new GiveUp('incomplete')) : completed
        }),
    )
    return effects
  }
  return { ...t, round, first: await round(first, true) }
}

test.each([
  { before: 2, after: 2, charged: [] },
  { before: 2, after: 3, charged: [3] },
  { before: [1, 2], after: [2, 3], charged: [3] },
  { before: [2, 3], after: [3, 2, 2], charged: [2] },
  { before: [2, 3, 4], after: [4], charged: [] },
  { before: [2], after: [], charged: [] },
])('a discarded call of $before runs with $after', async ({ before, after, charged }) => {
  await using t = await afterFirstRound(before)
  await t.mill.jobs.retry(t.id, FROM)
  const effects = await t.round(after)
  const inputs = [after].flat()
  expect(effects.charged).toEqual(charged)
  expect(effects.shipped.toSorted((a, b) => a - b)).toEqual(inputs.toSorted((a, b) => a - b))
  expect(await t.mill.jobs.get(t.id)).toMatchObject({ result: inputs.length })
  await t.mill.jobs.retry({ state: 'dead' })
  expect((await t.round(after)).ids).toEqual([])
})

test.each([2, 3])('a deleted child keeps its id only for the same input: %i', async (input) => {
  await using t = await afterFirstRound(2)
  await t.mill.jobs.remove(t.first.ids)
  await t.mill.jobs.retry(t.id, FROM)
  const { ids, shipped } = await t.round(input)
  expect([shipped, ids[0] === t.first.ids[0]]).toEqual([[input], input === 2])
})

test('a call that ignores its input keeps its child and the steps of that child', async () => {
  await using t = await afterFirstRound(2, { onMismatch: 'ignore' })
  await t.mill.jobs.retry(t.id, FROM)
  expect(await t.round(3)).toEqual({ charged: [], shipped: [2], ids: t.first.ids })
})

test('a call stays discarded until it has started, and no longer', async () => {
  await using t = await afterFirstRound(2)
  await t.mill.jobs.retry(t.id, FROM)
  await t.mill.jobs.cancel(t.id)
  await t.mill.jobs.retry(t.id)
  expect((await t.round(3, true)).charged).toEqual([3])
  await t.mill.jobs.retry(t.id)
  expect((await t.round(4)).ids).toEqual([])
})

test('a running child is cancelled, and ends before its replacement starts', async () => {
  await using t = await setup()
  using slow = gate()
  let input = 1
  let signal: AbortSignal | undefined
  const id = await startFlow(t.mill, (run) => run.call(child, input))
  await untilSuspended(t.sql, id)
  await t.mill.jobs.cancel(id)
  await t.mill.jobs.retry({ parent: id }, { force: true })
  await t.mill
    .worker()
    .handle(child, (n, run) => {
      signal = run.signal
      return slow.enter('child').then(() => n)
    })
    .start()
  await until(() => signal)
  input = 2
  await t.mill.jobs.retry(id, FROM)
  await until(() => signal?.aborted)
  expect(await collect(t.mill.jobs.list({ kind: 'child' }))).toHaveLength(1)
  slow.open()
  expect(await endOf(t, id)).toBe(2)
})

test('children are matched across chunks and runs', async () => {
  await using t = await setup()
  const id = await startFlow(t.mill, (run) => {
    function* inputs() {
      for (let n = 1; n <= 2_002; n++) yield n
      if (run.number === 2) fail()
    }
    return run.callMany(child, run.number === 1 ? [2_002, -1, 1] : inputs(), strict)
  })
  await untilSuspended(t.sql, id)
  await t.mill.jobs.cancel(id)
  await t.mill.jobs.retry(id, FROM)
  await untilSuspended(t.sql, id, 3)
  const { rows } = await t.sql.query(`
    select count(*)::int as jobs, count(*) filter (where c.position::text = j.payload::text and c.outcome is null)::int as open,
      (select count(*)::int from former_children) as former
    from jobs j left join children c on c.child_id = j.id where j.kind = 'child'`)
  expect(rows).toEqual([{ jobs: 2_003, open: 2_002, former: 1 }])
})

test.each<[string, FlowHandler]>([
  ['call', (run) => run.call(child, 1)],
  ['callMany', (run) => run.callMany(child, [1])],
  [
    'a settled callMany',
    (run) => run.callMany(child, [1], { settled: true }).then(() => fail(new GiveUp('incomplete'))),
  ],
])(
  'a filter repeats a failed at-most-once step only with force, also through %s',
  async (_, call) => {
    await using t = await deploys()
    const send = () => (t.effects.push('sent'), fail(new Error('socket hang up')))
    const handlers = defineHandlers()
      .handle(flow, (_input, run) => call(run))
      .handle(child, (_input, run) => run.step('mail', send, { atMostOnce: true }))
    await t.mill.drain(handlers)
    const { blocked } = await t.mill.jobs.retry({ state: 'dead' })
    expect(blocked).toMatchObject([{ isInDoubt: true }, { isInDoubt: true }])
    await t.mill.drain(handlers)
    expect(t.effects).toHaveLength(1)
    await t.mill.jobs.retry({ kind: 'flow' }, { force: true })
    await t.mill.drain(handlers)
    expect(t.effects).toHaveLength(2)
  },
)
