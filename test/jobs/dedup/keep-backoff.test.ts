import { describe, expect, test } from 'vitest'
import { NOT_CALLED } from '../../../src/core/contracts/stored-markers.ts'
import { defineHandlers, defineJob, typed } from '../../../src/index.ts'
import { testMill } from '../../../src/testing/index.ts'
import { poolOfFile } from '../../support/file-database.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import { createCaller, ORIGINS } from './callers.ts'
import { claimNext } from './claims.ts'

const SLOW = { tags: ['slow'] }
const HOUR_MS = 3_600_000
const input = typed<number>()
const dedup = { key: 'k', keepBackoff: true }
const retry = { backoff: { type: 'fixed', base: '1h', jitter: 0 } } as const
const save = defineJob('save', { input, dedup, retry })
const add = (existing: { input: number }, incoming: { input: number }) => ({
  input: existing.input + incoming.input,
})
const sum = defineJob('sum', { input, dedup, retry, merge: add })

test('merges do not use up the retries, whatever their scope', async () => {
  await using t = await manualSetup()
  await t.mill.enqueue(sum, 1)
  await (await claimNext(t, sum)).retry()
  await t.mill.enqueue(sum, 2)
  await t.mill.enqueue(sum, 4, { dedup: { scope: 'live' } })
  expect(await t.mill.claim({ kinds: [sum] })).toEqual([])
  t.clock.advance(3_600_000)
  expect(await claimNext(t, sum)).toMatchObject({ input: 7, failures: 1 })
})

describe('without keepBackoff', () => {
  test.each([
    ['a key alone', 'k'],
    ['a rerun', { key: 'k', scope: 'live', rerun: true }],
    ["due: 'new'", { key: 'k', due: 'new' }],
  ] as const)(
    'a merged job with %s outlasts an outage with a call a minute',
    async (name, rule) => {
      await using mill = await testMill({ database: await poolOfFile() })
      const kind = defineJob(`sum-${name.length}`, {
        input,
        dedup: rule,
        retry: { failures: 5, backoff: { type: 'fixed', base: '5m', jitter: 0 } },
        merge: add,
      })
      const recoversAt = mill.now.getTime() + 480_000
      let delivered = 0
      const handlers = defineHandlers().handle(kind, (count) => {
        if (mill.now.getTime() < recoversAt) throw new Error('the service is down')
        delivered += count
      })
      for (let call = 0; call < 12; call += 1) {
        await mill.enqueue(kind, 1)
        await mill.drain(handlers, { for: '1m' })
      }
      expect(delivered).toBe(12)
    },
  )

  test.each([
    ['a merged input keeps', { merge: add }, {}, HOUR_MS],
    ["merge: 'keep' keeps", { merge: 'keep' }, {}, HOUR_MS],
    ['a later expiry keeps', { merge: add, expires: '2h' }, {}, HOUR_MS],
    ['a replaced input ends', {}, {}, 0],
    ["a function that returns 'replace' ends", { merge: () => 'replace' as const }, {}, 0],
    ['keepBackoff: false ends', { merge: add, dedup: { key: 'k', keepBackoff: false } }, {}, 0],
    ["a call with due: 'new' ends", { merge: add }, { dedup: { due: 'new' } }, 0],
  ] as const)('%s the backoff', async (_name, options, call, waitMs) => {
    await using t = await manualSetup()
    const kind = defineJob('sum', { input, dedup: 'k', retry, ...options })
    const { id } = await t.mill.enqueue(kind, 1)
    await (await claimNext(t, kind)).retry()
    await t.mill.enqueue(kind, 2, call)
    expect(await t.mill.jobs.get(id)).toMatchObject({ dueAt: new Date(t.clock.now() + waitMs) })
  })

  test('a merged input does not wait until it has expired', async () => {
    await using t = await manualSetup()
    const kind = defineJob('sum', { input, dedup: 'k', retry, merge: add, expires: '10m' })
    await t.mill.enqueue(kind, 1)
    await (await claimNext(t, kind)).retry()
    await t.mill.enqueue(kind, 2)
    expect(await t.mill.claim({ kinds: [kind] })).toMatchObject([{ input: 3 }])
  })

  test('a job that was postponed beyond its backoff can be moved earlier again', async () => {
    await using t = await manualSetup()
    const kind = defineJob('sum', { input, dedup: { key: 'k', due: 'new' }, retry, merge: add })
    const { id } = await t.mill.enqueue(kind, 1)
    await (await claimNext(t, kind)).retry()
    for (const hours of [24, 2]) {
      await t.mill.enqueue(kind, 1, { delay: hours * HOUR_MS })
      const dueAt = new Date(t.clock.now() + hours * HOUR_MS)
      expect(await t.mill.jobs.get(id)).toMatchObject({ dueAt })
    }
  })
})

describe.each(ORIGINS)('%s', (origin) => {
  test.each(['retry', 'recover'])(
    "replacing keeps the wait to %s, except with due: 'new'",
    async (reason) => {
      await using t = await setup()
      const call = await createCaller(t, save, origin)
      const id = await call(1)
      await (await claimNext(t, save)).retry()
      const { rows } = await t.sql.query('update ready set reason = $1 returning due_at', [reason])
      await t.sql.query('begin')
      for (const value of [2, 3, 4]) await call(value)
      await t.sql.query('commit')
      await call(5)
      expect(await t.mill.jobs.get(id)).toMatchObject({
        input: 5,
        waiting: 'retrying',
        dueAt: rows[0].due_at,
      })
      await call(6, 'new')
      expect(await claimNext(t, save)).toMatchObject({ id, input: 6 })
    },
  )

  test('a call ends a delay, a pause, and the wait of an unreadable input', async () => {
    await using t = await setup()
    const call = await createCaller(t, save, origin)
    const { id } = await t.mill.enqueue(save, 1, { delay: '1h' })
    await call(2)
    await (await claimNext(t, save)).pause({ for: '1h' })
    await call(3)
    await (await claimNext(t, save)).retry()
    await t.sql.query("update journal set note = $1 where outcome = 'retried'", [NOT_CALLED])
    await call(4)
    expect(await claimNext(t, save)).toMatchObject({ id, input: 4 })
  })
})

test('a schedule keeps the backoff', SLOW, async () => {
  await using t = await manualSetup()
  await t.mill.schedule('daily', { every: '1d', kind: save, input: 2 })
  const { id } = await t.mill.enqueue(save, 1)
  await (await claimNext(t, save)).retry()
  await t.mill.schedules.runNow('daily')
  expect(await t.mill.jobs.get(id)).toMatchObject({ input: 2, waiting: 'retrying' })
})

test.each<object>([
  { keepBackoff: 1 },
  { due: 'new' },
  { scope: 'record' },
  { throttle: 1 },
  { debounce: 1 },
])('keepBackoff is rejected with %o', (options) => {
  expect(() => defineJob('save', { dedup: { ...dedup, ...options } })).toThrow(/dedup\.keepBackoff/)
})
