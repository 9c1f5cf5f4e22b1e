import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineJob, typed } from '../../../src/index.ts'
import type { JobKind, Run } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import {
  assertEachJobInOneTable,
  assertRunsRecordedOnce,
  manualSetup,
  setup,
} from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { claimWithSql } from '../../support/transitions.ts'
import { until } from '../../support/until.ts'

const input = typed<string>()
const before = defineJob('order', { input })
const moved = defineJob('order', { input, queue: 'shop' })
const IDLE = { until: 'idle' } as const
const SLOW = { tags: ['slow'] }

/** A kind whose schema performs the action once, between the read and the write of a job. */
function interruptedBy(action: () => Promise<unknown>): JobKind {
  let done: Promise<boolean> | undefined
  return defineJob('order', {
    input: z.string().refine(() => (done ??= action().then(() => true))),
    queue: 'shop',
    group: (tenant) => tenant,
  })
}

test('after a concurrent merge, the options come from the new input', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(before, 'old', { dedup: 'k' })
  const kind = interruptedBy(() => t.mill.enqueue(before, 'new', { dedup: 'k' }))
  expect(await t.mill.jobs.applyOptions(kind)).toMatchObject({ applied: 1, outdated: 1 })
  expect(await t.mill.jobs.get(id)).toMatchObject({ input: 'new', queue: 'shop', group: 'new' })
})

test('a job that is cancelled meanwhile is not changed', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(before, 'acme')
  const kind = interruptedBy(() => t.mill.jobs.cancel(id))
  expect(await t.mill.jobs.applyOptions(kind)).toMatchObject({ matched: 1, outdated: 0 })
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'cancelled', queue: 'default' })
})

test('a job that is being claimed is reported as running', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(before, 'acme')
  using statements = watchStatements(t.schema)
  await t.sql.query('begin')
  await claimWithSql(t.sql, id)
  const result = t.mill.jobs.applyOptions(moved)
  await until(() => statements.count('places_of_jobs') > 0)
  await t.sql.query('commit')
  expect(await result).toMatchObject({ matched: 1, applied: 0, running: 1 })
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'running', queue: 'default' })
})

test('two concurrent calls change a job once', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(before, 'acme')
  const same = interruptedBy(async () => {})
  const kind = interruptedBy(() => t.mill.jobs.applyOptions(same))
  expect(await t.mill.jobs.applyOptions(kind)).toMatchObject({ applied: 0 })
  expect(await collect(t.mill.jobs.journal(id))).toHaveLength(1)
})

test(
  'a sleeping worker starts the moved jobs in order, although it has scanned past them',
  SLOW,
  async () => {
    await using t = await manualSetup()
    await t.mill.enqueueMany(before, ['a', 'b', 'c'])
    t.clock.advance(60_000)
    await t.mill.enqueue(moved, 'new')
    const started: string[] = []
    using statements = watchStatements(t.schema)
    await t.mill
      .worker({ concurrency: 1 })
      .handle(moved, (name) => void started.push(name))
      .start()
    await until(() => started.length === 1)
    await statements.quiet()
    await t.mill.jobs.applyOptions(moved)
    await until(() => started.length === 4)
    expect(started).toEqual(['new', 'a', 'b', 'c'])
  },
)

test('a held rerun moves, and still waits for the run of its key', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  const live = defineJob('order', { input, dedup: { key: () => 'k', scope: 'live', rerun: true } })
  const first = await t.mill.enqueue(live, 'a')
  await claimWithSql(t.sql, first.id)
  const { id } = await t.mill.enqueue(live, 'b')
  const drain = () =>
    t.mill
      .worker()
      .handle(moved, () => {})
      .run(IDLE)
  expect(await t.mill.jobs.applyOptions(moved)).toMatchObject({ applied: 1, running: 1 })
  await drain()
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending', queue: 'shop' })
  await t.mill.jobs.cancel(first.id, { force: true })
  await drain()
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'completed' })
})

test(
  'a new worker still starts an updated job early that an old one could not read',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const { id } = await t.mill.enqueue(before, 'acme')
    await t.mill
      .worker()
      .handle(defineJob('order', { input: z.number() }), () => {})
      .run(IDLE)
    await t.sql.query("update ready set due_at = due_at + interval '1 hour'")
    expect(await t.mill.jobs.applyOptions(moved)).toMatchObject({ applied: 1 })
    await t.mill
      .worker()
      .handle(moved, () => {})
      .start()
    t.clock.advance(1_000)
    await until(async () => (await t.mill.jobs.get(id))?.state === 'completed')
  },
)

test(
  'workflows and their children finish once while they are signalled and moved',
  SLOW,
  async () => {
    await using t = await setup()
    const { mill } = t
    const options = { input, signals: { packed: typed<boolean>() } }
    const order = defineJob('order', options)
    const limited = defineJob('order', { ...options, queue: 'shop', limits: { concurrency: 20 } })
    const ship = defineJob('ship', { input, queue: 'dock' })
    const effects: string[] = []
    async function handler(name: string, run: Run<typeof order>): Promise<void> {
      await run.step('charge', () => void effects.push(`charge ${name}`))
      await run.waitFor('packed')
      await run.call(defineJob('ship', { input }), name)
    }
    const names = Array.from({ length: 40 }, (_, n) => String(n))
    const jobs = await mill.enqueueMany(order, names)
    await mill.worker().handle(order, handler).run(IDLE)
    await mill
      .worker()
      .handle(limited, handler)
      .handle(ship, (name) => void effects.push(`ship ${name}`))
      .start()

    await Promise.all([
      mill.jobs.applyOptions(limited),
      ...jobs.map(({ id }) => mill.signal(order, id, 'packed', true)),
    ])
    await until(async () => {
      await mill.jobs.applyOptions(ship)
      return (await collect(mill.jobs.list({ state: 'completed' }))).length === 80
    })

    expect(effects.toSorted()).toEqual(
      names.flatMap((name) => [`charge ${name}`, `ship ${name}`]).toSorted(),
    )
    await assertEachJobInOneTable(t.sql, t.schema)
    await assertRunsRecordedOnce(t.sql, t.schema)
  },
)

test(
  'a job that workers claim meanwhile runs once, with all old or all new options',
  SLOW,
  async () => {
    await using t = await setup()
    const kind = defineJob('order', { input, queue: 'shop', retry: { failures: 1 } })
    const runs: string[] = []
    for (const queue of ['default', 'default', 'shop']) {
      await t.mill
        .worker({ queues: [queue], concurrency: 2 })
        .handle(kind, (name) => {
          runs.push(name)
          // With the old limit the job would be retried.
          if (queue === 'shop') throw new Error('no')
        })
        .start()
    }
    let applied = 0
    for (let round = 0; round < 10; round += 1) {
      await t.mill.enqueueMany(
        before,
        Array.from({ length: 50 }, (_, n) => `${round} ${n}`),
      )
      applied += (await t.mill.jobs.applyOptions(kind)).applied
    }
    await until(async () => (await t.sql.query('select from finished')).rowCount === 500)
    expect(runs).toHaveLength(500)
    expect((await t.mill.jobs.count({ state: 'dead' })).value).toBe(applied)
    await assertEachJobInOneTable(t.sql, t.schema)
    await assertRunsRecordedOnce(t.sql, t.schema)
  },
)
