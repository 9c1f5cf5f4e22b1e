import type { Client } from 'pg'
import { expect, test } from 'vitest'
import { sum } from '../../../src/core/numbers.ts'
import { TIME_RANGES } from '../../../src/core/time/time-ranges.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { bind } from '../../../src/database/statement.ts'
import { defineJob } from '../../../src/index.ts'
import type { TimeSeriesOptions } from '../../../src/index.ts'
import { sampleBacklog } from '../../../src/jobs/stats/time-series-statements.ts'
import { createCleaner } from '../../../src/worker/maintenance/cleaner.ts'
import { executorOn } from '../../support/executor.ts'
import { manualSetup, NOON } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const DAY = 24 * HOUR
const visit = defineJob('visit')
const letter = defineJob('letter', { queue: 'mail' })

/** The first pass of a worker's maintenance. */
async function maintain(t: ManualSetup): Promise<void> {
  await using executor = await executorOn(t, t.clock)
  const failures: unknown[] = []
  await createCleaner({
    clock: t.clock,
    aheadMs: () => 0,
    lane: executor.lane('maintenance'),
    intervalMs: 0,
    onFailure: (error) => failures.push(error),
  }).sweep()
  expect(failures).toEqual([])
}

/** Takes a sample in this session, and returns how many rows it wrote. */
async function sample(t: ManualSetup, session: Client = t.sql): Promise<number> {
  const now = new Date(t.clock.now()).toISOString()
  const { text, values } = bind(sampleBacklog, { now }, createNamespace(t.schema))
  return (await session.query(text, [...values])).rows[0].sampled
}

async function backlogs(t: ManualSetup, count: number, options: TimeSeriesOptions = {}) {
  const { steps } = await t.mill.jobs.timeSeries(options)
  return steps.slice(-count).map(({ backlog }) => backlog?.value ?? null)
}

/** Completed runs that each waited 20 ms. */
async function count({ sql }: ManualSetup, ageMs: number, names: readonly string[], runs: number) {
  await sql.query(
    `insert into rollups (at, queue, kind, enqueued, completed, failed, dead, waits, fine_waits)
     values ($1, $2, $3, 3, $4::int, 2, 1, array[0,0,$4::int,0,0,0,0,0,0,0,0,0,0,0,0,0,0], ($4::int * 100 + 9)::text)`,
    [new Date(NOON - ageMs), ...names, runs],
  )
}

test('every range has the same counts before and after workers sum them', async () => {
  await using t = await manualSetup()
  for (const ageMs of [-90_000, 20 * MINUTE, 5 * HOUR, 20 * HOUR, 6 * DAY, 29 * DAY, 89 * DAY]) {
    await count(t, ageMs, ['mail', 'letter'], 1)
    // Older releases stored a group as a queue.
    await count(t, ageMs, ['mail\u001Facme', 'visit'], 10)
    await count(t, ageMs, ['default', 'visit'], 100)
  }
  const scopes = [
    {},
    { queue: 'mail' },
    { kind: 'visit' },
    { queue: 'mail', kind: 'visit' },
    { kind: 'none' },
  ]
  const read = () =>
    Promise.all(
      scopes.map((scope) =>
        Promise.all(
          TIME_RANGES.map(async (last) => {
            const { steps } = await t.mill.jobs.timeSeries({ last, ...scope })
            return steps.map(({ backlog: _backlog, ...counts }) => counts)
          }),
        ),
      ),
    )
  const before = await read()
  await maintain(t)
  await maintain(t)
  expect(await read()).toEqual(before)
  expect(
    before.map((ranges) => ranges.map((steps) => sum(steps.map(({ completed }) => completed)))),
  ).toEqual([111, 11, 110, 10, 0].map((runs) => [2, 3, 4, 5, 6, 7].map((times) => times * runs)))

  // The steps that have ended no longer need the rollups.
  await t.sql.query('delete from rollup_hours')
  const { steps, from } = await t.mill.jobs.timeSeries({ last: '90d', queue: 'mail' })
  expect(from).toEqual(new Date(NOON - 12 * HOUR - 89 * DAY))
  expect(steps[0]).toEqual({
    enqueued: 6,
    completed: 11,
    failed: 4,
    dead: 2,
    waitMs: { p50: 22, p95: 22, p99: 22 },
    backlog: null,
  })
})

test(
  'the backlog is the peak of due jobs, 0 if none was due, and unknown while no worker ran',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const { mill, clock } = t
    await maintain(t)
    clock.advance(MINUTE)
    await mill.enqueueMany(visit, [undefined, undefined])
    await mill.enqueue(visit, undefined, { delay: '1h' })
    await mill.enqueue(visit, undefined, { queue: 'mail', group: 'acme' })
    await sample(t)
    clock.advance(2 * MINUTE)
    await mill.claim({ kinds: [visit], limit: 2, queues: ['default'] })
    await mill.enqueue(letter)
    await sample(t)

    expect(await backlogs(t, 5)).toEqual([null, 0, 3, null, 2])
    expect(await backlogs(t, 5, { queue: 'mail' })).toEqual([null, 0, 1, null, 2])
    expect(await backlogs(t, 5, { kind: 'visit' })).toEqual([null, 0, 3, null, 1])
    expect(await backlogs(t, 5, { queue: 'default', kind: 'visit' })).toEqual([null, 0, 2, null, 0])
    // The peaks of the queues were at different times, so their sum would be too high.
    for (const last of TIME_RANGES.slice(1))
      expect(await backlogs(t, 2, { last })).toEqual([null, 3])
  },
)

test(
  'one worker samples each minute, and another takes over if it dies',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await t.mill.enqueue(visit)
    const [one, other] = [await t.session(), await t.session()]
    await one.query('begin')
    expect(await sample(t, one)).toBeGreaterThan(0)
    expect(await sample(t, other)).toBe(0)
    await one.query('rollback')
    expect(await sample(t, other)).toBeGreaterThan(0)
    expect(await sample(t, one)).toBe(0)
    expect(await backlogs(t, 1)).toEqual([1])
  },
)

test('of too many backlogs the smallest are unknown, not 0', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(letter, [undefined, undefined])
  await Promise.all(
    Array.from({ length: 300 }, (_, n) => t.mill.enqueue(visit, undefined, { queue: `q${n}` })),
  )
  expect(await sample(t)).toBe(500 * TIME_RANGES.length)
  expect(await backlogs(t, 1)).toEqual([302])
  expect(await backlogs(t, 1, { queue: 'mail' })).toEqual([2])
  expect(await backlogs(t, 1, { queue: 'q99' })).toEqual([null])
})

test(
  'a sample is kept as long as a range shows it, and no longer',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const stored = async () =>
      (await t.sql.query('select every_ms from time_series where at <= $1', [new Date(NOON)])).rows
    await sample(t)
    t.clock.advance(89 * DAY)
    await maintain(t)
    expect((await backlogs(t, 90, { last: '90d' }))[0]).toBe(0)
    expect(await stored()).toEqual([{ every_ms: DAY }])
    t.clock.advance(2 * DAY)
    await maintain(t)
    expect(await stored()).toEqual([])
  },
)

test(
  'an unknown range, an empty name and an unknown option are rejected',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const { timeSeries } = t.mill.jobs
    // @ts-expect-error -- not a range
    await expect(timeSeries({ last: '2h' })).rejects.toThrow('one of 1h, 6h, 24h, 7d, 30d, 90d')
    await expect(timeSeries({ queue: '' })).rejects.toThrow('blank')
    // @ts-expect-error -- an option of `rates`
    await expect(timeSeries({ every: '1m' })).rejects.toThrow('every')
  },
)
