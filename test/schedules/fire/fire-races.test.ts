import { expect, test } from 'vitest'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import type { Lane } from '../../../src/database/connections/executor.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { bind } from '../../../src/database/statement.ts'
import { defineJob, typed } from '../../../src/index.ts'
import { beginFire, fireSchedules } from '../../../src/schedules/fire/fire-statements.ts'
import type { FireRow } from '../../../src/schedules/fire/fire-statements.ts'
import { dueFire } from '../../../src/schedules/fire/fire.ts'
import { getSchedule } from '../../../src/schedules/statements.ts'
import { untilBlocked } from '../../support/blocked.ts'
import { cpuMs } from '../../support/cpu-time.ts'
import { executorOn } from '../../support/executor.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { assertEachJobInOneTable, manualSetup, NOON, countRows, setup } from '../../support/mill.ts'
import { proxyTo } from '../../support/proxy.ts'
import { until } from '../../support/until.ts'
import { boundariesOf, nextOf, startUnrelatedWorker } from './fired.ts'

const SECOND = 1_000
const MINUTE = 60 * SECOND
const sweep = defineJob('sweep')
const keyed = defineJob('keyed', { input: typed<{ n: number }>(), dedup: 'k' })

test(
  'a fire whose commit succeeded but whose response was lost is not repeated',
  { tags: ['slow'] },
  async () => {
    await using proxy = await proxyTo(await databaseOfFile())
    await using t = await manualSetup({ database: proxy.url })
    await t.mill.schedule('s', { every: '1m', kind: sweep, overlap: 'allow' })
    await startUnrelatedWorker(t.mill)
    const lost = proxy.dropResponse('on conflict (schedule, boundary)')
    t.clock.advance(MINUTE)
    await lost
    await until(async () => (await nextOf(t.mill, 's')) === NOON + 2 * MINUTE)
    await until(async () => {
      t.clock.advance(SECOND)
      return (await boundariesOf(t.mill, 's')).length === 2
    })
    expect(await boundariesOf(t.mill, 's')).toEqual([NOON + MINUTE, NOON + 2 * MINUTE])
  },
)

test(
  'if a worker dies after updating a schedule and before enqueueing its job, another one fires it',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await t.mill.schedule('s', { every: '1m', kind: keyed, input: { n: 1 } })
    const other = await t.session()
    await other.query('begin')
    await t.mill.in(other).enqueue(keyed, { n: 0 })
    await startUnrelatedWorker(t.mill)
    t.clock.advance(MINUTE)
    // The worker has updated the schedule, and its transaction waits for the job of another.
    await untilBlocked(t.sql)
    await t.sql.query(
      `select pg_terminate_backend(pid) from pg_stat_activity
     where datname = current_database() and cardinality(pg_blocking_pids(pid)) > 0`,
    )
    expect(await nextOf(t.mill, 's')).toBe(NOON + MINUTE)
    await other.query('rollback')
    await until(async () => {
      t.clock.advance(SECOND)
      return (await boundariesOf(t.mill, 's')).length === 1
    })
    expect(await boundariesOf(t.mill, 's')).toEqual([NOON + MINUTE])
    await assertEachJobInOneTable(t.sql, t.schema)
  },
)

test.each([
  ['plain', sweep, undefined],
  ['keyed', keyed, { n: 1 }],
] as const)(
  'a schedule that is removed and added again by a client with a late clock fires no time twice (%s)',
  async (_what, kind, input) => {
    await using t = await manualSetup()
    await using behind = await manualSetup({ schema: t.schema })
    const overlap = kind === keyed ? undefined : ('allow' as const)
    const spec = { cron: '* * * * *', kind, overlap, ...(input === undefined ? {} : { input }) }
    await t.mill.enqueue(keyed, { n: 0 })
    await t.mill.schedule('s', spec)
    await startUnrelatedWorker(t.mill)
    t.clock.advance(MINUTE)
    await until(async () => (await nextOf(t.mill, 's')) === NOON + 2 * MINUTE)
    behind.clock.advance(MINUTE - 5 * SECOND)
    await behind.mill.schedules.remove('s')
    await behind.mill.schedule('s', spec)
    await until(async () => {
      t.clock.advance(10)
      return (await nextOf(t.mill, 's')) === NOON + 2 * MINUTE
    })
    const { rows } = await t.sql.query(
      `select boundary from jobs where schedule = 's'
       union all select boundary from journal where schedule = 's'`,
    )
    expect(rows).toEqual([{ boundary: new Date(NOON + MINUTE) }])
  },
)

test(
  'if a pause is not committed yet, the worker skips that schedule and fires the others',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await t.mill.schedule('s', { every: '1m', kind: sweep, overlap: 'allow' })
    await t.mill.schedule('beside', { every: '1m', kind: sweep, overlap: 'allow' })
    await startUnrelatedWorker(t.mill)
    const holder = await t.session()
    await holder.query(
      `begin; update schedules set paused_at = now(), revision = 9 where schedule = 's'`,
    )
    t.clock.advance(MINUTE)
    await until(async () => (await boundariesOf(t.mill, 'beside')).length === 1)
    await holder.query('commit')
    expect(await nextOf(t.mill, 'beside')).toBe(NOON + 2 * MINUTE)
    t.clock.advance(MINUTE)
    // A little more each time, since the worker may have been about to go to sleep.
    await until(async () => {
      t.clock.advance(100)
      return (await boundariesOf(t.mill, 'beside')).length === 2
    })
    expect(await boundariesOf(t.mill, 's')).toEqual([])
  },
)

test.each([
  ['another pattern with the same next fire', `cron = '1 * * * *', revision = revision + 1`],
  ['a pause', `paused_at = now()`],
  ['a fire', `next_fire_at = next_fire_at + interval '1 minute'`],
])(
  'if %s comes between reading and firing, nothing is changed and nothing enqueued',
  async (_what, change) => {
    await using t = await manualSetup()
    await t.mill.schedule('s', { cron: '* * * * *', kind: sweep, overlap: 'allow' })
    await using executor = await executorOn(t, createManualClock(NOON + MINUTE))
    const lane = executor.lane('maintenance')
    const fire = await decidedFire(lane)
    await t.sql.query(`update schedules set ${change}`)
    const before = (await t.sql.query('select xmin::text from schedules')).rows
    const params = { fires: JSON.stringify([fire]), hint_until: '-infinity' }
    expect(await lane.run(fireSchedules, params)).toEqual([])
    expect(await lane.run(beginFire, params)).toEqual([])
    expect((await t.sql.query('select xmin::text from schedules')).rows).toEqual(before)
    expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 0, ready: 0 })
  },
)

test('of two fires with the same snapshot the second one does nothing', async () => {
  await using t = await manualSetup()
  const namespace = createNamespace(t.schema)
  await t.mill.schedule('s', { cron: '* * * * *', kind: sweep, overlap: 'allow' })
  await using executor = await executorOn(t, createManualClock(NOON + MINUTE))
  const lane = executor.lane('maintenance')
  const [first, second] = [await decidedFire(lane), await decidedFire(lane)]
  const late = { fires: JSON.stringify([second]), hint_until: '-infinity' }
  const { text, values } = bind(fireSchedules, { ...late, now: '2025-06-15T12:01:00Z' }, namespace)
  // Its snapshot taken, it waits at a gate before it looks for the row.
  const gated = text.replace('select *', 'select f.*, pg_advisory_xact_lock_shared(31)')
  const gate = await t.session()
  await gate.query('select pg_advisory_lock(31)')
  const firing = await t.session()
  const missed = firing.query(gated, [...values])
  await untilBlocked(t.sql)
  const early = { fires: JSON.stringify([first]), hint_until: '-infinity' }
  expect(await lane.run(fireSchedules, early)).toHaveLength(1)
  await gate.query('select pg_advisory_unlock(31)')
  expect((await missed).rows).toEqual([])
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 1, ready: 1 })
  expect(await nextOf(t.mill, 's')).toBe(NOON + 2 * MINUTE)
})

test(
  'a schedule resumed after a month fires at its next time, and does not catch up on the month',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await t.mill.schedule('s', { cron: '*/5 * * * * *', kind: sweep, catchUp: { all: 3 } })
    await t.mill.schedules.pause('s')
    t.clock.advance(30 * 86_400_000)
    await startUnrelatedWorker(t.mill)
    const startedAt = cpuMs()
    await t.mill.schedules.resume('s')
    t.clock.advance(5 * SECOND)
    await until(async () => (await boundariesOf(t.mill, 's')).length === 1)
    expect(cpuMs() - startedAt).toBeLessThan(5_000)
    expect((await countRows(t.sql, t.schema)).jobs).toBe(1)
  },
)

test(
  'if two workers fire a schedule at once, only one job is enqueued',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    await using other = await setup({ schema: t.schema })
    const workers = [t, other].map(({ mill }) => startUnrelatedWorker(mill))
    await Promise.all(workers)
    await t.mill.schedule('s', { every: '100ms', kind: sweep, overlap: 'allow' })
    await until(async () => (await boundariesOf(t.mill, 's')).length >= 20)
    await t.mill.schedules.pause('s')
    const fired = await boundariesOf(t.mill, 's')
    expect(new Set(fired).size).toBe(fired.length)
    await assertEachJobInOneTable(t.sql, t.schema)
  },
)

/** The fire that a worker computes at one minute past noon. */
async function decidedFire(lane: Lane): Promise<FireRow> {
  const [row] = await lane.run(getSchedule, { schedule: 's' })
  if (row === undefined) throw new Error('the schedule is not there')
  return dueFire(row, NOON + MINUTE)
}
