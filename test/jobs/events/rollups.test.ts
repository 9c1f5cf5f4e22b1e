// @module-tag slow
import type { Client } from 'pg'
import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import type { RateSeries } from '../../../src/index.ts'
import { createJobEvents } from '../../../src/core/contracts/job-events.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { bind } from '../../../src/database/statement.ts'
import { deleteOldRollups } from '../../../src/jobs/events/old-rollups.ts'
import { createRollups } from '../../../src/jobs/events/rollups.ts'
import { sumRollups } from '../../../src/jobs/events/rollup-statements.ts'
import { executorOn } from '../../support/executor.ts'
import { manualSetup, NOON } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { recovery } from '../../support/recovery.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit')
const MINUTE = 60_000
const HOUR = 60 * MINUTE

/** What a client wrote. One of an earlier release does not know the new columns. */
async function count(sql: Client, at: number, enqueued: number, isEarlier = false): Promise<void> {
  const text = isEarlier
    ? `insert into rollups (at, queue, kind, enqueued, completed, failed) values ($1, 'q', 'k', $2, 1, 0)`
    : `insert into rollups (at, queue, kind, enqueued, completed, failed, run_ms, run_times, waits)
       values ($1, 'q', 'k', $2, 1, 0, 7, '{0,1,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0}', '{1,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0}')`
  await sql.query(text, [new Date(at), enqueued])
}

/** Sums all rows as the cleaner of a worker does, in the given session. */
async function sum(t: ManualSetup, session: Client): Promise<number> {
  const query = bind(
    sumRollups,
    { before: new Date(NOON).toISOString(), most: 1_000 },
    createNamespace(t.schema),
  )
  const { rows } = await session.query<{ summed: number }>(query.text, [...query.values])
  return rows[0]?.summed ?? 0
}

const sumOf = (numbers: readonly number[]): number => numbers.reduce((all, each) => all + each, 0)

test('waits, run times and deaths are counted', async () => {
  await using t = await manualSetup()
  const { mill, clock, sql } = t
  await mill.enqueueMany(visit, [undefined, undefined])
  clock.advance(3_000)
  const [done, dead] = await mill.claim({ kinds: [visit], limit: 2 })
  clock.advance(200)
  await done?.complete()
  await dead?.fail(new Error('never'))
  clock.advance(10_000)
  await until(async () => (await sql.query('select 1 from rollups')).rows.length === 1)

  const { total } = await mill.jobs.rates({ last: '2h' })

  expect(sumOf(total.dead)).toBe(1)
  expect(total.runMs).toEqual({ p50: 217, p95: 217, p99: 217 })
  expect(total.waitMs).toEqual({ p50: 2_917, p95: 2_917, p99: 2_917 })
})

test('the run of a worker is measured from its start to the end of its handler', async () => {
  await using t = await manualSetup()
  const { mill, clock, sql } = t
  await mill.enqueue(visit)
  clock.advance(20_000)
  await mill
    .worker()
    .handle(visit, () => clock.advance(100))
    .start()
  await until(async () => (await sql.query('select 1 from finished')).rows.length === 1)
  await mill.close()
  const { rows } = await sql.query(
    'select sum(wait_ms)::int wait, sum(run_ms)::int run from rollups',
  )
  expect(rows).toEqual([{ wait: 20_000, run: 100 }])
})

test('a run whose lease expired is lost and failed', async () => {
  await using t = await manualSetup()
  const { clock, sql } = t
  await using executor = await executorOn(t, clock)
  const events = createJobEvents(executor.origin, clock.now)
  const rollups = createRollups({ clock, events, lane: () => executor.lane('maintenance') })
  await t.mill.enqueue(visit)
  await t.mill.claim({ kinds: [visit], limit: 1, lease: '1s' })
  clock.advance(HOUR)
  await using recovering = await recovery(t, () => ({ clock, events }))
  await recovering.sweep()
  await rollups.close()
  const { rows } = await sql.query('select failed, lost, dead from rollups where lost > 0')
  expect(rows).toEqual([{ failed: 1, lost: 1, dead: 0 }])
})

test('counts are summed once, also if two workers do it at once or one of them dies', async () => {
  await using t = await manualSetup()
  const { sql } = t
  const [one, other] = [await t.session(), await t.session()]
  for (let age = 1; age <= 5; age += 1) await count(sql, NOON - age * 30_000, age, age === 3)

  await one.query('begin')
  expect(await sum(t, one)).toBe(5)
  // The other worker does not wait for the first one.
  expect(await sum(t, other)).toBe(0)
  await one.query('rollback')
  expect(await sum(t, other)).toBe(5)
  expect(await sum(t, one)).toBe(0)
  // A client was slow: its row belongs to a minute that is summed already.
  await count(sql, NOON - 30_000, 10)
  expect(await sum(t, one)).toBe(1)

  const { rows } = await sql.query('select at, enqueued::int from rollup_minutes order by at')
  expect(rows).toEqual([
    { at: new Date(NOON - 3 * MINUTE), enqueued: 5 },
    { at: new Date(NOON - 2 * MINUTE), enqueued: 7 },
    { at: new Date(NOON - MINUTE), enqueued: 13 },
  ])
  expect(await t.mill.jobs.totals()).toMatchObject([
    { queue: 'q', kind: 'k', enqueued: 25, completed: 6, runs: { sumMs: 35 } },
  ])
})

test('rates and totals are the same before and after the counts are summed', async () => {
  await using t = await manualSetup()
  const { sql, mill } = t
  await count(sql, NOON - 10 * MINUTE, 1)
  await count(sql, NOON - 20 * HOUR, 2)
  await count(sql, NOON - 20 * 24 * HOUR, 3)
  const read = async () => {
    const series: RateSeries[] = []
    for (const last of ['1h', '24h', '30d'] as const) {
      series.push((await mill.jobs.rates({ last })).total)
    }
    return { series, totals: await mill.jobs.totals() }
  }
  const before = await read()
  expect(await sum(t, sql)).toBe(3)
  expect(await read()).toEqual(before)
  expect(before.series.map(({ enqueued }) => sumOf(enqueued))).toEqual([1, 3, 6])
})

test('fine histograms are added up bucket by bucket, also to sums that an older worker made', async () => {
  await using t = await manualSetup()
  const { sql, mill } = t
  await count(sql, NOON - 30_000, 1)
  await sum(t, sql)
  for (const waits of [['100,203', '103'], ['30000000000000']]) {
    for (const fine of waits) {
      await count(sql, NOON - 30_000, 1)
      await sql.query('update rollups set fine_waits = $1 where fine_waits is null', [fine])
    }
    await sum(t, sql)
  }
  const { rows } = await sql.query(`
    select fine_run_times, array(select unnest(string_to_array(fine_waits, ',')) order by 1) as waits
    from (table rollup_minutes union all table rollup_hours) sums`)
  const sums = { fine_run_times: null, waits: ['30000000000100', '303'] }
  expect(rows).toEqual([sums, sums])
  expect((await mill.jobs.rates()).total.runMs).toMatchObject({ isRough: true })
})

test('totals never fall while counts are written, summed and pruned', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t, t.clock)
  const [writer, worker] = [await t.session(), await t.session()]
  let isOver = false
  const changes = (async () => {
    for (let each = 0; each < 50; each += 1) {
      await count(writer, NOON - 100 * 24 * HOUR, 1)
      await sum(t, worker)
      await deleteOldRollups(executor.lane('maintenance'), t.clock, 1_000)
    }
    isOver = true
  })()
  const seen: number[] = []
  while (!isOver) seen.push((await t.mill.jobs.totals())[0]?.enqueued ?? 0)
  await changes
  expect(seen).toEqual(seen.toSorted((one, other) => one - other))
  expect((await t.mill.jobs.totals())[0]).toMatchObject({ enqueued: 50, completed: 50 })
  const { rows } = await t.sql.query(
    'select from rollup_minutes union all select from rollup_hours',
  )
  expect(rows).toEqual([])
})

test('beyond 1 000 queues and kinds the totals of the later ones are one', async () => {
  await using t = await manualSetup()
  const fill = (from: number, to: number) =>
    t.sql.query(
      `insert into rollups (at, queue, kind, enqueued, completed, failed)
       select $1, 'q' || i, 'k', 1, 0, 0 from generate_series($2::int, $3::int) i`,
      [new Date(NOON - HOUR), from, to],
    )
  await fill(1_001, 2_000)
  while ((await sum(t, t.sql)) > 0);
  await fill(1, 5)
  const totals = await t.mill.jobs.totals()
  expect(totals).toHaveLength(1_001)
  expect(totals.find(({ queue }) => queue === 'other')).toMatchObject({
    kind: 'other',
    enqueued: 5,
  })
})

test('a worker sums the counts of earlier minutes, and leaves the last one for the statistics', async () => {
  await using t = await manualSetup()
  await count(t.sql, NOON - 2 * MINUTE - 1, 1, true)
  await count(t.sql, NOON - MINUTE, 2)
  await t.mill
    .worker()
    .handle(visit, () => undefined)
    .start()
  await until(async () => (await t.sql.query('select 1 from totals')).rows.length === 1)
  const { rows } = await t.sql.query('select enqueued from rollups')
  expect(rows).toEqual([{ enqueued: 2 }])
})
