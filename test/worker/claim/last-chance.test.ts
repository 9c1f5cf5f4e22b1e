import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { isLastChance } from '../../../src/worker/claim/capacity/last-chance.ts'
import { createSlots } from '../../../src/worker/claim/capacity/slots.ts'
import { claimerOn } from '../../support/claimer.ts'
import { executorOn } from '../../support/executor.ts'
import { assertRunsRecordedOnce, manualSetup, countRows } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { input: typed<number>() })
const AT_MOST_ONCE = { retry: { failures: 1, crashes: 1 } }
const numbers = (length: number) => Array.from({ length }, (_, n) => n)

test.each([
  [null, 0, 0, false],
  [null, 8, 8, false],
  [null, 9, 9, true],
  ['{"failures":1}', 0, 0, true],
  ['{"failures":1,"leaseMs":5000}', 0, 0, true],
  ['{"failures":15}', 9, 9, false],
  ['{"failures":2}', 1, 1, true],
  ['{"crashes":1}', 0, 0, true],
  ['{"failures":1,"crashes":2}', 0, 0, false],
  ['{"failures":1,"crashes":2}', 1, 0, true],
  ['{"failures":2,"crashes":10}', 1, 1, false],
  ['{"failures":1,"whenDead":{"options":{"crashes":3,"isHook":true}}}', 0, 0, true],
  ['{"whenDead":{"options":{"failures":1,"crashes":1,"isHook":true}}}', 0, 0, false],
  ['{"whenDead":{"options":{"failures":20,"isHook":true}}}', 9, 9, true],
  [String.raw`{"key":"\u0000\"crashes\":1,"}`, 1, 0, false],
  ['{"failures":"x","crashes":99999999999}', 1, 0, false],
])(
  'options %s, %i runs, %i failures: needs a free slot is %s',
  async (options, run, failures, expected) => {
    await using bench = await manualSetup()
    await using executor = await executorOn(bench)
    const { mill, sql, schema } = bench
    const ids = (await mill.enqueueMany(visit, numbers(5))).map(({ id }) => id)
    // The first gets the only slot, the fourth would be prefetched.
    const changed = [ids[0], ids[3]]
    await sql.query('update jobs set options = $2 where id = any ($1)', [changed, options])
    await sql.query('update ready set run = $2, failures = $3 where job_id = any ($1)', [
      changed,
      run,
      failures,
    ])
    const slots = createSlots({
      concurrency: 1,
      kinds: new Map(),
      queueCaps: new Map(),
      ahead: () => 10,
    })
    const { jobs } = await claimerOn(executor, 'visit', { slots }).claim()
    expect(jobs.map((job) => job.decoded)).toEqual(numbers(expected ? 3 : 5))
    expect((await countRows(sql, schema)).leases).toBe(jobs.length)
    expect(isLastChance({ options, run: run + 1, failures })).toBe(expected)
  },
)

test.each([
  ['a named queue', ['default']],
  ['a capped queue', { default: 500 }],
  ['all queues', 'all'],
] as const)(
  'on %s, rare at-most-once jobs keep their order and the others are still prefetched',
  { tags: ['slow'] },
  async (_title, queues) => {
    await using bench = await manualSetup()
    const { mill, sql, schema } = bench
    await mill.enqueueMany(visit, numbers(1_000), (n) => (n % 50 === 49 ? AT_MOST_ONCE : {}))
    using statements = watchStatements(schema)
    const started: number[] = []
    await mill
      .worker({ concurrency: 2, queues })
      .handle(visit, (n) => void started.push(n))
      .start()
    await until(async () => (await countRows(sql, schema)).finished === 1_000)
    expect(started).toEqual(numbers(1_000))
    expect(
      statements.count('claim_jobs') + statements.count('claim_jobs_within_caps'),
    ).toBeLessThan(100)
    // None was claimed and returned.
    expect(statements.count('settle_runs')).toBe(0)
    await assertRunsRecordedOnce(sql, schema)
  },
)

test(
  'a queue of at-most-once jobs gets its turns beside queues that are prefetched',
  { tags: ['slow'] },
  async () => {
    await using bench = await manualSetup()
    const { mill } = bench
    const queues = ['a', 'b', 'once', 'c']
    for (const queue of queues)
      await mill.enqueueMany(visit, numbers(300), { queue, ...(queue === 'once' && AT_MOST_ONCE) })
    const started: string[] = []
    await mill
      .worker({ concurrency: 4, queues })
      .handle(visit, (_, run) => void started.push(run.queue))
      .start()
    await until(() => started.length === 1_200)
    expect(started.slice(0, 800).filter((queue) => queue === 'once').length).toBeGreaterThan(40)
  },
)
