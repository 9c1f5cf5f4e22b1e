import { expect, test } from 'vitest'
import type { PolledResponse } from '../../../src/dashboard/api-types/values.ts'
import type { Clock } from '../../../src/dashboard/web/clock.ts'
import { ApiError } from '../../../src/dashboard/web/store/api-error.ts'
import type { ApiResult } from '../../../src/dashboard/web/store/api-error.ts'
import { createQueryCache } from '../../../src/dashboard/web/store/query-cache.ts'
import type { QueryCache } from '../../../src/dashboard/web/store/query-cache.ts'

const AT = '2026-12-20T14:28:04.000Z'

test('a query is refetched after the interval in its response, once for all listeners', async () => {
  const { queryCache, requests, advance } = setUp(() => result(2_000))
  queryCache.watch('workers', () => undefined)
  queryCache.watch('workers', () => undefined)
  await advance(0)
  expect(requests).toHaveLength(1)
  await advance(1_999)
  expect(requests).toHaveLength(1)
  await advance(1)
  expect(requests).toHaveLength(2)
})

test('nothing is polled while paused or hidden, but a newly opened page is fetched once', async () => {
  const { queryCache, requests, advance } = setUp(() => result(2_000))
  queryCache.hold('paused', true)
  queryCache.watch('workers', () => undefined)
  await advance(60_000)
  expect(requests).toHaveLength(1)
  queryCache.hold('hidden', true)
  queryCache.watch('locks', () => undefined)
  queryCache.hold('paused', false)
  await advance(60_000)
  expect(requests).toHaveLength(1)
  queryCache.hold('hidden', false)
  await advance(0)
  expect(requests).toHaveLength(3)
})

test('a query that cannot change, or has no listener, is not refetched', async () => {
  const { queryCache, requests, advance } = setUp((path) =>
    result(path === 'jobs/done' ? null : 2_000),
  )
  queryCache.watch('jobs/done', () => undefined)
  const end = queryCache.watch('workers', () => undefined)
  await advance(0)
  end()
  await advance(600_000)
  expect(requests).toEqual(['jobs/done', 'workers'])
})

test('after a failure the data is kept, and the retry delay doubles up to a minute', async () => {
  let isDown = false
  const { queryCache, requests, advance } = setUp(() => {
    if (isDown) throw new ApiError('failed', 'DATABASE', 'the database is not responding')
    return result(2_000)
  })
  queryCache.watch('workers', () => undefined)
  await advance(0)
  isDown = true
  await advance(2_000)
  expect(queryCache.state('workers')).toMatchObject({
    data: { at: AT },
    at: Date.parse(AT),
    error: { code: 'DATABASE' },
    retryAt: 7_000,
  })
  await advance(5_000)
  expect(requests).toHaveLength(3)
  await advance(9_999)
  expect(requests).toHaveLength(3)
  isDown = false
  await advance(1)
  expect(queryCache.state('workers')).toMatchObject({ error: null, retryAt: null })
})

test('with 304 the timestamp is the one of the server, which may have cached the data', async () => {
  let count = 0
  const { queryCache, advance } = setUp(() => {
    count += 1
    return count === 1 ? result(2_000) : { data: null, etag: 'a', at: 500, readAt: 100 }
  })
  queryCache.watch('workers', () => undefined)
  await advance(0)
  await advance(2_000)
  expect(queryCache.state('workers')).toMatchObject({ at: 500, readAt: 100 })
})

function result(refresh: number | null): ApiResult<PolledResponse> {
  return { data: { at: AT, refresh }, etag: 'a', at: 0 }
}

interface SetUp {
  readonly queryCache: QueryCache
  readonly requests: string[]
  readonly advance: (ms: number) => Promise<void>
}

function setUp(reply: (path: string) => ApiResult<PolledResponse>): SetUp {
  const requests: string[] = []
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
  const fetchApi = async (path: string): Promise<ApiResult<PolledResponse>> => {
    requests.push(path)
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
  return { queryCache: createQueryCache({ fetchApi, clock }), requests, advance }
}
