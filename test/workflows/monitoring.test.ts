import { expect, test } from 'vitest'
import { GiveUp, JsonText } from 'millrace'
import { manualSetup, NOON, setup } from '../support/mill.ts'
import {
  startFlow,
  child,
  childrenOf,
  endOf,
  fail,
  flow,
  untilSuspended,
  workOn,
  workOnChildren,
} from './flows.ts'

const HOUR = 3_600_000
const numbers = (length: number) => Array.from({ length }, (_none, index) => index)

async function all<T>(items: AsyncIterable<T>): Promise<T[]> {
  const found = []
  for await (const item of items) found.push(item)
  return found
}

test(
  'a workflow is suspended until its timer ends, and due from then on',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const { jobs } = t.mill
    const { id } = await t.mill.enqueue(flow)
    const worker = await workOn(t.mill, (run) =>
      Promise.race([run.waitFor('go'), run.sleep('nap', '1h')]),
    )
    await untilSuspended(t.sql, id)
    const dueAt = new Date(NOON + HOUR)

    expect(await jobs.get(id)).toMatchObject({
      waiting: 'paused',
      suspended: true,
      dueAt,
      parent: null,
    })
    expect(await all(jobs.list({ waiting: 'suspended' }))).toMatchObject([{ id }])
    expect(await all(jobs.list({ waiting: ['due', 'scheduled', 'paused'] }))).toEqual([])
    expect((await jobs.stats()).total).toMatchObject({
      suspended: { value: 1 },
      scheduled: { value: 0 },
      nextScheduledAt: null,
      oldestDueAt: null,
    })
    expect((await t.sql.query('select detail from all_jobs')).rows).toEqual([
      { detail: 'suspended' },
    ])
    const { reasons, summary } = await jobs.explain(id)
    expect(reasons[0]).toEqual({
      code: 'not-due',
      because: 'paused',
      dueAt,
      suspended: {
        open: 2,
        dueAt,
        steps: [
          { name: 'go', type: 'signal', until: null },
          { name: 'nap', type: 'sleep', until: dueAt },
        ],
      },
    })
    expect(summary).toContain(
      `it waits for the signal "go", the sleep "nap" until ${dueAt.toISOString()}`,
    )

    await worker.stop()
    t.clock.advance(HOUR)
    expect(await all(jobs.list({ waiting: 'due' }))).toMatchObject([{ id, waiting: 'due' }])
    expect((await jobs.stats()).total).toMatchObject({ suspended: { value: 0 }, due: { value: 1 } })
    expect((await jobs.explain(id)).reasons).toMatchObject([{ code: 'no-worker' }])
  },
)

test('a workflow that has waited for signals for a day needs no attention', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(flow)
  const worker = await workOn(t.mill, (run) =>
    Promise.all(numbers(30).map((each) => run.waitFor(`go:${each}`))),
  )
  await untilSuspended(t.sql, id)
  await worker.stop()
  t.clock.advance(24 * HOUR)

  expect(await t.mill.health.attention()).toEqual([])
  const { reasons, summary } = await t.mill.jobs.explain(id)
  expect(reasons[0]).toMatchObject({ suspended: { open: 30, dueAt: null } })
  expect(reasons[0]).toHaveProperty('suspended.steps.length', 20)
  expect(summary).toContain('the signal "go:29" and 27 more')
})

test(
  'steps are listed in order, with values, errors and children, and in pages',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { jobs } = t.mill
    await workOnChildren(t.mill, (number) => number || fail(new GiveUp('zero')))
    const id = await startFlow(t.mill, async (run) => {
      await run.step('charge', () => ({ receipt: 7 }))
      await run.step('ship', () => fail(new GiveUp('no van'))).catch(() => null)
      await run.waitFor('go', { timeout: 0 }).catch(() => null)
      await run.call(child, 0).catch(() => null)
      await run.callMany(child, [0, 1], { name: 'many', settled: true })
    })
    await endOf(t, id)
    const [called] = await childrenOf(t.sql, id)

    const steps = await all(jobs.steps(id))
    expect(steps).toMatchObject([
      { name: 'charge', type: 'step', outcome: 'completed', run: 1, value: { receipt: 7 } },
      { name: 'ship', outcome: 'failed', value: undefined, error: { message: 'no van' } },
      { type: 'signal', outcome: 'timed-out', until: expect.any(Date), error: null },
      { type: 'call', outcome: 'failed', child: called, error: { message: 'zero' } },
      { value: { completed: 1, dead: 1 }, children: { started: 2, unfinished: { value: 0 } } },
    ])
    for (const order of ['oldest', 'newest'] as const) {
      const { items, next } = await jobs.steps(id, { order, limit: 2 }).page()
      const rest = await all(jobs.steps(id, { order, cursor: next ?? '' }))
      expect([...items, ...rest]).toEqual(order === 'oldest' ? steps : steps.toReversed())
    }
    expect((await all(jobs.steps(id, { text: true })))[0]?.value).toEqual(
      new JsonText('{"receipt":7}'),
    )
    expect(await all(jobs.steps('no\0id'))).toEqual([])
    expect(() => jobs.steps(id, { cursor: 'x' })).toThrow('cursor')
  },
)

test(
  'the filter parent lists, cancels and retries the children of one workflow',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { jobs } = t.mill
    const parent = await startFlow(t.mill, (run) =>
      Promise.all([run.callMany(child, numbers(2_100), { settled: true }), run.waitFor('go')]),
    )
    const other = await t.mill.enqueue(flow)
    const ids = (await childrenOf(t.sql, parent, 2_100)).toSorted()
    await childrenOf(t.sql, other.id, 2_100)

    const listed = await all(jobs.list({ parent }))
    expect(listed.map(({ id }) => id)).toEqual(ids.toReversed())
    expect(listed[0]?.parent).toBe(parent)
    expect(await all(jobs.list({ parent, text: '2099' }, { order: 'oldest' }))).toMatchObject([
      { input: 2_099 },
    ])
    expect(await all(jobs.list({ parent, schedule: 'nightly' }))).toEqual([])
    expect((await all(jobs.steps(parent)))[0]?.children).toEqual({
      started: 2_100,
      unfinished: { value: 2_100, exact: true },
    })
    expect(await jobs.cancel({ parent })).toMatchObject({ applied: 2_100 })
    expect(await jobs.retry({ parent: other.id })).toMatchObject({ matched: 0 })
    expect(await jobs.retry({ parent })).toMatchObject({ applied: 2_100 })
    await expect(jobs.cancel({ parent: '' })).rejects.toThrow('the id of the workflow')
  },
)

test('runs that end at a wait count in the share of failed runs', { tags: ['slow'] }, async () => {
  await using t = await setup()
  await using other = await setup({ schema: t.schema })
  await workOn(other.mill, async (run) => {
    if (run.number === 1) fail()
    await run.waitFor('go')
  })
  const jobs = await other.mill.enqueueMany(
    flow,
    numbers(50).map(() => undefined),
  )
  for (const { id } of jobs) await untilSuspended(t.sql, id)
  await other.mill.close()

  expect((await t.mill.jobs.rates()).total.runs).toBe(100)
  const finding = (await t.mill.health.attention()).find(({ code }) => code === 'runs-fail')
  expect(finding?.message).toContain('50 % of all 100')
})
