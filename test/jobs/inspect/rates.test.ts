import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import { manualSetup, NOON } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit')
const guest = defineJob('guest', { queue: 'mail' })
const MINUTE = 60_000

test('rates are counted in steps, by queue and kind, and the last step is in progress', async () => {
  await using t = await manualSetup()
  const { mill, clock, sql } = t
  await mill.enqueueMany(visit, [undefined, undefined, undefined])
  await mill.enqueue(guest)
  const [first, second] = await mill.claim({ kinds: [visit], limit: 2 })
  await first?.complete()
  await second?.retry({ error: new Error('again') })
  clock.advance(10_000)
  await until(async () => (await sql.query('select 1 from rollups')).rows.length === 2)
  clock.advance(2 * MINUTE)
  await mill.enqueue(guest)
  clock.advance(10_000)
  await until(async () => (await sql.query('select 1 from rollups')).rows.length === 3)

  const rates = await mill.jobs.rates({ last: '5m', every: '1m' })

  expect(rates).toMatchObject({
    from: new Date(NOON - 2 * MINUTE),
    to: new Date(clock.now()),
    everyMs: MINUTE,
    total: {
      enqueued: [0, 0, 4, 0, 1],
      completed: [0, 0, 1, 0, 0],
      failed: [0, 0, 1, 0, 0],
    },
    kinds: [
      { queue: 'default', kind: 'visit', enqueued: [0, 0, 3, 0, 0], completed: [0, 0, 1, 0, 0] },
      { queue: 'mail', kind: 'guest', enqueued: [0, 0, 1, 0, 1], completed: [0, 0, 0, 0, 0] },
    ],
  })
})

test('without jobs all steps are zero', async () => {
  await using t = await manualSetup()
  const { total, kinds, everyMs } = await t.mill.jobs.rates()
  expect(everyMs).toBe(MINUTE)
  expect(total.completed).toEqual(Array.from({ length: 60 }, () => 0))
  expect(total).toMatchObject({ runMs: null, waitMs: null })
  expect(kinds).toEqual([])
})

test('a client whose clock is ahead counts in the last step', async () => {
  await using t = await manualSetup()
  await t.sql.query(
    `insert into rollups (at, queue, kind, enqueued, completed, failed) values ($1, 'q', 'k', 1, 2, 3)`,
    [new Date(NOON + 90_000)],
  )
  const { total } = await t.mill.jobs.rates({ last: '2m', every: '1m' })
  expect(total).toMatchObject({ enqueued: [0, 1], completed: [0, 2], failed: [0, 3] })
})

test('the length of a step is chosen by the time, or rejected', async () => {
  await using t = await manualSetup()
  const { rates } = t.mill.jobs
  const chosen = async (last: '1m' | '24h' | '25h' | '7d' | '90d') => {
    const { everyMs, total } = await rates({ last })
    return [everyMs / MINUTE, total.enqueued.length]
  }
  expect(await chosen('1m')).toEqual([1, 1])
  expect(await chosen('24h')).toEqual([60, 24])
  expect(await chosen('25h')).toEqual([60, 25])
  expect(await chosen('7d')).toEqual([360, 28])
  expect(await chosen('90d')).toEqual([1_440, 90])
  await expect(rates({ every: '90s' })).rejects.toThrow('whole minutes')
  expect((await rates({ last: '6h', every: '5m' })).total.enqueued).toHaveLength(72)
  await expect(rates({ last: '24h', every: '15m' })).rejects.toThrow('whole hours')
  await expect(rates({ last: '90d', every: '1h' })).rejects.toThrow('more than 1440 steps')
  await expect(rates({ last: '91d' })).rejects.toThrow('at most 90 days')
})
