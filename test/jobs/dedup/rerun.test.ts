import { expect, test } from 'vitest'
import { typed } from '../../../src/core/schema.ts'
import { defineJob } from '../../../src/jobs/define/kind.ts'
import type { Worker } from '../../../src/worker/api.ts'
import { gate } from '../../support/gate.ts'
import type { Gate } from '../../support/gate.ts'
import { assertEachJobInOneTable, manualSetup, countRows, setup } from '../../support/mill.ts'
import type { ManualSetup, SetupOptions } from '../../support/mill.ts'
import { claimWithSql } from '../../support/transitions.ts'
import { isListening } from '../../support/sums.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const input = typed<{ n: number }>()
const build = defineJob('build', { input, dedup: { key: 'k', scope: 'live', rerun: true } })

interface Bench extends ManualSetup {
  readonly id: string
  readonly runs: Gate
  readonly worker: Worker
}

/** A run that waits at a gate, on a clock that stands still. */
async function running(options: SetupOptions = {}): Promise<Bench> {
  const t = await manualSetup(options)
  const runs = gate()
  const { id } = await t.mill.enqueue(build, { n: 1 })
  const worker: Worker = t.mill.worker().handle(build, ({ n }) => runs.enter(String(n)))
  await worker.start()
  await until(() => runs.now === 1)
  if (options.wake !== 'poll') await until(() => isListening(t))
  return { ...t, id, runs, worker }
}

test('jobs enqueued during a run lead to one more run right after it, with the last input', async () => {
  await using t = await running()
  const first = await t.mill.enqueue(build, { n: 2 })
  expect(first).toMatchObject({ outcome: 'inserted', id: first.asked })
  const second = await t.mill.enqueue(build, { n: 3 })
  expect(second).toMatchObject({ id: first.id, outcome: 'replaced' })
  const again = await t.mill.enqueue(build, { n: 9 }, { id: second.asked })
  expect(again).toMatchObject({ id: first.id, outcome: 'kept' })
  expect(await t.mill.jobs.get(first.id)).toMatchObject({ state: 'pending', waiting: 'scheduled' })
  t.clock.advance(30_000)
  expect(t.runs.names).toEqual(['1'])
  t.runs.open()
  await until(() => t.runs.names.length === 2)
  expect(t.runs.names).toEqual(['1', '3'])
  expect(t.runs.peak).toBe(1)
  await until(async () => (await countRows(t.sql, t.schema)).finished === 2)
  await assertEachJobInOneTable(t.sql, t.schema)
})

test(
  'a repeated enqueue that was merged before starts no other rerun',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await t.mill.enqueue(build, { n: 1 })
    const merged = await t.mill.enqueue(build, { n: 2 })
    const runs = gate()
    await using worker = t.mill.worker().handle(build, ({ n }) => runs.enter(String(n)))
    await worker.start()
    await until(() => runs.now === 1)
    const again = await t.mill.enqueue(build, { n: 2 }, { id: merged.asked })
    expect(again).toMatchObject({ id: merged.id, outcome: 'kept' })
    runs.open()
  },
)

test('a rerun that is committed after the run has ended is due at once', async () => {
  await using t = await running()
  const held = await t.session()
  await held.query('begin')
  await t.mill.in(held).enqueue(build, { n: 2 })
  t.runs.open()
  await until(async () => (await countRows(t.sql, t.schema)).finished === 1)
  await held.query('commit')
  await until(() => t.runs.names.length === 2)
})

test('without notifications a rerun is due within a second', { tags: ['slow'] }, async () => {
  await using t = await running({ wake: 'poll' })
  const held = await t.session()
  await held.query('begin')
  await t.mill.in(held).enqueue(build, { n: 2 })
  t.runs.open()
  await until(async () => (await countRows(t.sql, t.schema)).finished === 1)
  await held.query('commit')
  // The worker checks once a second on its clock, and needs two checks.
  await until(
    () => {
      t.clock.advance(1_000)
      return t.runs.names.length === 2
    },
    { every: 100 },
  )
})

test('a rerun is due when the running job is cancelled by force', { tags: ['slow'] }, async () => {
  await using t = await running()
  await t.mill.enqueue(build, { n: 2 })
  await t.mill.jobs.cancel(t.id, { force: true })
  await until(() => t.runs.names.length === 2)
  t.runs.open()
})

test('a rerun is due when the run of a worker that died is recovered', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(build, { n: 1 }, { retry: { failures: 1 } })
  await t.sql.query(`
    with gone as (delete from ready returning *)
    insert into leases (job_id, worker, queue, kind, started_at, lease_ends_at, due_at, lease_ms, run, failures, priority, dedup_key)
    select job_id, 'a worker that died', queue, kind, due_at, due_at, due_at, lease_ms, 1, 0, priority, dedup_key from gone`)
  const next = await t.mill.enqueue(build, { n: 2 })
  const runs: number[] = []
  t.clock.advance(60_000)
  await using worker = t.mill.worker().handle(build, ({ n }) => void runs.push(n))
  await worker.start()
  await until(async () => (await t.mill.jobs.get(id))?.state === 'dead')
  await until(
    () => {
      t.clock.advance(1_000)
      return runs.length === 1
    },
    { every: 100 },
  )
  expect(await t.mill.jobs.get(next.id)).toMatchObject({ input: { n: 2 } })
})

test('a worker that does not know of reruns makes them due too', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  const plain = defineJob('build', { input })
  const runs = gate()
  await t.mill.enqueue(build, { n: 1 })
  await using worker = t.mill.worker().handle(plain, ({ n }) => runs.enter(String(n)))
  await worker.start()
  await until(() => runs.now === 1 && isListening(t))
  await t.mill.enqueue(build, { n: 2 })
  runs.open()
  await until(
    () => {
      t.clock.advance(1_000)
      return runs.names.length === 2
    },
    { every: 100 },
  )
})

test(
  'a rerun enqueued by a client without notifications is due within a minute, whichever worker ended the run',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await using silent = await manualSetup({ schema: t.schema, wake: 'poll' })
    const runs: number[] = []
    await using worker = t.mill.worker().handle(build, ({ n }) => void runs.push(n))
    const { id } = await t.mill.enqueue(build, { n: 1 })
    await claimWithSql(t.sql, id)
    await worker.start()
    await until(() => isListening(t))
    using statements = watchStatements(t.schema)
    // Until it listened it polled each second, and may do so once more.
    t.clock.advance(1_000)
    await statements.quiet()
    await silent.mill.enqueue(build, { n: 2 })
    // As a worker that died before it could notify.
    await t.sql.query(`
    with gone as (delete from leases returning *)
    insert into finished (job_id, state, kind, queue, run, failures, finished_at)
    select job_id, 'completed', kind, queue, run, failures, started_at from gone`)
    const polls = statements.count('release_reruns')
    t.clock.advance(60_000)
    await until(() => statements.count('release_reruns') > polls)
    // A rerun that becomes due starts at once, or with the next check a second later.
    await until(
      () => {
        t.clock.advance(1_000)
        return runs.length === 1
      },
      { every: 100 },
    )
    expect(runs).toEqual([2])
  },
)

test('while no rerun waits, workers check for them once a minute', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  using statements = watchStatements(t.schema)
  await using worker = t.mill.worker().handle(build, () => undefined)
  await worker.start()
  await until(() => isListening(t))
  await statements.quiet()
  const before = statements.count('release_reruns')
  for (let second = 0; second < 120; second += 10) {
    t.clock.advance(10_000)
    await statements.quiet(50)
  }
  expect(statements.count('release_reruns') - before).toBeGreaterThan(0)
  expect(statements.count('release_reruns') - before).toBeLessThanOrEqual(3)
})

test('a queue with many keys is drained with one rerun for each', { tags: ['slow'] }, async () => {
  await using t = await setup()
  const keyed = defineJob('keyed', {
    input: typed<{ key: number }>(),
    dedup: { key: ({ key }) => String(key), scope: 'live', rerun: true },
  })
  const runs = gate()
  await using worker = t.mill
    .worker({ concurrency: 20 })
    .handle(keyed, ({ key }) => runs.enter(String(key)))
  const keys = Array.from({ length: 20 }, (_, key) => ({ key }))
  await t.mill.enqueueMany(keyed, keys)
  await worker.start()
  await until(() => runs.now === 20)
  const enqueued = await t.mill.enqueueMany(keyed, [...keys, ...keys])
  expect(enqueued.filter(({ outcome }) => outcome === 'inserted')).toHaveLength(20)
  runs.open()
  await until(async () => (await countRows(t.sql, t.schema)).finished === 40)
  expect(runs.names).toHaveLength(40)
})
