import { describe, expect, test } from 'vitest'
import { NOT_CALLED } from '../../../src/core/contracts/stored-markers.ts'
import { defineJob, typed } from '../../../src/index.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import { createCaller, ORIGINS } from './callers.ts'
import { claimNext } from './claims.ts'

const SLOW = { tags: ['slow'] }
const input = typed<number>()
const dedup = { key: 'k', keepBackoff: true }
const retry = { backoff: { type: 'fixed', base: '1h', jitter: 0 } } as const
const save = defineJob('save', { input, dedup, retry })
const sum = defineJob('sum', {
  input,
  dedup,
  retry,
  merge: (existing, incoming) => ({ input: existing.input + incoming.input }),
})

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
