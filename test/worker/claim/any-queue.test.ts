// @module-tag slow
import { describe, expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { manualReplicas } from '../../limits/replicas.ts'
import { gate } from '../../support/gate.ts'
import {
  assertEachJobInOneTable,
  assertRunsRecordedOnce,
  manualSetup,
  countRows,
  setup,
} from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { isListening } from '../../support/sums.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { input: typed<string>() })
const heavy = defineJob('heavy', { input: typed<string>() })

describe.each([{ wake: 'listen' }, { wake: 'poll' }] as const)('with wake: $wake', (options) => {
  test('a worker on a pattern serves queues that did not exist when it started', async () => {
    await using t = await setup(options)
    await using other = await setup({ ...options, schema: t.schema })
    const started: string[] = []
    await t.mill
      .worker({ queues: ['tenant-*'] })
      .handle(visit, (name) => void started.push(name))
      .start()
    if (options.wake === 'listen') await until(() => isListening(t))
    await other.mill.enqueue(visit, 'mail', { queue: 'mail' })
    for (const queue of ['tenant-1', 'tenant-2', 'tenant-1']) {
      const { id } = await other.mill.enqueue(visit, queue, { queue })
      expect(await other.mill.jobs.wait(id)).toMatchObject({ state: 'completed' })
    }
    expect(started).toEqual(['tenant-1', 'tenant-2', 'tenant-1'])
    expect(await countRows(t.sql, t.schema)).toMatchObject({ ready: 1, finished: 3 })
  })
})

test('a notification leads to one claim of just that queue, however many others there are', async () => {
  await using t = await setup()
  await using other = await setup({ schema: t.schema })
  await other.mill.enqueueMany(visit, names(500), (name) => ({ queue: name, delay: '1h' }))
  await t.mill
    .worker({ queues: 'all' })
    .handle(visit, () => undefined)
    .start()
  await until(() => isListening(t))
  using statements = watchStatements(t.schema)
  await statements.quiet(1_500)
  const before = statements.count('claim_jobs')
  const { id } = await other.mill.enqueue(visit, 'now', { queue: 'tenant 7' })
  await other.mill.jobs.wait(id)
  expect(statements.count('claim_jobs')).toBe(before + 1)
})

test('two workers on all queues run each job of 300 queues once', async () => {
  await using t = await setup()
  await using other = await setup({ schema: t.schema })
  const started: string[] = []
  await t.mill.enqueueMany(visit, names(300), (name) => ({ queue: name }))
  for (const { mill } of [t, other]) {
    await mill
      .worker({ queues: 'all', concurrency: 7 })
      .handle(visit, (name) => void started.push(name))
      .start()
  }
  await t.mill.enqueueMany(visit, names(300), (name) => ({ queue: `${name} more` }))
  await until(async () => (await countRows(t.sql, t.schema)).finished === 600)
  expect(started.toSorted()).toEqual([...names(300), ...names(300)].toSorted())
  await assertEachJobInOneTable(t.sql, t.schema)
  await assertRunsRecordedOnce(t.sql, t.schema)
})

test('a tenant with a long queue does not keep the others waiting', async () => {
  await using t = await setup()
  const started: string[] = []
  await t.mill.enqueueMany(
    visit,
    Array.from({ length: 100 }, () => 'busy'),
    { queue: 'busy' },
  )
  for (const queue of ['a', 'b', 'c', 'x', 'y', 'z', 'a', 'b']) {
    await t.mill.enqueue(visit, queue, { queue })
  }
  await t.mill
    .worker({ queues: 'all', concurrency: 1, ahead: 0 })
    .handle(visit, (name) => void started.push(name))
    .start()
  await until(() => started.length === 108)
  expect(started.slice(0, 10).join(' ')).toBe('a b busy c x y z a b busy')
})

test('priorities take turns in a queue that a pattern found', async () => {
  await using t = await setup()
  const started: string[] = []
  for (const priority of ['high', 'low'] as const) {
    await t.mill.enqueueMany(
      visit,
      Array.from({ length: 200 }, () => priority),
      { queue: 'busy', priority },
    )
  }
  await t.mill
    .worker({ queues: 'all', concurrency: 4, ahead: 0 })
    .handle(visit, (name) => void started.push(name))
    .start()
  await until(() => started.length === 400)
  expect(started.slice(0, 100).filter((name) => name === 'low').length).toBeGreaterThan(10)
})

test('a cap for a pattern holds for each queue separately', async () => {
  await using t = await setup()
  using runs = gate()
  const inputs = ['a', 'b', 'c', 'a', 'b', 'c', 'a', 'a', 'a']
  await t.mill.enqueueMany(visit, inputs, (queue) => ({ queue }))
  await t.mill
    .worker({ queues: { '*': 1, b: 2 }, concurrency: 9 })
    .handle(visit, runs.enter)
    .start()
  await until(() => runs.now === 4)
  using statements = watchStatements(t.schema)
  await statements.quiet()
  expect(runs.names.toSorted().join('')).toBe('abbc')
  runs.open()
  await until(() => runs.names.length === inputs.length)
  expect(runs.peak).toBe(4)
})

test('jobs of a kind at its cap stay in their queues, and are claimed when a slot of the kind is free', async () => {
  await using t = await manualReplicas()
  using runs = gate()
  using lights = gate()
  lights.open()
  await t.mill.enqueueMany(heavy, names(60), (queue) => ({ queue }))
  await t.mill
    .worker({ queues: 'all', concurrency: 5 })
    .handle(heavy, runs.enter, { concurrency: 2 })
    .handle(visit, lights.enter)
    .start()
  await until(() => runs.now === 2)
  await t.mill.enqueueMany(visit, names(60), (queue) => ({ queue }))
  await t.passUntil(() => lights.names.length === 60, 100)
  expect(runs.names).toHaveLength(2)
  runs.open()
  // Long before any poll.
  await t.pass(2_000, 500)
  await until(() => runs.names.length === 60)
  expect(runs.peak).toBe(2)
})

test('a worker claims nothing from a paused queue until it is resumed', async () => {
  await using t = await manualSetup()
  await using other = await manualSetup({ schema: t.schema })
  const started: string[] = []
  await t.mill.queues.pause('b')
  await t.mill
    .worker({ queues: 'all' })
    .handle(visit, (name) => void started.push(name))
    .start()
  await until(() => isListening(t))
  await other.mill.enqueueMany(visit, ['a', 'b', 'c'], (queue) => ({ queue }))
  await until(() => started.length === 2)
  using statements = watchStatements(t.schema)
  await statements.quiet()
  expect(started.toSorted()).toEqual(['a', 'c'])
  await other.mill.queues.resume('b')
  await until(() => started.includes('b'))
})

test('a job that is due later starts on time, also behind jobs that were just claimed', async () => {
  await using t = await manualSetup()
  const started: string[] = []
  await t.mill
    .worker({ queues: 'all' })
    .handle(visit, (name) => void started.push(name))
    .start()
  await until(() => isListening(t))
  await t.mill.enqueue(visit, 'sooner', { queue: 'a', delay: '10s' })
  await t.mill.enqueue(visit, 'later', { queue: 'a', delay: '20s' })
  // So late that nothing announces it: the poll finds it.
  await t.mill.enqueue(visit, 'unannounced', { queue: 'b', delay: '50s' })
  using statements = watchStatements(t.schema)
  await statements.quiet()
  t.clock.advance(9_999)
  await statements.quiet()
  expect(started).toEqual([])
  t.clock.advance(1)
  await until(() => started.length === 1)
  await statements.quiet()
  t.clock.advance(10_000)
  await until(() => started.length === 2)
  await statements.quiet()
  t.clock.advance(29_999)
  await statements.quiet()
  t.clock.advance(1)
  await until(() => started.length === 3)
  expect(started).toEqual(['sooner', 'later', 'unannounced'])
})

test('jobs of kinds that the worker does not know stay pending, and hide none of those it knows', async () => {
  await using t = await setup()
  await t.mill.enqueueMany(heavy, names(300), (queue) => ({ queue }))
  await t.mill.enqueueMany(visit, names(30), (queue) => ({ queue }))
  const started: string[] = []
  await t.mill
    .worker({ queues: 'all' })
    .handle(visit, (name) => void started.push(name))
    .start()
  await until(() => started.length === 30)
  await until(async () => (await countRows(t.sql, t.schema)).finished === 30)
  expect(await countRows(t.sql, t.schema)).toMatchObject({ ready: 300, leases: 0 })
})

test('explain knows workers on patterns, and the list of queues contains no pattern', async () => {
  await using t = await setup()
  using runs = gate()
  await t.mill
    .worker({ queues: { 'tenant-*': 1, 'odd[*]': 2, '100%_*': 3 } })
    .handle(visit, runs.enter)
    .start()
  for (const queue of ['tenant-1', 'tenant-1', 'tenant', 'odd*', 'odd1', '1000a', '100%_a']) {
    await t.mill.enqueue(visit, queue, { queue })
  }
  await until(() => runs.now === 3)
  await until(async () => (await t.mill.jobs.stats()).workers.alive === 1)
  const explained: string[] = []
  for await (const { id, queue } of t.mill.jobs.list({ state: 'pending' })) {
    const { reasons } = await t.mill.jobs.explain(id)
    explained.push(`${queue}: ${reasons.map(({ code }) => code).join(' ')}`)
  }
  expect(explained.toSorted()).toEqual([
    '1000a: no-worker',
    'odd1: no-worker',
    'tenant-1: queue-at-cap',
    'tenant: no-worker',
  ])
  const listed = await t.mill.queues.list()
  expect(listed.map(({ queue }) => queue)).toEqual(['1000a', 'odd*', 'odd1', 'tenant', 'tenant-1'])
})

test('a manual claim accepts patterns, too', async () => {
  await using t = await setup()
  await t.mill.enqueueMany(visit, ['tenant 1', 'mail', 'tenant 2'], (queue) => ({ queue }))
  const handles = await t.mill.claim({ kinds: [visit], queues: ['tenant*'], limit: 9 })
  expect(handles.map(({ input }) => input).toSorted()).toEqual(['tenant 1', 'tenant 2'])
  expect(await t.mill.claim({ kinds: [visit], queues: 'all' })).toHaveLength(1)
})

function names(count: number): readonly string[] {
  return Array.from({ length: count }, (_, number) => `tenant ${number}`)
}
