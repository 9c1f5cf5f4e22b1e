import { expect, test } from 'vitest'
import type { Look } from '../../../src/dashboard/api-types/values.ts'
import type { Clock } from '../../../src/dashboard/web/clock.ts'
import { Fault } from '../../../src/dashboard/web/store/fault.ts'
import type { Answered } from '../../../src/dashboard/web/store/fault.ts'
import { createLooks } from '../../../src/dashboard/web/store/looks.ts'
import type { Looks } from '../../../src/dashboard/web/store/looks.ts'

const AT = '2026-12-20T14:28:04.000Z'

test('a query is refetched after the interval in its response, once for all listeners', async () => {
  const { looks, asked, advance } = setUp(() => answer(2_000))
  looks.watch('workers', () => undefined)
  looks.watch('workers', () => undefined)
  await advance(0)
  expect(asked).toHaveLength(1)
  await advance(1_999)
  expect(asked).toHaveLength(1)
  await advance(1)
  expect(asked).toHaveLength(2)
})

test('nothing is polled while paused or hidden, but a newly opened page is fetched once', async () => {
  const { looks, asked, advance } = setUp(() => answer(2_000))
  looks.hold('paused', true)
  looks.watch('workers', () => undefined)
  await advance(60_000)
  expect(asked).toHaveLength(1)
  looks.hold('hidden', true)
  looks.watch('locks', () => undefined)
  looks.hold('paused', false)
  await advance(60_000)
  expect(asked).toHaveLength(1)
  looks.hold('hidden', false)
  await advance(0)
  expect(asked).toHaveLength(3)
})

test('a query that cannot change, or has no listener, is not refetched', async () => {
  const { looks, asked, advance } = setUp((path) => answer(path === 'jobs/done' ? null : 2_000))
  looks.watch('jobs/done', () => undefined)
  const end = looks.watch('workers', () => undefined)
  await advance(0)
  end()
  await advance(600_000)
  expect(asked).toEqual(['jobs/done', 'workers'])
})

test('after a failure the data is kept, and the retry delay doubles up to a minute', async () => {
  let isDown = false
  const { looks, asked, advance } = setUp(() => {
    if (isDown) throw new Fault('failed', 'DATABASE', 'the database is not responding')
    return answer(2_000)
  })
  looks.watch('workers', () => undefined)
  await advance(0)
  isDown = true
  await advance(2_000)
  expect(looks.state('workers')).toMatchObject({
    data: { at: AT },
    at: Date.parse(AT),
    fault: { code: 'DATABASE' },
    retryAt: 7_000,
  })
  await advance(5_000)
  expect(asked).toHaveLength(3)
  await advance(9_999)
  expect(asked).toHaveLength(3)
  isDown = false
  await advance(1)
  expect(looks.state('workers')).toMatchObject({ fault: null, retryAt: null })
})

test('with 304 the timestamp of the data advances', async () => {
  let count = 0
  const { looks, advance } = setUp(() => {
    count += 1
    return count === 1 ? answer(2_000) : { data: null, etag: 'a', at: 0 }
  })
  looks.watch('workers', () => undefined)
  await advance(0)
  await advance(2_000)
  expect(looks.state('workers').at).toBe(Date.parse(AT) + 2_000)
})

function answer(refresh: number | null): Answered<Look> {
  return { data: { at: AT, refresh }, etag: 'a', at: 0 }
}

interface SetUp {
  readonly looks: Looks
  readonly asked: string[]
  readonly advance: (ms: number) => Promise<void>
}

function setUp(reply: (path: string) => Answered<Look>): SetUp {
  const asked: string[] = []
  const timers = new Set<{ at: number; callback: () => void }>()
  let now = 0
  const clock: Clock = {
    now: () => now,
    after(ms, callback) {
      const timer = { at: now + ms, callback }
      timers.add(timer)
      return () => timers.delete(timer)
    },
  }
  const ask = async (path: string): Promise<Answered<Look>> => {
    asked.push(path)
    return reply(path)
  }
  async function advance(ms: number): Promise<void> {
    now += ms
    for (const timer of timers) {
      if (timer.at > now) continue
      timers.delete(timer)
      timer.callback()
    }
    // Flushes the responses, which are already settled promises.
    await new Promise((resolve) => setImmediate(resolve))
  }
  return { looks: createLooks({ ask, clock }), asked, advance }
}
