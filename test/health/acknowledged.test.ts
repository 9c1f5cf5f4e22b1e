import { defineHandlers, defineJob, GiveUp } from 'millrace'
import { expect, test } from 'vitest'
import { dies, enqueueTasks, INCIDENTS, task } from './incidents.ts'
import { openScene, untilRules } from './scene.ts'

const slow = { tags: ['slow'] }

test(
  'jobs-died leaves out acknowledged deaths, but not the next death of the same job',
  slow,
  async () => {
    await using scene = await openScene()
    const { mill } = scene
    const [older, newer] = [await mill.enqueue(task), await mill.enqueue(task)]
    await mill.drain(dies)
    await mill.jobs.acknowledge(newer.id)
    expect(await mill.health.attention()).toMatchObject([{ rule: 'jobs-died', job: older.id }])
    await mill.jobs.acknowledge({ kind: task })
    await untilRules(scene)
    await mill.jobs.retry(newer.id)
    await mill.drain(dies)
    expect(await mill.health.attention()).toMatchObject([{ rule: 'jobs-died', job: newer.id }])
  },
)

test('the dead descendants of an acknowledged workflow do not take its place', slow, async () => {
  await using scene = await openScene()
  const { mill } = scene
  const [order, payment] = [defineJob('order'), defineJob('payment')]
  const { id } = await mill.enqueue(order)
  await mill.drain(
    defineHandlers()
      .handle(order, (_input, run) => run.call(payment))
      .handle(payment, (_input, run) => run.call(task))
      .handle(task, () => Promise.reject(new GiveUp('no account'))),
  )
  expect(await mill.health.attention()).toMatchObject([{ rule: 'jobs-died', job: id }])
  await mill.jobs.acknowledge(id)
  expect(await mill.health.attention()).toEqual([])
})

test.for(['runs-fail', 'schedule-failed', 'keys-halted'] as const)(
  '%s stays when its dead jobs are acknowledged',
  slow,
  async (rule) => {
    await using scene = await openScene()
    const { mill } = scene
    if (rule === 'runs-fail') {
      await enqueueTasks(mill, 30)
      await mill.drain(dies, { for: '1m' })
    } else await INCIDENTS[rule].cause(scene)
    await untilRules(scene, rule)
    const before = await mill.health.attention()
    expect((await mill.jobs.acknowledge({ state: 'dead' })).applied).toBeGreaterThan(0)
    expect(await mill.health.attention()).toEqual(
      before.map((each) => ({ ...each, cure: expect.not.stringContaining('jobs retry --state') })),
    )
  },
)

test('no finding suggests the retry of a skipped message', slow, async () => {
  await using scene = await openScene()
  const { mill } = scene
  await INCIDENTS['keys-halted'].cause(scene)
  const [halted] = await mill.health.attention()
  await mill.outboxes.skip(halted?.subject ?? '', 'ada')
  expect(await mill.health.attention()).toEqual([])
  expect(await mill.jobs.count({ acknowledged: true })).toMatchObject({ value: 1 })
})
