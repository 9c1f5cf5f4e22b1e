import { expect, test } from 'vitest'
import * as z from 'zod'
import { defineJob, defineOutbox, typed } from '../../../src/index.ts'
import type { JobKind } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { assertEachJobInOneTable, assertRunsRecordedOnce, manualSetup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const retry = { failures: 1 }
const loose = defineJob('mail', { input: typed<{ to: string; cc?: string }>(), retry })
const strict = defineJob('mail', { input: z.strictObject({ to: z.string() }), retry })

/**
 * A worker of a release that cannot read the pending jobs. It is stopped once all of them are back
 * in their queues.
 */
async function rejectAll(
  { mill, clock, sql }: ManualSetup,
  kind: JobKind,
  queues?: 'all',
): Promise<void> {
  const worker = mill.worker({ queues }).handle(kind, () => {
    throw new Error('its handler must not be called')
  })
  await worker.start()
  await until(async () => {
    const { rows } = await sql.query(
      'select from ready where due_at <= $1 union all select from leases',
      [new Date(clock.now())],
    )
    return rows.length === 0
  })
  await worker.stop()
}

test('a job that a worker of another release cannot read waits for one that can, also if it may fail only once', async () => {
  await using bench = await manualSetup()
  const { mill, clock, sql, schema } = bench
  const { id } = await mill.enqueue(loose, { to: 'ada', cc: 'bob' })
  await rejectAll(bench, strict)
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', run: 1, failures: 0 })
  const seen: unknown[] = []
  const worker = mill.worker().handle(loose, (input, run) => {
    seen.push(input, run.failures)
  })
  await worker.start()
  clock.advance(1_000)
  expect(await mill.jobs.wait(id)).toMatchObject({ state: 'completed', run: 2, failures: 0 })
  expect(seen).toEqual([{ to: 'ada', cc: 'bob' }, 0])
  expect(await collect(mill.jobs.journal(id))).toMatchObject([
    {
      outcome: 'retried',
      failures: 0,
      note: 'the handler was not called: this worker cannot read the job',
      error: { code: 'INVALID_INPUT' },
    },
    { outcome: 'completed' },
  ])
  await assertRunsRecordedOnce(sql, schema)
})

test(
  'a new required field kills none of the jobs that wait, and is reported once',
  { tags: ['slow'] },
  async () => {
    await using bench = await manualSetup()
    const { mill, clock, sql, schema } = bench
    const next = defineJob('mail', {
      input: z.object({ to: z.string(), locale: z.string() }),
      retry,
    })
    using logged = notices(schema)
    await mill.enqueueMany(
      loose,
      Array.from({ length: 300 }, () => ({ to: 'ada' })),
    )
    for (const ms of [0, 1_000, 2_000]) {
      clock.advance(ms)
      await rejectAll(bench, next)
    }
    const { rows } = await sql.query('select run, failures, count(*)::int from ready group by 1, 2')
    expect(rows).toEqual([{ run: 3, failures: 0, count: 300 }])
    const warnings = logged.messages.filter((message) => message.includes('"mail"'))
    // One of each worker.
    expect(warnings).toHaveLength(3)
    expect(warnings[0]).toContain('cannot be read by this worker')
    await assertEachJobInOneTable(sql, schema)
    // Fixed: the field has a default.
    const fixed = defineJob('mail', {
      input: z.object({ to: z.string(), locale: z.string().default('en') }),
    })
    const worker = mill.worker({ concurrency: 50 }).handle(fixed, () => undefined)
    await worker.start()
    clock.advance(4_000)
    await until(
      async () =>
        (await sql.query(`select from finished where state = 'completed'`)).rowCount === 300,
    )
  },
)

test('a worker of a fixed release runs at its start the jobs that were unreadable for hours, and no others early', async () => {
  await using bench = await manualSetup()
  const { mill, clock, sql } = bench
  // A failure of a run waits as it should, and so does a job that is due later.
  const failed = await mill.enqueue(loose, { to: 'eve' }, { retry: { failures: 2 } })
  const failing = mill.worker().handle(loose, () => {
    throw new Error('no')
  })
  await failing.start()
  await until(async () => (await mill.jobs.get(failed.id))?.failures === 1)
  await failing.stop()
  await mill.enqueue(loose, { to: 'ian' }, { delay: '1h' })
  const rejected = await mill.enqueueMany(loose, [
    { to: 'ada', cc: 'bob' },
    { to: 'bob', cc: 'ada' },
  ])
  await rejectAll(bench, strict)
  const late = new Date(clock.now() + 3_600_000)
  await sql.query('update ready set due_at = $1', [late])

  // One that cannot read them either leaves them.
  using statements = watchStatements(bench.schema)
  const another = mill.worker().handle(strict, () => undefined)
  await another.start()
  await until(() => {
    clock.advance(100)
    return statements.count('unreadable_inputs') === 1
  })
  await another.stop()
  const { rows } = await sql.query('select distinct due_at from ready')
  expect(rows).toEqual([{ due_at: late }])

  const seen: string[] = []
  await mill
    .worker()
    .handle(loose, ({ to }) => void seen.push(to))
    .start()
  await until(() => {
    clock.advance(100)
    return seen.length === rejected.length
  })
  expect(seen.toSorted()).toEqual(['ada', 'bob'])
  expect(clock.now()).toBeLessThan(late.getTime() - 1_800_000)
})

test.each([
  { failures: 3, isSearched: false },
  { failures: 10_000, isSearched: true },
])(
  'after $failures other failures, the queues are searched for unreadable jobs: $isSearched',
  async ({ failures, isSearched }) => {
    await using bench = await manualSetup()
    const { mill, clock, sql } = bench
    // Maintenance would trim the journal of a single job to 1 000 entries.
    const inputs = Array.from({ length: 20 }, () => ({ to: 'ada' }))
    const jobs = await mill.enqueueMany(loose, inputs, { group: 'a', delay: '7d' })
    await sql.query(
      `insert into journal (job_id, at, run, failures, outcome)
      select ($1::text[])[n % 20 + 1], $2, n, n, 'retried' from generate_series(1, $3) n`,
      [jobs.map(({ id }) => id), new Date(clock.now()), failures],
    )
    using statements = watchStatements(bench.schema)
    await mill
      .worker()
      .handle(loose, () => undefined)
      .start()
    // The start of the second check shows that the first has ended.
    await until(() => {
      const checks = statements.count('recently_unreadable')
      clock.advance(checks === 0 ? 100 : 30_000)
      return checks >= 2
    })
    expect(statements.count('waiting_queues') > 0).toBe(isSearched)
  },
)

test(
  'a worker on a pattern frees unreadable jobs too, in queues that none of its own names lead to',
  { tags: ['slow'] },
  async () => {
    await using bench = await manualSetup()
    const { mill, clock, sql } = bench
    await mill.enqueue(loose, { to: 'ada', cc: 'bob' }, { queue: 'tenant-7' })
    await mill.enqueue(loose, { to: 'eve', cc: 'bob' }, { queue: 'other' })
    await rejectAll(bench, strict, 'all')
    const late = new Date(clock.now() + 3_600_000)
    await sql.query('update ready set due_at = $1', [late])
    const seen: string[] = []
    await mill
      .worker({ queues: ['tenant-*'] })
      .handle(loose, ({ to }) => void seen.push(to))
      .start()
    await until(() => {
      clock.advance(100)
      return seen.length === 1
    })
    expect(seen).toEqual(['ada'])
    const { rows } = await sql.query('select queue, due_at from ready')
    expect(rows).toEqual([{ queue: 'other', due_at: late }])
  },
)

test('a schema whose own database is down delays its jobs, and fails none', async () => {
  await using bench = await manualSetup()
  const { mill, clock } = bench
  let isDown = true
  const querying = defineJob('mail', {
    input: {
      '~standard': {
        version: 1,
        vendor: 'test',
        validate: async (value: unknown) => {
          if (isDown) throw new Error('connection refused')
          return { value }
        },
      },
    },
    retry,
  })
  const { id } = await mill.enqueue(loose, { to: 'ada' })
  await rejectAll(bench, querying)
  const { reasons, summary } = await mill.jobs.explain(id)
  expect(reasons[0]).toMatchObject({
    code: 'not-due',
    because: 'retrying',
    error: expect.stringContaining('connection refused'),
  })
  expect(summary).toContain('connection refused')
  isDown = false
  await mill
    .worker()
    .handle(querying, () => undefined)
    .start()
  clock.advance(1_000)
  expect(await mill.jobs.wait(id)).toMatchObject({ state: 'completed', failures: 0 })
})

test('a schema that does not respond within the timeout of the job fails nothing either', async () => {
  await using bench = await manualSetup()
  const { mill, clock } = bench
  let isCalled = false
  const hanging = defineJob('mail', {
    input: {
      '~standard': {
        version: 1,
        vendor: 'test',
        validate: () => {
          isCalled = true
          return new Promise<never>(() => {})
        },
      },
    },
  })
  const { id } = await mill.enqueue(loose, { to: 'ada' }, { timeout: '5s' })
  await mill
    .worker()
    .handle(hanging, () => undefined)
    .start()
  await until(() => isCalled)
  clock.advance(5_000)
  await until(async () => (await collect(mill.jobs.journal(id))).length === 1)
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', run: 1, failures: 0 })
})

test('a job that no worker can read comes back after growing delays, and ends after a hundred attempts; a redrive starts again', async () => {
  await using bench = await manualSetup()
  const { mill, clock, sql } = bench
  const { id } = await mill.enqueue(loose, { to: 'ada', cc: 'bob' })
  await rejectAll(bench, strict)
  // As after 98 of them.
  await sql.query(
    `insert into journal (job_id, at, started_at, due_at, run, failures, outcome, worker, note, error)
     select job_id, at, started_at, due_at, run + n, failures, outcome, worker, note, error
     from journal cross join generate_series(1, 97) n`,
  )
  // A worker that claimed it, and stopped before it read it, says nothing of it.
  await sql.query(
    `insert into journal (job_id, at, started_at, due_at, run, failures, outcome, worker)
     select job_id, at, started_at, due_at, 99, failures, 'released', worker from journal limit 1`,
  )
  await sql.query('update ready set run = 99')
  clock.advance(1_000)
  await rejectAll(bench, strict)
  const waiting = await mill.jobs.get(id)
  if (waiting?.state !== 'pending') throw new Error('it does not wait')
  const hours = (waiting.dueAt.getTime() - clock.now()) / 3_600_000
  expect(hours).toBeGreaterThan(1.5)
  expect(hours).toBeLessThanOrEqual(2)
  clock.advance(7_200_000)
  await rejectAll(bench, strict)
  expect(await mill.jobs.get(id)).toMatchObject({
    state: 'dead',
    reason: 'undecodable',
    run: 101,
    error: { code: 'INVALID_INPUT' },
  })
  await mill.jobs.retry(id)
  await rejectAll(bench, strict)
  const again = await mill.jobs.get(id)
  if (again?.state !== 'pending') throw new Error('it does not wait')
  expect(again.dueAt.getTime() - clock.now()).toBeLessThanOrEqual(1_000)
})

test('a message that a worker cannot read keeps its position before the others of its key', async () => {
  await using bench = await manualSetup()
  const { mill, clock } = bench
  const message = z.strictObject({ to: z.string() })
  const old = defineOutbox('mails', { message, retry })
  const next = defineOutbox('mails', { message: typed<{ to: string; cc?: string }>(), retry })
  const worker = mill.worker().deliver(old, () => undefined)
  const { id } = await mill.send(next, { to: 'ada', cc: 'bob' }, { key: 'k' })
  await mill.send(next, { to: 'bob' }, { key: 'k' })
  await worker.start()
  await until(async () => (await mill.jobs.get(id))?.run === 1)
  await worker.stop()
  const names: string[] = []
  await mill
    .worker()
    .deliver(next, ({ to }) => void names.push(to))
    .start()
  await until(() => {
    clock.advance(100)
    return names.length === 2
  })
  expect(names).toEqual(['ada', 'bob'])
})
