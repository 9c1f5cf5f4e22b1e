import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { defineJob, open, typed } from '../../../src/index.ts'
import type { JobKind, Worker } from '../../../src/index.ts'
import { Client } from '../../../src/client.ts'
import { stillPending } from '../../../src/worker/outdated/unserved-statements.ts'
import { manualSetup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'
import { warningsInto } from '../../support/warnings.ts'

const signals = { packed: typed<boolean>() }
const previous = defineJob('order', { signals })
const current = defineJob('order', { signals, queue: 'shop', limits: { concurrency: 5 } })
const later = { delay: '1d' } as const
const slow = { tags: ['slow'] }
const noop = (): void => undefined
const WARNING = expect.stringMatching(/"order" wait in queue "default".*apply-options order/)

async function start(t: ManualSetup, kind: JobKind, queues?: string[]): Promise<Worker<string>> {
  const worker = t.mill.worker({ queues }).handle(kind, noop)
  await worker.start()
  await until(async () => (await t.mill.workers.list()).some(({ id }) => id === worker.id))
  return worker
}

/** Moves the clock in steps of seconds. After each, waits for the statements of a check, which share one connection. */
async function pass(t: ManualSetup, ...steps: readonly number[]): Promise<void> {
  if (!(t.mill instanceof Client)) throw new TypeError('expected a client')
  const lane = Client.workersOf(t.mill).context().executor.lane('maintenance')
  using statements = watchStatements(t.schema)
  for (const seconds of steps) {
    t.clock.leap(seconds * 1_000)
    for (let count = 0; count < 5; count += 1) {
      await setImmediate()
      await lane.run(stillPending, { ids: '{}' })
    }
    await statements.quiet(0)
  }
}

test('a worker warns once about a suspended workflow in the former queue', async () => {
  await using t = await manualSetup()
  using log = notices(t.schema)
  await t.mill.enqueue(previous, undefined, { group: 'acme' })
  await t.mill
    .worker()
    .handle(previous, async (_, run) => void (await run.waitFor('packed')))
    .run({ until: 'idle' })
  await start(t, defineJob('other'))
  await start(t, current)
  await pass(t, 3, 5)
  expect(log.messages).toEqual([WARNING])
  await pass(t, 60, 5, 60)
  expect(log.messages).toHaveLength(1)
})

test('it warns when the last old worker has left, and again for a job after the cure', async () => {
  await using t = await manualSetup()
  using log = notices(t.schema)
  const { id } = await t.mill.enqueue(previous, undefined, later)
  await start(t, current)
  await pass(t, 3)
  const old = await start(t, previous)
  await pass(t, 5)
  await old.pause()
  await pass(t, 60, 5)
  expect(log.messages).toEqual([])
  await old.stop()
  await pass(t, 60, 5)
  expect(log.messages).toEqual([WARNING])
  await t.mill.jobs.reschedule(id, { queue: 'shop' })
  await t.sql.query(`select enqueue('order', 'null')`)
  await pass(t, 60, 5)
  expect(log.messages).toEqual([WARNING, WARNING])
})

test('the workers of a chosen queue have a minute to start, and a paused queue needs none', async () => {
  await using t = await manualSetup()
  using log = notices(t.schema)
  await t.mill.queues.pause('held')
  for (const queue of ['bulk', 'held', 'typo'])
    await t.mill.enqueue(current, undefined, { ...later, queue })
  await start(t, current)
  await pass(t, 3, 5, 40)
  await start(t, current, ['b*'])
  await pass(t, 20)
  expect(log.facts).toMatchObject([{ code: 'unserved-queue', queue: 'typo' }])
  expect(log.messages[0]).toContain('Start a worker')
})

test.for([
  ['jobs', `'default'`, 15_000],
  ['groups', String.raw`E'default\x1F' || n`, 15_000],
  ['queues', `'a' || n`, 700],
] as const)(
  'the next check continues behind the %s of other kinds',
  slow,
  async ([, queue, count]) => {
    await using t = await manualSetup()
    using log = notices(t.schema)
    await t.sql.query(
      `insert into ready (job_id, kind, queue, due_at, lease_ms, run, failures, priority)
     select n, 'other', ${queue}, 'infinity', 1, 0, 0, 5 from generate_series(1, ${count}) n`,
    )
    await t.mill.enqueue(previous, undefined, { group: 'z' })
    await start(t, current)
    await pass(t, 3, 5)
    expect(log.messages).toEqual([])
    await pass(t, 60, 5)
    expect(log.messages).toEqual([WARNING])
  },
)

test('only the first pass through a long queue is fast', slow, async () => {
  await using t = await manualSetup()
  using statements = watchStatements(t.schema)
  await t.sql.query(
    `insert into ready (job_id, kind, queue, due_at, lease_ms, run, failures, priority)
     select n, 'other', 'default', 'infinity', 1, 0, 0, 5 from generate_series(1, 25000) n`,
  )
  await start(t, current)
  await pass(t, 3, 5, 5, 5)
  expect(statements.count('kinds_in_queues')).toBe(3)
  await pass(t, 55, 5, 5)
  expect(statements.count('kinds_in_queues')).toBe(4)
})

test('a paused replica does not suppress the warning', slow, async () => {
  await using t = await manualSetup()
  using log = notices(t.schema)
  await t.mill.enqueue(previous)
  await (await start(t, current)).pause()
  const active = await start(t, current)
  await pass(t, 3, 5)
  await until(() => log.facts.length > 1)
  expect(log.facts).toContainEqual(expect.objectContaining({ worker: active.id, queue: 'default' }))
})

test('while all queues are served, a check is one statement a minute', slow, async () => {
  await using t = await manualSetup()
  using statements = watchStatements(t.schema)
  await t.mill.enqueue(current, undefined, later)
  await start(t, current)
  await pass(t, 3, 30, 30, 30, 30)
  expect(statements.count('queues_and_workers')).toBe(3)
  expect(statements.count('kinds_in_queues')).toBe(0)
})

test('a worker that stops when idle warns before it stops, also on PGlite', slow, async () => {
  const messages: string[] = []
  await using mill = await open('memory:', { logger: warningsInto(messages) })
  await mill.enqueue(previous)
  await mill.worker().handle(current, noop).run({ until: 'idle' })
  expect(messages).toEqual([WARNING])
})

test('explain and the finding name the same cure', slow, async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(previous)
  const chosen = await t.mill.enqueue(current, undefined, { queue: 'default' })
  await start(t, current)
  await until(async () => (await t.mill.jobs.explain(id)).summary.includes('apply-options'))
  expect((await t.mill.jobs.explain(chosen.id)).summary).not.toContain('apply-options')
  await pass(t, 60, 60)
  expect(JSON.stringify(await t.mill.health.attention())).toContain('jobs apply-options order')
})
