import { expect, onTestFinished, test, vi } from 'vitest'
import { defineHandlers, defineJob } from '../../src/index.ts'
import type { JobKind } from '../../src/index.ts'
import { testMill } from '../../src/testing/index.ts'
import { poolOfFile } from '../support/file-database.ts'

const previous = defineJob('order')
const moved = defineJob('order', { queue: 'shop' })
const limited = defineJob('order', { queue: 'shop', limits: { concurrency: 5 } })
const handlersOf = (kind: JobKind) => defineHandlers().handle(kind, () => undefined)
const slow = { tags: ['slow'] }

test(
  'a drain with `queues` does not run a job that a new limit has left in the former queue',
  slow,
  async () => {
    await using mill = await testMill({ database: await poolOfFile(), logger: false })
    await mill.enqueue(previous)
    await expect(mill.drain(handlersOf(limited), { queues: ['shop'] })).rejects.toThrow(
      /"default".*apply-options order/,
    )
    expect(await mill.drain(handlersOf(limited), { queues: ['shop', 'def*'] })).toHaveLength(1)
  },
)

test('a job runs in a queue that its call chose, unless `queues` leaves it out', slow, async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  await mill.enqueue(limited, undefined, { queue: 'urgent' })
  await expect(mill.drain(handlersOf(limited), { queues: ['shop'] })).rejects.toThrow(/"urgent"/)
  expect(await mill.drain(handlersOf(limited))).toHaveLength(1)
})

test.for([moved, limited])(
  'without `queues` the jobs run, and a warning is printed (%#)',
  slow,
  async (kind) => {
    await using mill = await testMill({ database: await poolOfFile() })
    const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
    onTestFinished(() => write.mockRestore())
    await mill.enqueueMany(previous, [undefined, undefined])
    expect(await mill.drain(handlersOf(kind))).toHaveLength(2)
    expect(write.mock.calls.filter(([text]) => String(text).includes('does not serve'))).toEqual([
      [expect.stringContaining('apply-options order')],
    ])
  },
)
