// @module-tag slow
import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineJob, InvalidInputError, InvalidNameError, typed } from '../../src/index.ts'
import { cpuMs } from '../support/cpu-time.ts'
import { manualSetup, NOON, setup } from '../support/mill.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'
import { boundariesOf, nextOf, startUnrelatedWorker } from './fire/fired.ts'

const MINUTE = 60_000
const DAY = 86_400_000
const sweep = defineJob('sweep')
const report = defineJob('report', { input: typed<{ of: string }>() })

test('registering an unchanged schedule keeps its next fire and writes nothing', async () => {
  await using t = await manualSetup()
  const options = { every: '10m', kind: report, input: { of: 'a' }, catchUp: { all: 3 } } as const
  const first = await t.mill.schedule('s', options)
  const version = async () => (await t.sql.query('select xmin::text from schedules')).rows
  const before = await version()
  t.clock.advance(7 * MINUTE)
  expect(await t.mill.schedule('s', { ...options })).toEqual(first)
  expect(await version()).toEqual(before)
  expect(first.nextFireAt).toEqual(new Date(NOON + 10 * MINUTE))
})

test('a changed input or queue applies from the next fire on', async () => {
  await using t = await manualSetup()
  await t.mill.schedule('s', { every: '10m', kind: report, input: { of: 'old' }, overlap: 'allow' })
  await t.mill.schedule('s', {
    every: '10m',
    kind: report,
    input: { of: 'new' },
    queue: 'other',
    overlap: 'allow',
  })
  await startUnrelatedWorker(t.mill)
  t.clock.advance(10 * MINUTE)
  await until(async () => (await boundariesOf(t.mill, 's')).length === 1)
  const { items } = await t.mill.jobs.list({ schedule: 's' }).page()
  expect(items).toMatchObject([{ input: { of: 'new' }, queue: 'other' }])
})

test('a weekly schedule fires on time, even if its process restarts every ten minutes', async () => {
  await using t = await manualSetup()
  const weekly = { cron: '0 13 * * SUN', kind: sweep }
  for (let start = 0; start < 7; start += 1) {
    const worker = await startUnrelatedWorker(t.mill)
    await t.mill.schedule('weekly', weekly)
    t.clock.advance(10 * MINUTE)
    await worker.stop()
  }
  await startUnrelatedWorker(t.mill)
  await until(async () => (await boundariesOf(t.mill, 'weekly')).length === 1)
  expect(await boundariesOf(t.mill, 'weekly')).toEqual([NOON + 60 * MINUTE])
  expect(await nextOf(t.mill, 'weekly')).toBe(NOON + 60 * MINUTE + 7 * DAY)
})

test('@every counts from the first registration, and registering again does not shift it', async () => {
  await using t = await manualSetup()
  const options = { cron: '@every 1h30m', kind: sweep, overlap: 'allow' } as const
  expect(await t.mill.schedule('s', options)).toMatchObject({ cron: null, everyMs: 90 * MINUTE })
  t.clock.advance(40 * MINUTE)
  await t.mill.schedule('s', options)
  expect(await t.mill.schedules.next('s', 2)).toEqual([
    new Date(NOON + 90 * MINUTE),
    new Date(NOON + 180 * MINUTE),
  ])
})

test('a schedule gets the options of its kind and queue when it is registered', async () => {
  await using t = await manualSetup()
  await t.mill.queues.set('slow', { retry: { failures: 2 } })
  const sized = defineJob('sized', {
    input: z.object({ size: z.number().default(3) }),
    queue: 'slow',
    priority: ({ size }) => (size > 2 ? 'low' : 'high'),
    lease: '5m',
    expires: '1h',
    keep: { completed: '1h' },
  })
  await t.mill.schedule('s', { every: '1h', kind: sized, input: {}, overlap: 'allow' })
  await startUnrelatedWorker(t.mill)
  t.clock.advance(60 * MINUTE)
  await until(async () => (await boundariesOf(t.mill, 's')).length === 1)
  const { items } = await t.mill.jobs.list({ schedule: 's' }).page()
  expect(items).toMatchObject([
    {
      input: {},
      priority: 8,
      queue: 'slow',
      failureLimit: 2,
      expiresAt: new Date(NOON + 120 * MINUTE),
    },
  ])
  const [claimed] = await t.mill.claim({ kinds: [sized], queues: ['slow'] })
  expect(claimed?.leaseEndsAt).toEqual(new Date(NOON + 65 * MINUTE))
})

const odd = JSON.parse('{"kind":1}')

test.each<readonly [what: string, options: object, message: string]>([
  ['cron and every', { cron: '0 0 * * *', every: '1h' }, '`cron` is set too'],
  ['neither', {}, 'pass `cron`'],
  ['a cron that never fires', { cron: '0 0 31 2 *' }, 'it would never fire'],
  ['a cron of 10 kB', { cron: `${'0,'.repeat(5_000)}0 * * * *` }, 'longer than 1000 characters'],
  ['a cron for each second', { cron: '* * * * * *' }, "write every: '1s'"],
  ['the same in other words', { cron: '*/1 0-59 0-23 * 1-12 0-6' }, "write every: '1s'"],
  ['too few fields', { cron: '0 0 * *' }, 'it has 4 fields'],
  ['a year', { cron: '0 0 0 1 1 * 2030' }, 'it has 7 fields'],
  ['an unknown name', { cron: '@reboot' }, 'the supported names are @yearly'],
  ['@every without a duration', { cron: '@every' }, "like '@every 5m'"],
  ['@every without a unit', { cron: '@every 5' }, "like '@every 5m'"],
  ['@every with too short an interval', { cron: '@every 10ms' }, 'more often than every 100 ms'],
  ['@every in a zone', { cron: '@every 5m', timezone: 'UTC' }, 'Leave it out'],
  ['an instant', { cron: '2030-01-01T00:00:00' }, 'it has 1 fields'],
  ['a cron that is not a string', { cron: 5 }, 'expected a string'],
  ['a minute out of range', { cron: '61 * * * *' }, '"61" is not a valid minute'],
  ['a step of 0', { cron: '*/0 * * * *' }, '"*/0" is not a valid minute'],
  ['words', { cron: 'every day at noon please' }, 'it cannot be parsed'],
  ['an unknown zone', { cron: '0 0 * * *', timezone: 'Mars/Base' }, 'IANA names'],
  ['an empty zone', { cron: '0 0 * * *', timezone: '' }, 'IANA names'],
  ['a zone that is not a string', { cron: '0 0 * * *', timezone: 1 }, 'IANA names'],
  ['a zone for every', { every: '1h', timezone: 'UTC' }, 'applies only to patterns'],
  ['an interval of 0', { every: 0 }, 'more than 0'],
  ['a negative interval', { every: -5 }, 'cannot be negative'],
  ['too short an interval', { every: 5 }, 'more often than every 100 ms'],
  ['an infinite interval', { every: Number.POSITIVE_INFINITY }, 'at most 36525 days'],
  ['an invalid catchUp', { every: '1h', catchUp: 'all' }, "expected 'skip', 'last'"],
  ['a catchUp of 0', { every: '1h', catchUp: { all: 0 } }, 'from 1 to 1000'],
  ['a negative catchUp', { every: '1h', catchUp: { all: -1 } }, 'from 1 to 1000'],
  ['a fractional catchUp', { every: '1h', catchUp: { all: 1.5 } }, 'from 1 to 1000'],
  ['too large a catchUp', { every: '1h', catchUp: { all: 1e9 } }, 'from 1 to 1000'],
  ['a typo in catchUp', { every: '1h', catchUp: { al: 2 } }, 'Did you mean all?'],
  ['an invalid overlap', { every: '1h', overlap: 'queue' }, "expected 'allow' or 'skip'"],
  ['an unknown option', { every: '1h', catchup: 'last' }, 'Did you mean catchUp?'],
  ['a delay', { every: '1h', delay: '1m' }, 'no such option'],
  ['no kind', { every: '1h', kind: 'sweep' }, 'not a kind of job'],
  ['an invalid kind', { every: '1h', ...odd }, 'not a kind of job'],
  ['an instant to expire at', { every: '1h', expires: new Date(0) }, 'all later jobs would expire'],
  ['a bad option of the job', { every: '1h', priority: 11 }, 'priority'],
])('%s is rejected before any statement is sent', async (_what, options, message) => {
  await using t = await setup()
  using statements = watchStatements(t.schema)
  const startedAt = cpuMs()
  // @ts-expect-error: most of these do not compile
  await expect(t.mill.schedule('s', { kind: sweep, ...options })).rejects.toThrow(message)
  // No search takes long. The longest one is for a date that does not exist.
  expect(cpuMs() - startedAt).toBeLessThan(5_000)
  expect(statements.names).toEqual([])
})

test('an input that does not match the schema of its kind is rejected when it is registered', async () => {
  await using t = await setup()
  const strict = defineJob('strict', { input: z.object({ n: z.number() }) })
  const bad: { n: number } = JSON.parse('{"n":"1"}')
  const rejected = t.mill.schedule('s', { every: '1h', kind: strict, input: bad })
  await expect(rejected).rejects.toThrow(InvalidInputError)
  expect(await t.mill.schedules.list()).toEqual([])
})

test.each(['', ' ', 'a\0b', 'millrace.own', 'x'.repeat(201)])(
  '%j is rejected as the name of a schedule',
  async (name) => {
    await using t = await setup()
    const rejected = t.mill.schedule(name, { every: '1h', kind: sweep })
    await expect(rejected).rejects.toThrow(InvalidNameError)
    for (const verb of ['next', 'pause', 'resume', 'remove', 'runNow'] as const) {
      await expect(t.mill.schedules[verb](name)).rejects.toThrow('cannot be a schedule')
    }
  },
)

test('names that differ in case or white space are different schedules', async () => {
  await using t = await setup()
  for (const name of ['night', 'Night', 'night ', 'nîght']) {
    await t.mill.schedule(name, { every: '1h', kind: sweep, overlap: 'allow' })
  }
  expect((await t.mill.schedules.list()).map(({ name }) => name)).toEqual([
    'Night',
    'night',
    'night ',
    'nîght',
  ])
})

test('if twenty clients register a schedule at once, there is one, and all of them get it', async () => {
  await using t = await setup()
  await using other = await setup({ schema: t.schema })
  const records = await Promise.all(
    Array.from({ length: 20 }, (_, each) =>
      (each % 2 === 0 ? t : other).mill.schedule('s', { cron: '0 0 1 1 *', kind: sweep }),
    ),
  )
  expect(new Set(records.map((record) => JSON.stringify(record))).size).toBe(1)
  expect((await t.sql.query('select revision from schedules')).rows).toEqual([{ revision: 1 }])
})
