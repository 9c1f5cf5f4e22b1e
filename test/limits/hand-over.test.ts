import { expect, test } from 'vitest'
import { defineJob, RateLimited, typed } from '../../src/index.ts'
import type { Mill } from '../../src/index.ts'
import { assertRunsRecordedOnce } from '../support/mill.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'
import { countOf, heldRuns, manualReplicas, range } from './replicas.ts'
import type { HeldRuns, ManualReplicas } from './replicas.ts'

const HAND_OVER = 'complete_and_hand_over_groups'
const CLAIM = 'claim_limited_jobs'
const SETTINGS = { input: typed<string>(), queue: 'api', group: 'acme' }
const order = defineJob('order', { ...SETTINGS, result: typed<string>() })

const named = (count: number): string[] => range(count).map((n) => `job${n}`)

async function backlog(count: number, concurrency = 1): Promise<ManualReplicas> {
  const t = await manualReplicas()
  await t.mill.queues.limit('api', { perGroup: { concurrency } })
  await t.mill.enqueueMany(order, named(count))
  return t
}

/** The worker gets no notifications, and its clock stands still, so it learns of no change by itself. */
async function startUninformed(t: ManualReplicas, slots = 1): Promise<HeldRuns> {
  const runs = heldRuns()
  const mill = await t.join({ wake: 'poll' })
  await mill
    .worker()
    .handle(order, (name) => runs.hold(name).then(() => name))
    .start()
  await until(() => runs.running.length === slots)
  await t.idle()
  return runs
}

test('each job of a full group takes one statement, and a claim follows after 250 ms', async () => {
  await using t = await backlog(40)
  const seen: string[] = []
  await t.mill
    .worker()
    .handle(order, (name) => {
      if (name === 'job19') t.clock.advance(250)
      seen.push(name)
      return name
    })
    .start()
  await t.completed(40)
  expect(seen).toEqual(named(40))
  expect(t.statements.count(HAND_OVER)).toBe(39)
  expect(t.statements.count(CLAIM)).toBeLessThan(8)
  expect(await countOf(t.sql, `finished where result::text like '"job%'`)).toBe(40)
  await assertRunsRecordedOnce(t.sql, t.schema)
})

test('a lone job of a group is completed like any other', async () => {
  await using t = await backlog(1)
  using runs = await startUninformed(t)
  runs.end()
  await t.completed(1)
  expect(t.statements.count(HAND_OVER)).toBe(0)
})

test('the lease of a successor fills the group for other workers', async () => {
  await using t = await backlog(3)
  using runs = await startUninformed(t)
  runs.end()
  await until(() => runs.running.includes('job1'))
  expect(t.statements.count(HAND_OVER)).toBe(1)
  await t.mill
    .worker()
    .handle(order, (name) => runs.hold(name).then(() => name))
    .start()
  await t.pass(3_000, 1_000)
  expect(runs.running).toEqual(['job1'])
})

async function holdGroup(mill: Mill): Promise<void> {
  const call = defineJob('call', SETTINGS)
  await mill.queues.limit('api', { concurrency: 3 }, { group: 'acme' })
  const { id } = await mill.enqueue(call, 'call')
  await using worker = mill.worker().handle(call, () => Promise.reject(new RateLimited('1h')))
  await worker.start()
  await until(async () => (await mill.jobs.count({ id, waiting: 'paused' })).value === 1)
}

const CHANGES: Readonly<Record<string, (mill: Mill) => Promise<unknown>>> = {
  'a lower limit': (mill) => mill.queues.limit('api', { perGroup: { concurrency: 1 } }),
  'a lower limit of the group': (mill) =>
    mill.queues.limit('api', { concurrency: 1 }, { group: 'acme' }),
  'a limit of the queue': (mill) => mill.queues.limit('api', { concurrency: 1 }),
  'a hold': holdGroup,
}

for (const name of Object.keys(CHANGES)) {
  test(
    `no successor starts past ${name}`,
    slowUnless(name === 'a lower limit' || name === 'a hold'),
    async () => {
      await using t = await backlog(5, 2)
      using runs = await startUninformed(t, 2)
      await CHANGES[name]?.(t.mill)
      runs.end()
      await t.completed(1)
      await t.idle()
      expect(t.statements.count(HAND_OVER)).toBe(1)
      expect(runs.started).toEqual(['job0', 'job1'])
    },
  )
}

test('successors pay for a new rate', async () => {
  await using t = await backlog(5)
  using runs = await startUninformed(t)
  await t.mill.queues.limit('api', { rate: { limit: 1, per: '1h' } })
  runs.endAll()
  await t.completed(2)
  await t.idle()
  expect(runs.started).toEqual(['job0', 'job1'])
})

test('a job of a higher priority starts next', async () => {
  await using t = await backlog(5)
  using runs = heldRuns()
  await t.mill
    .worker()
    .handle(order, (name) => runs.hold(name).then(() => name))
    .start()
  await until(() => runs.running.length === 1)
  await t.listening(1)
  await t.mill.enqueue(order, 'urgent', { priority: 1 })
  await t.idle()
  runs.endAll()
  await t.completed(6)
  expect(runs.started.slice(0, 2)).toEqual(['job0', 'urgent'])
})

test('while a lower priority is due too, claims decide whose turn it is', async () => {
  await using t = await backlog(20)
  await t.mill.enqueueMany(order, ['low', 'low'], { priority: 9 })
  using runs = await startUninformed(t)
  runs.endAll()
  await t.completed(22)
  expect(t.statements.count(CLAIM)).toBeGreaterThan(20)
})

test('a job whose transaction committed late is not overtaken', async () => {
  await using t = await backlog(0)
  const tx = await t.session()
  await tx.query('begin')
  await t.mill.in(tx).enqueue(order, 'late')
  t.clock.advance(1_000)
  await t.mill.enqueueMany(order, named(3))
  using runs = heldRuns()
  await t.mill
    .worker()
    .handle(order, (name) => runs.hold(name).then(() => name))
    .start()
  await until(() => runs.running.length === 1)
  await t.listening(1)
  await tx.query('commit')
  await t.idle()
  runs.endAll()
  await t.completed(4)
  expect(runs.started).toEqual(['job0', 'late', 'job1', 'job2'])
})

test('jobs of another kind, and those with a dedup key, keep their position', async () => {
  await using t = await backlog(2)
  const other = defineJob('other', SETTINGS)
  const keyed = defineJob('order', { ...SETTINGS, dedup: (name) => name })
  await t.mill.enqueue(other, 'other')
  await t.mill.enqueue(order, 'job2')
  await t.mill.enqueue(keyed, 'keyed')
  await t.mill.enqueue(order, 'job3')
  const seen: string[] = []
  await t.mill
    .worker()
    .handle(order, (name) => String(seen.push(name)))
    .handle(other, (name) => void seen.push(name))
    .start()
  await t.completed(6)
  expect(seen).toEqual(['job0', 'job1', 'other', 'job2', 'keyed', 'job3'])
  expect(t.statements.count('check_keys')).toBe(1)
})

test('a group does not keep a slot for which other groups wait', async () => {
  await using t = await backlog(5)
  await t.mill.enqueueMany(order, ['b0', 'b1'], { group: 'b' })
  await t.mill.enqueueMany(order, ['c0', 'c1'], { group: 'c' })
  using runs = heldRuns()
  await t.mill
    .worker({ concurrency: 2, ahead: 0 })
    .handle(order, (name) => runs.hold(name).then(() => name))
    .start()
  await until(() => runs.running.length === 2)
  await t.idle()
  runs.end('job0')
  await until(() => runs.started.length === 3)
  expect(runs.started.toSorted()).toEqual(['b0', 'c0', 'job0'])
})
