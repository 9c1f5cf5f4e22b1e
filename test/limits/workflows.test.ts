import { expect, test } from 'vitest'
import { defineJob, RateLimited, typed } from '../../src/index.ts'
import { until } from '../support/until.ts'
import { countOf, setupReplicas, heldRuns, manualReplicas, SLOW } from './replicas.ts'

const input = typed<string>()
const result = typed<string>()
const flow = defineJob('flow', { input, queue: 'api', signals: { go: typed<string>() } })
const child = defineJob('child', { input, result, queue: 'api' })
const PER_KEY = { perGroup: { concurrency: 1 } }

test.each([PER_KEY, { concurrency: 1 }])(
  'parents and their children complete in one group with a limit of 1: %o',
  SLOW,
  async (limits) => {
    await using t = await setupReplicas()
    await t.mill.queues.limit('api', limits)
    await t.mill.enqueueMany(flow, ['a', 'b'], { group: 'acme' })
    await t.mill
      .worker()
      .handle(child, (name) => name)
      .handle(flow, async (name, run) => {
        await Promise.all(
          ['1', '2'].map((n) => run.call(child, name + n, { name: n, group: run.group })),
        )
      })
      .start()
    await t.completed(6)
    expect(await countOf(t.sql, 'finished where failures > 0')).toBe(0)
  },
)

test(
  'a kind that had no steps so far gives up its slot for its child, also while it holds a lock',
  SLOW,
  async () => {
    await using t = await setupReplicas()
    const mixed = defineJob('mixed', { input, queue: 'api', limits: { concurrency: 1 } })
    await t.mill
      .worker()
      .handle(child, (name) => name)
      .handle(mixed, async (name, run) => {
        if (name === 'plain') return
        await using _lock = await t.mill.lock('report', { ttl: '1h' })
        await run.call(child, name)
      })
      .start()
    await t.mill.enqueue(mixed, 'plain')
    await t.completed(1)
    await t.mill.enqueue(mixed, 'with a child')
    await t.completed(3)
    expect(await t.mill.tryLock('report', { ttl: '1h' })).not.toBeNull()
  },
)

test(
  'a child has the group of its own kind or call, and not that of its parent',
  SLOW,
  async () => {
    await using t = await setupReplicas()
    const grouped = defineJob('grouped', { input, result, queue: 'api', group: 'own' })
    const groups: string[] = []
    await t.mill.enqueue(flow, 'x', { group: 'acme' })
    await t.mill
      .worker()
      .handle(child, (_name, { group }) => group ?? 'none')
      .handle(grouped, (_name, { group }) => group ?? 'none')
      .handle(flow, async (name, run) => {
        const calls = [
          run.call(child, name, { name: 'plain' }),
          run.call(grouped, name),
          run.call(child, name, { name: 'passed', group: run.group }),
        ]
        groups.push(...(await Promise.all(calls)))
      })
      .start()
    await t.completed(4)
    expect(groups.slice(0, 3)).toEqual(['none', 'own', 'acme'])
  },
)

test(
  'each resumption of a workflow pays its cost again, and its steps cost nothing',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    await t.mill.queues.limit('api', { rate: { limit: 10, per: '1d', burst: 10 } })
    const { id } = await t.mill.enqueue(flow, 'x', { cost: 3 })
    await t.mill
      .worker()
      .handle(flow, async (_name, run) => {
        await run.step('one', () => 1)
        await run.step('two', () => 2)
        await run.waitFor('go')
      })
      .start()
    await until(() => countOf(t.sql, `ready where reason = 'suspend'`))
    await t.mill.signal(flow, id, 'go', 'now')
    await t.passUntil(() => countOf(t.sql, 'finished'), 50)
    const { rows } = await t.sql.query(
      'select floor(tokens) as tokens, (select run from finished) as runs from limit_usage',
    )
    expect(rows[0].runs).toBeGreaterThan(1)
    expect(rows[0].tokens).toBe(10 - 3 * rows[0].runs)
  },
)

test.each(['signal', 'child'])(
  'a workflow that a %s wakes while its group is full waits, and then runs',
  SLOW,
  async (cause) => {
    await using t = await setupReplicas()
    using runs = heldRuns()
    await t.mill.queues.limit('api', PER_KEY)
    const blocker = defineJob('blocker', { input, queue: 'api', group: 'acme' })
    const { id } = await t.mill.enqueue(flow, 'x', { group: 'acme' })
    await t.mill
      .worker()
      .handle(blocker, runs.hold)
      .handle(child, (name) => runs.hold('child').then(() => name))
      .handle(flow, async (name, run) => {
        await (cause === 'signal' ? run.waitFor('go') : run.call(child, name, { group: null }))
      })
      .start()
    await until(() => countOf(t.sql, `ready where reason = 'suspend'`))
    await t.mill.enqueue(blocker, 'blocker')
    await until(() => runs.running.length === (cause === 'signal' ? 1 : 2))
    if (cause === 'signal') await t.mill.signal(flow, id, 'go', 'now')
    else runs.end('child')
    await until(() => countOf(t.sql, 'ready where due_at <= now()'))
    await t.idle()
    expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending' })
    runs.end('blocker')
    await until(async () => (await t.mill.jobs.get(id))?.state === 'completed')
  },
)

const FAST = { type: 'fixed', base: 100 } as const

test.each([
  {
    what: 'with several attempts',
    options: { retry: { failures: 3, backoff: FAST } },
    jobFailures: 10,
    failsFirst: false,
  },
  {
    what: 'at its only attempt',
    options: { retry: { failures: 1 } },
    jobFailures: 10,
    failsFirst: false,
  },
  {
    what: 'at its last attempt',
    options: { retry: { failures: 2, backoff: FAST } },
    jobFailures: 10,
    failsFirst: true,
  },
  {
    what: 'without retry, in a job that may fail once',
    options: { timeout: '1h' },
    jobFailures: 1,
    failsFirst: false,
  },
] as const)(
  'a step $what passes RateLimited on: it gives up its slot, uses no attempt, and the handler does not catch it',
  SLOW,
  async ({ options, jobFailures, failsFirst }) => {
    await using t = await manualReplicas()
    const attempts: number[] = []
    const caught: unknown[] = []
    let earlierSteps = 0
    const { id } = await t.mill.enqueue(flow, 'x', {
      group: 'acme',
      retry: { failures: jobFailures },
    })
    await t.mill
      .worker({ concurrency: 1 })
      .handle(child, (name) => name)
      .handle(flow, async (_name, run) => {
        await run.step('earlier', () => (earlierSteps += 1))
        try {
          await run.step(
            'call',
            (_key, { attempt }) => {
              const count = attempts.push(attempt) - Number(failsFirst)
              if (count === 0) throw new Error('once')
              if (count <= 2) throw new RateLimited('5s')
            },
            options,
          )
        } catch (error) {
          caught.push(error)
        }
      })
      .start()
    await t.passUntil(() => countOf(t.sql, `ready where reason = 'pause'`), 50)
    await t.mill.enqueue(child, 'passes', { group: 'other' })
    await t.mill.enqueue(child, 'is held', { group: 'acme' })
    // After the first hold of a queue the worker may wait a moment to count its leases.
    await t.passUntil(() => countOf(t.sql, 'finished'), 5)
    await t.idle()
    expect(await countOf(t.sql, 'finished')).toBe(1)
    await t.passUntil(async () => (await countOf(t.sql, 'finished')) === 3, 2_500)
    expect(attempts).toEqual(failsFirst ? [1, 2, 2, 2] : [1, 1, 1])
    expect({ caught, earlierSteps }).toEqual({ caught: [], earlierSteps: 1 })
    expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'completed', failures: 0 })
  },
)

test('a transaction step that throws RateLimited is rolled back, and a step beside it is recorded', async () => {
  await using t = await manualReplicas()
  using runs = heldRuns()
  await t.mill.enqueue(flow, 'x')
  let attempts = 0
  await t.mill
    .worker()
    .handle(flow, async (name, run) => {
      await Promise.all([
        run.step('beside', () => runs.hold('beside')),
        run.transaction(
          'write',
          async (tx) => {
            await tx.enqueue(child, name)
            attempts += 1
            if (attempts === 1) throw new RateLimited('1s')
          },
          { retry: { failures: 1 } },
        ),
      ])
    })
    .start()
  await until(() => attempts === 1 && runs.running.length === 1)
  await t.idle()
  runs.endAll()
  await t.passUntil(() => countOf(t.sql, `finished where state = 'completed'`), 500)
  expect(runs.started).toEqual(['beside'])
  expect(await countOf(t.sql, `jobs where kind = 'child'`)).toBe(1)
})
