import { expect, test } from 'vitest'
import { defineJob, RateLimited, typed } from '../../src/index.ts'
import type { EnqueueOptions } from '../../src/index.ts'
import { countOf, manualReplicas, SLOW } from '../limits/replicas.ts'
import type { ManualReplicas } from '../limits/replicas.ts'
import { NOON } from '../support/mill.ts'
import { until } from '../support/until.ts'

const index = defineJob('index', {
  input: typed<string>(),
  queue: 'crm',
  group: String,
  limits: { concurrency: 50 },
})
const sync = defineJob('sync', { queue: 'crm', group: 'a' })

/** The jobs `a` and `b` wait in a batch. The id and the options are those of `a`. */
async function formBatch(
  t: ManualReplicas,
  wake: 'listen' | 'poll',
  options?: Pick<EnqueueOptions, 'expires'>,
) {
  const started: string[] = []
  const { id } = await t.mill.enqueue(index, 'a', options)
  await t.mill.enqueue(index, 'b')
  const other = await t.join({ wake })
  await other
    .worker()
    .handleMany(index, (jobs) => void started.push(...jobs.map(({ input }) => input)), {
      size: 10,
      within: '8s',
    })
    .start()
  if (wake === 'listen') await t.listening(1)
  await until(async () => (await countOf(t.sql, 'leases')) === 2)
  await t.pass(1_000)
  return { id, started }
}

test.each([
  { wake: 'listen', scope: 'group', passing: ['b'] },
  { wake: 'listen', scope: 'queue', passing: [] },
  { wake: 'poll', scope: 'group', passing: ['b'] },
  { wake: 'poll', scope: 'queue', passing: [] },
] as const)(
  'a waiting batch returns the jobs of a $scope that another client puts on hold ($wake)',
  SLOW,
  async ({ wake, scope, passing }) => {
    await using t = await manualReplicas()
    const { id, started } = await formBatch(t, wake)
    await t.mill.enqueue(sync)
    const [handle] = await t.mill.claim({ kinds: [sync] })
    await handle?.retry({ error: new RateLimited('1h', { scope }) })
    await t.passUntil(async () => (await countOf(t.sql, 'leases')) === 0, 1_000)
    expect(started).toEqual(passing)
    expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending', run: 0 })
  },
)

test(
  'a job that is cancelled while its batch waits does not run, even without notifications',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    const { id, started } = await formBatch(t, 'poll')
    await t.mill.jobs.cancel(id)
    await t.passUntil(() => started.length > 0, 1_000)
    expect(started).toEqual(['b'])
  },
)

test('a batch waits until shortly before one of its jobs expires', SLOW, async () => {
  await using t = await manualReplicas()
  const { started } = await formBatch(t, 'listen', { expires: '6s' })
  await t.passUntil(() => started.length > 0, 1_000)
  expect(started.toSorted()).toEqual(['a', 'b'])
  expect(t.clock.now() - NOON).toBeGreaterThanOrEqual(4_000)
  expect(t.clock.now() - NOON).toBeLessThan(6_000)
})
