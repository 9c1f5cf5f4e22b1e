import { expect, test } from 'vitest'
import { createId } from '../../../src/core/id.ts'
import { defineJob, typed } from '../../../src/index.ts'
import { manualReplicas } from '../../limits/replicas.ts'
import type { ManualReplicas } from '../../limits/replicas.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import type { Setup, SetupOptions } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { repeatUntilStopped } from '../../support/repeat.ts'
import { slowUnless } from '../../support/tags.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { input: typed<string>() })
const LISTENER_OR_NOT = [{ wake: 'listen' }, { wake: 'poll' }] as const

interface Bench extends ManualReplicas {
  readonly started: readonly string[]
}

/** An idle worker whose scan positions were moved forward by a first job. */
async function idleWorker(options: SetupOptions = {}): Promise<Bench> {
  const bench = await manualReplicas(options)
  const started: string[] = []
  const worker = bench.mill.worker().handle(visit, (name) => {
    started.push(name)
  })
  await bench.mill.enqueue(visit, 'first')
  await worker.start()
  await until(() => started.length === 1)
  if (options.wake !== 'poll') await until(() => isListening(bench))
  await bench.idle()
  return { ...bench, started }
}

test('a sleeping worker wakes for a new job without a poll', async () => {
  await using bench = await idleWorker()
  using statements = watchStatements(bench.schema)
  await statements.quiet()
  await bench.mill.enqueue(visit, 'second')
  await until(() => bench.started.includes('second'))
})

test(
  'a worker wakes at the earliest due time of its queues, not before',
  { tags: ['slow'] },
  async () => {
    await using bench = await manualSetup()
    const { mill, clock } = bench
    const started: string[] = []
    const worker = mill.worker({ queues: ['a', 'b'] }).handle(visit, (name) => {
      started.push(name)
    })
    await mill.enqueue(visit, 'later', { queue: 'a', delay: '20s' })
    await mill.enqueue(visit, 'sooner', { queue: 'b', delay: '10s' })
    using statements = watchStatements(bench.schema)
    await worker.start()
    await until(() => isListening(bench))
    // Many claims in one millisecond do not run ahead of the clock.
    for (const count of [1, 2, 3, 4, 5]) {
      await mill.enqueue(visit, 'at once', { queue: 'a' })
      await until(() => started.length === count)
    }
    await statements.quiet()
    clock.advance(9_999)
    await statements.quiet()
    expect(started).toHaveLength(5)
    clock.advance(1)
    await until(() => started.length === 6)
    await statements.quiet()
    clock.advance(10_000)
    await until(() => started.length === 7)
    expect(started.slice(5)).toEqual(['sooner', 'later'])
  },
)

test(
  'a job that is due later than a timer can wait does not make the worker spin',
  { tags: ['slow'] },
  async () => {
    // Only real timers overflow.
    await using bench = await setup()
    const started: string[] = []
    await bench.mill
      .worker()
      .handle(visit, (name) => void started.push(name))
      .start()
    await until(() => isListening(bench))
    using statements = watchStatements(bench.schema)
    await bench.mill.enqueue(visit, 'far', { delay: '52w' })
    await bench.mill.enqueue(visit, 'near')
    await until(() => started.includes('near'))
    await statements.quiet(500)
  },
)

test.each(LISTENER_OR_NOT)(
  'due rows that an open transaction locked start soon after it rolls back, with $wake',
  { tags: ['slow'] },
  async (options) => {
    await using bench = await idleWorker(options)
    const { mill, sql, started } = bench
    using statements = watchStatements(bench.schema)
    await mill.enqueue(visit, 'locked', { delay: 1_000 })
    await sql.query('begin')
    await sql.query('select from ready for update')
    // Enough empty claims that the retry delay has reached its maximum.
    await bench.passUntil(() => statements.count('claim_jobs') > 12, 500)
    expect(started).toEqual(['first'])
    await sql.query('rollback')
    await bench.pass(2_000, 500)
    await until(() => started.includes('locked'))
  },
)

test.each(LISTENER_OR_NOT)(
  'a job that commits long after later ones is found, with $wake',
  { tags: ['slow'] },
  async (options) => {
    await using bench = await idleWorker(options)
    const { mill, sql, started } = bench
    await sql.query('begin')
    await mill.in(sql).enqueue(visit, 'late')
    await bench.pass(1_000)
    await mill.enqueue(visit, 'meanwhile')
    await bench.passUntil(() => started.includes('meanwhile'), 250)
    await sql.query('commit')
    await bench.pass(5_000, 500)
    await until(() => started.includes('late'))
  },
)

test(
  'a job that commits late is found while a stream of others keeps the worker busy',
  { tags: ['slow'] },
  async () => {
    await using bench = await idleWorker({ wake: 'poll' })
    const { mill, sql, started } = bench
    await sql.query('begin')
    await mill.in(sql).enqueue(visit, 'late')
    await bench.pass(1_000)
    const stream = repeatUntilStopped(() => {
      bench.clock.advance(50)
      return mill.enqueueMany(
        visit,
        Array.from({ length: 50 }, () => 'more'),
      )
    })
    try {
      await until(() => started.length > 500)
      await sql.query('commit')
      await until(() => started.includes('late'))
    } finally {
      await stream.stop()
    }
  },
)

test(
  'a job that commits late is found while others are always due within a second',
  { tags: ['slow'] },
  async () => {
    await using bench = await idleWorker({ wake: 'poll' })
    const { mill, sql, started } = bench
    await sql.query('begin')
    await mill.in(sql).enqueue(visit, 'late')
    await bench.pass(1_000)
    const delays = Array.from({ length: 50 }, (_, index) => index * 400)
    for (const delay of delays) await mill.enqueue(visit, 'tick', { delay })
    await sql.query('commit')
    await bench.pass(5_000, 400)
    await until(() => started.includes('late'))
    expect(started.filter((name) => name === 'tick').length).toBeLessThan(delays.length)
  },
)

test(
  'an idle worker queries once per poll interval, and still finds a job that commits late',
  { tags: ['slow'] },
  async () => {
    await using bench = await manualSetup()
    const { mill, sql, clock } = bench
    const started: string[] = []
    const worker = mill.worker({ poll: '10s' }).handle(visit, (name) => {
      started.push(name)
    })
    await mill.enqueue(visit, 'first')
    await worker.start()
    await until(() => started.length === 1 && isListening(bench))
    using statements = watchStatements(bench.schema)
    await statements.quiet()
    clock.advance(10_000)
    await statements.quiet()
    const queryCounts = (): readonly number[] =>
      ['check_queues', 'next_due', 'look_before_marks', 'claim_jobs'].map((name) =>
        statements.count(name),
      )
    const [checks = 0, ...others] = queryCounts()
    clock.advance(10_000)
    await statements.quiet()
    clock.advance(10_000)
    await statements.quiet()
    expect(queryCounts()).toEqual([checks + 2, ...others])
    await insertUnannouncedJob(sql)
    clock.advance(10_000)
    await until(() => started.includes('old'))
  },
)

for (const { wake } of LISTENER_OR_NOT) {
  test(
    `a job inserted with an older due time and without a notification is found, with ${wake}`,
    slowUnless(wake === 'poll'),
    async () => {
      await using bench = await idleWorker({ wake })
      const { mill, sql, started } = bench
      await insertUnannouncedJob(sql)
      // With a listener it would be found by the poll, after 30 s; other jobs that are claimed bring it forward.
      if (wake === 'listen') await mill.enqueue(visit, 'another', { delay: 100 })
      await bench.pass(5_000, 250)
      await until(() => started.includes('old'))
    },
  )
}

test('lone jobs need no rescans of their own, and an unannounced job is still found', async () => {
  await using bench = await idleWorker()
  const producer = await bench.join()
  async function runJob(name: string): Promise<void> {
    await producer.enqueue(visit, name)
    await until(() => bench.started.includes(name))
    await bench.idle()
    await bench.pass(1_000, 1_000)
  }
  await runJob('a')
  using statements = watchStatements(bench.schema)
  for (const name of ['b', 'c']) await runJob(name)
  await insertUnannouncedJob(bench.sql)
  await runJob('d')
  await until(() => bench.started.includes('old'))
  expect(statements.count('look_before_marks')).toBeLessThanOrEqual(1)
})

/** A job called `old`, due long ago, without a notification. */
async function insertUnannouncedJob(sql: Setup['sql']): Promise<void> {
  const id = createId(1)
  await sql.query(
    `insert into jobs (id, kind, queue, payload, priority, created_at)
     values ($1, 'visit', 'default', '"old"', 5, now())`,
    [id],
  )
  await sql.query(
    `insert into ready (job_id, queue, kind, due_at, lease_ms, run, failures, priority)
     values ($1, 'default', 'visit', '2001-01-01', 60000, 0, 0, 5)`,
    [id],
  )
}

async function isListening({ sql }: Setup): Promise<boolean> {
  const { rows } = await sql.query(
    `select from pg_stat_activity
     where application_name = 'millrace listen' and state = 'idle' and datname = current_database()`,
  )
  return rows.length > 0
}

test(
  'a job from a producer whose clock is a little ahead costs one claim, and does not start early',
  { tags: ['slow'] },
  async () => {
    await using bench = await manualSetup()
    const { mill, clock } = bench
    const started: string[] = []
    const worker = mill.worker({ queues: ['a', 'b'] }).handle(visit, (name) => {
      started.push(name)
    })
    await worker.start()
    await until(() => isListening(bench))
    using statements = watchStatements(bench.schema)
    await statements.quiet()

    using later = watchStatements(bench.schema)
    await mill.enqueue(visit, 'third', { queue: 'b', delay: 9 })
    await mill.enqueue(visit, 'first', { queue: 'a', delay: 3 })
    await mill.enqueue(visit, 'second', { queue: 'a', delay: 6 })
    for (const count of [1, 2, 3]) {
      clock.advance(2)
      await later.quiet()
      expect(started).toHaveLength(count - 1)
      clock.advance(1)
      await until(() => started.length === count)
    }
    await later.quiet()
    expect(started).toEqual(['first', 'second', 'third'])
    expect([later.count('claim_jobs'), later.count('next_due')]).toEqual([3, 0])
  },
)
