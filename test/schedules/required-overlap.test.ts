import { expect, test } from 'vitest'
import { defineHandlers, defineJob, InvalidOptionError, typed } from '../../src/index.ts'
import { firesTwiceWithin, readTiming } from '../../src/schedules/time/timing.ts'
import { testMill } from '../../src/testing/index.ts'
import { poolOfFile } from '../support/file-database.ts'
import { manualSetup, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { boundariesOf, startUnrelatedWorker } from './fire/fired.ts'

const HOUR = 3_600_000
const sync = defineJob('sync')

test('a frequent schedule without overlap is refused, with one line for each value', async () => {
  await using t = await setup()
  const error = await t.mill.schedule('stock', { every: '5m', kind: sync }).catch((each) => each)
  expect(error).toBeInstanceOf(InvalidOptionError)
  expect(error.message.split('\n')).toEqual([
    expect.stringMatching(/^option "overlap" .* "stock" can fire twice within seven hours/),
    expect.stringMatching(/^For a sweep, .* overlap: 'skip'\.$/),
    expect.stringMatching(/^For a handler that needs every time, .* overlap: 'allow'\.$/),
  ])
  expect(await t.mill.schedules.list()).toEqual([])
})

test.each([
  [{ every: 7 * HOUR - 1 }, true],
  [{ every: '7h' }, false],
  [{ every: '1mo' }, false],
  [{ every: '1d', timezone: 'Europe/Berlin' }, false],
  [{ cron: '@every 6h59m' }, true],
  [{ cron: '@hourly' }, true],
  [{ cron: '@daily' }, false],
  [{ cron: '0,30 0 8 1 1 *' }, true],
  [{ cron: '0,59 8 29 2 *' }, true],
  [{ cron: '0 0,6 * * *' }, true],
  [{ cron: '0 8,16,22 * * MON' }, true],
  [{ cron: '0 */8 * * *' }, false],
  [{ cron: '0 0,17 * * *' }, false],
  // Six hours on the night when the clocks go forward.
  [{ cron: '0 0,7 * * *', timezone: 'Europe/Berlin' }, false],
  // These times are close only across midnight.
  [{ cron: '0 */7 * * *' }, true],
  [{ cron: '0 1,23 * * SAT,SUN' }, true],
  [{ cron: '0 1,23 * * 1/2' }, true],
  [{ cron: '0 1,23 * * MON' }, false],
  [{ cron: '0 1,23 1,30 1,2 *' }, false],
  [{ cron: '0 1,23 1,31 1,12 *' }, true],
  [{ cron: '0 1,23 1,28 2,3 *' }, true],
  [{ cron: '0 1,23 L * FRI#1' }, true],
  // Only if 29 February is a Wednesday, as in 2040.
  [{ cron: '0 1,23 28,29 2 +TUE,WED' }, true],
])('whether %o can fire twice within seven hours: %s', (timing, expected) => {
  expect(firesTwiceWithin(readTiming(timing), 7 * HOUR)).toBe(expected)
})

test('the search for consecutive days covers every calendar', () => {
  for (let weekday = 0; weekday < 7; weekday += 1) {
    const weekdays = `+${weekday},${(weekday + 1) % 7}`
    // The first needs a leap year, and the second a common year.
    for (const days of ['28,29 2', '1,28 2,3']) {
      const cron = `0 1,23 ${days} ${weekdays}`
      expect([cron, firesTwiceWithin(readTiming({ cron }), 7 * HOUR)]).toEqual([cron, true])
    }
  }
})

test('only a retry, catchUp: { all }, a key or a single job exempts a frequent schedule', async () => {
  await using t = await setup()
  await t.mill.queues.set('once', { retry: { failures: 1 } })
  const cases = [
    ['skip', { kind: sync, overlap: 'skip' }],
    ['allow', { kind: sync, overlap: 'allow' }],
    ['allow', { kind: sync, retry: { failures: 3 } }],
    [
      'allow',
      { kind: sync, retry: { failures: 50, backoff: { type: 'exponential', cap: '10m' } } },
    ],
    [
      'allow',
      { kind: defineJob('sync', { retry: { backoff: { type: 'exponential', cap: '5s' } } }) },
    ],
    ['allow', { kind: defineJob('sync', { retry: () => ({ failures: 2 }) }) }],
    ['allow', { kind: sync, catchUp: { all: 1 } }],
    ['allow', { kind: sync, maxJobs: 1 }],
    ['skip', { kind: sync, dedup: 'k' }],
    ['allow', { kind: defineJob('sync', { dedup: { key: 'k', scope: 'live' } }) }],
    ['overlap', { kind: sync, overlap: undefined }],
    ['overlap', { kind: sync, retry: { crashes: 2 } }],
    ['overlap', { kind: sync, queue: 'once' }],
    ['overlap', { kind: sync, catchUp: 'skip' }],
    ['overlap', { kind: sync, catchUp: 'last' }],
    ['overlap', { kind: sync, maxJobs: 2 }],
    ['overlap', { kind: sync, endAt: new Date('2001-01-01') }],
    ['overlap', { kind: defineJob('sync', { dedup: () => undefined }) }],
  ] as const
  const results = []
  for (const [, options] of cases) {
    const registered = t.mill.schedule('s', { every: '1h', ...options })
    results.push(await registered.then(({ overlap }) => overlap).catch(({ option }) => option))
  }
  expect(results).toEqual(cases.map(([result]) => result))
})

test('a stored schedule that never named overlap keeps firing, and can be operated', async () => {
  await using t = await manualSetup()
  const { schedules } = t.mill
  // The row is the same as that of a release which did not ask.
  await t.mill.schedule('old', { every: '1m', kind: sync, overlap: 'allow' })
  await expect(t.mill.schedule('old', { every: '2m', kind: sync })).rejects.toThrow('overlap')
  await schedules.pause('old')
  await schedules.resume('old')
  await t.mill.jobs.applyOptions(defineJob('sync', { timeout: '1m' }), {}, { schedules: true })
  await startUnrelatedWorker(t.mill)
  for (const count of [1, 2]) {
    t.clock.advance(60_000)
    await until(async () => (await boundariesOf(t.mill, 'old')).length === count)
  }
  await schedules.runNow('old')
  expect(await boundariesOf(t.mill, 'old')).toHaveLength(3)
  expect(await schedules.list()).toMatchObject([{ everyMs: 60_000, overlap: 'allow' }])
})

test('a job that registers such a schedule in its transaction waits for corrected code', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const signUp = defineJob('sign-up', { input: typed<string>(), retry: { failures: 1 } })
  const handlers = defineHandlers().handle(signUp, async (user, run) => {
    await run.transaction((tx) => tx.schedule(`sync/${user}`, { every: '1h', kind: sync }))
  })
  const { id } = await mill.enqueue(signUp, 'ada')
  await expect(mill.drain(handlers)).rejects.toThrow("Refused 'missing-overlap'")
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
})
