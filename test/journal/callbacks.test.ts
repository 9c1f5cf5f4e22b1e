import { expect, test } from 'vitest'
import { defineJob } from '../../src/index.ts'
import type { QueueDefaults } from '../../src/index.ts'
import { manualSetup } from '../support/mill.ts'
import { until } from '../support/until.ts'

const names = ['a', 'b']

test('methods that record a decision work as callbacks of map', async () => {
  await using t = await manualSetup()
  const { queues, schedules, locks, outboxes } = t.mill
  await Promise.all(names.map(queues.pause))
  expect(await queues.list()).toMatchObject([{ paused: true }, { paused: true }])
  await Promise.all(names.map(queues.resume))
  expect(await queues.list()).toMatchObject([{ paused: false }, { paused: false }])

  for (const name of names) await t.mill.schedule(name, { every: '1h', kind: defineJob('tick') })
  await Promise.all(names.map(schedules.pause))
  await Promise.all(names.map(schedules.resume))
  expect(await Promise.all(names.map(schedules.runNow))).toHaveLength(2)
  expect(await Promise.all(names.map(schedules.remove))).toEqual([true, true])

  await t.mill.lock('a', { ttl: '1m' })
  expect(await Promise.all(names.map(locks.release))).toEqual([true, false])

  const skip: (outbox: string, key: string, index: number) => Promise<unknown> = outboxes.skip
  expect(await skip('hooks', 'a', 0)).toBeNull()
  const set: (queue: string, defaults: QueueDefaults, index: number) => Promise<void> = queues.set
  await set('a', { priority: 1 }, 0)
})

test('they work as callbacks of a Set and a Map, and still reject a string as options', async () => {
  await using t = await manualSetup()
  const { queues } = t.mill
  const pause: (queue: string) => unknown = queues.pause
  new Set(['a']).forEach(pause)
  new Map([['key', 'b']]).forEach(pause)
  await until(async () => (await queues.list()).length === 2)
  // @ts-expect-error -- the reason is an option
  await expect(queues.pause('c', 'maintenance')).rejects.toThrow(
    'an object with the options: by, why',
  )
})
