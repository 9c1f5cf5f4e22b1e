import { Client } from 'pg'
import { expect, test } from 'vitest'
import { createNamespace } from '../../src/database/namespace.ts'
import { defineJob, open, typed } from '../../src/index.ts'
import { resumeSchedule } from '../../src/schedules/statements.ts'
import { untilBlocked } from '../support/blocked.ts'
import { collect } from '../support/collect.ts'
import { freshDatabase } from '../support/database.ts'
import { executorOn } from '../support/executor.ts'
import { DEFAULT_TEMPLATE } from '../support/migrated-template.ts'
import { manualSetup, NOON } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'
import { boundariesOf, nextOf, startUnrelatedWorker } from './fire/fired.ts'

const HOUR = 3_600_000
const hourly = { every: '1h', kind: defineJob('sweep'), overlap: 'allow' } as const

test('pause, resume and remove change only the named schedule, and record each change once', async () => {
  await using t = await manualSetup()
  const { schedules, decisions } = t.mill
  for (const name of ['a', 'b', 'c']) await t.mill.schedule(name, hourly)
  for (const name of ['a', 'a', 'b', 'b']) await schedules.pause(name)
  await schedules.resume('a')
  expect((await schedules.list()).map(({ paused }) => paused)).toEqual([false, true, false])
  await schedules.remove('b')
  expect(await schedules.list()).toMatchObject([{ name: 'a' }, { name: 'c' }])
  expect((await collect(decisions.list())).map(({ what, name }) => `${what} ${name}`)).toEqual([
    'remove-schedule b',
    'resume-schedule a',
    'pause-schedule b',
    'pause-schedule a',
  ])
})

test('prune keeps the declared schedules, and those with another prefix', async () => {
  await using t = await manualSetup()
  for (const name of ['a/new', 'a/old', 'b/old']) await t.mill.schedule(name, hourly)
  await t.mill.schedules.prune(['a/new'], { prefix: 'a/' })
  expect(await t.mill.schedules.list()).toMatchObject([{ name: 'a/new' }, { name: 'b/old' }])
})

test('a resume uses the timing that was committed while it waited', async () => {
  await using t = await manualSetup()
  await t.mill.schedule('s', hourly)
  await t.mill.schedules.pause('s')
  const other = await t.session()
  await other.query('begin')
  await t.mill.in(other).schedule('s', { ...hourly, every: '5h' })
  const resumed = t.mill.schedules.resume('s')
  await untilBlocked(t.sql)
  await other.query('commit')
  await resumed
  expect(await nextOf(t.mill, 's')).toBe(NOON + 5 * HOUR)
})

test('a late resume does not change a new schedule with the same name and revision', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t)
  await t.mill.schedule('s', hourly)
  await t.mill.schedule('s', { ...hourly, every: '5h' })
  const late = { schedule: 's', revision: 2, next_boundary: null, by: null, why: null }
  await executor.lane('schedules').run(resumeSchedule, late)
  expect(await nextOf(t.mill, 's')).toBe(NOON + 5 * HOUR)
})

/** Changes a schedule in each way, and returns the first word of each hint that this sent. */
async function hintsOfChanges({
  mill,
  sql,
  schema,
}: Pick<Setup, 'mill' | 'sql' | 'schema'>): Promise<readonly string[]> {
  const { channel } = createNamespace(schema)
  const hints: string[] = []
  sql.on('notification', ({ payload = '' }) => hints.push(payload.replace(/ .*/, '')))
  await sql.query(`listen ${channel}`)
  // The repeated registration changes nothing.
  for (const name of ['a', 'a', 'b']) await mill.schedule(name, hourly)
  await mill.schedules.pause('a')
  await mill.schedules.resume('a')
  await mill.schedules.remove('a')
  await mill.schedules.runNow('b')
  await mill.schedules.prune([], { prefix: 'b' })
  await sql.query(`notify ${channel}, 'end'`)
  await until(() => hints.includes('end'))
  return hints.slice(0, -1).toSorted()
}

test.each([
  ['listen', ['due']],
  ['poll', []],
] as const)('each change notifies the workers once (wake: %s)', async (wake, ofJobs) => {
  await using t = await manualSetup({ wake })
  const ofChanges = Array.from({ length: 6 }, () => 'schedules')
  expect(await hintsOfChanges(t)).toEqual([...ofJobs, ...ofChanges])
})

test('no change sends a hint while the notification queue is half full', async () => {
  await using database = await freshDatabase(DEFAULT_TEMPLATE)
  // All tests share the server's real queue, so this database only reports that usage.
  await runSql(
    database.url,
    `alter function pg_notification_queue_usage rename to real_queue_usage;
     create function pg_catalog.pg_notification_queue_usage() returns float8 return 0.5`,
  )
  await using mill = await open(database.url, { logger: false })
  const sql = new Client(database.url)
  await sql.connect()
  try {
    expect(await hintsOfChanges({ mill, sql, schema: 'millrace' })).toEqual([])
  } finally {
    await sql.end()
  }
})

const kindOf = (name: string) => defineJob(name, { input: typed<string>() })
const report = kindOf('report')
const daily = { cron: '0 13 * * *', kind: report, input: 'orders', catchUp: { all: 24 } } as const

test.each([
  ['a later hour', { cron: '0 20 * * *' }, [1], 8],
  ['an earlier hour', { cron: '0 6 * * *' }, [1], 18],
  ['an interval', { cron: undefined, every: '1d' }, [1], 25],
  ['a pattern that has matched several times since', { cron: '0 * * * *' }, [4], 5],
  ['another pattern and input', { cron: '0 20 * * *', input: 'users' }, [], 8],
  ['another pattern and kind', { cron: '0 20 * * *', kind: kindOf('purge') }, [], 8],
] as const)(
  'a due time gets one job if only the timing changes: %s',
  async (_title, change, hours, nextHour) => {
    await using t = await manualSetup()
    await t.mill.schedule('s', daily)
    t.clock.leap(4.5 * HOUR)
    await t.mill.schedule('s', { ...daily, ...change })
    await startUnrelatedWorker(t.mill)
    await until(async () => (await nextOf(t.mill, 's')) === NOON + nextHour * HOUR)
    expect(await boundariesOf(t.mill, 's')).toEqual(hours.map((hour) => NOON + hour * HOUR))
  },
)

test.each([
  ['paused', {}, true],
  ['ended before that time', { endAt: new Date(NOON + HOUR / 2) }, false],
] as const)(
  'a new pattern keeps no due time of a schedule that is %s',
  async (_title, end, isPaused) => {
    await using t = await manualSetup()
    await t.mill.schedule('s', daily)
    t.clock.leap(4.5 * HOUR)
    if (isPaused) await t.mill.schedules.pause('s')
    await t.mill.schedule('s', { ...daily, ...end, cron: '0 20 * * *' })
    await t.mill.schedules.resume('s')
    expect(await nextOf(t.mill, 's')).toBe(isPaused ? NOON + 8 * HOUR : undefined)
  },
)

test.each([`cron = 'of a later release'`, `timezone = 'Mars/Base'`])(
  'a new pattern repairs a due schedule that has %s',
  async (unreadable) => {
    await using t = await manualSetup()
    await t.mill.schedule('s', daily)
    await t.sql.query(`update schedules set ${unreadable}`)
    t.clock.leap(4.5 * HOUR)
    await t.mill.schedule('s', { ...daily, cron: '0 20 * * *' })
    expect(await nextOf(t.mill, 's')).toBe(NOON + HOUR)
  },
)
