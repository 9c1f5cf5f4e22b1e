// @module-tag slow
import { defineHandlers, defineJob } from 'millrace'
import { testMill } from 'millrace/testing'
import { expect, test } from 'vitest'
import { snippet } from '../recipes/snippet.ts'

const rows = snippet('tenants-and-limits.md', 'jobs that start at').matchAll(
  /^\{ limit: 6, per: '1m'(?:, burst: (\d))? \} +(.+) +\d$/gm,
)

test.each([...rows].map(([, burst, starts = '']) => ({ burst, starts })))(
  'a rate with the burst $burst starts jobs as drawn',
  async ({ burst, starts }) => {
    await using mill = await testMill()
    const rate = {
      limit: 6,
      per: '1m',
      burst: burst === undefined ? burst : Number(burst),
    } as const
    const kind = defineJob('call', { queue: 'api', limits: { rate } })
    for (let n = 0; n < 10; n += 1) await mill.enqueue(kind)
    let runs = 0
    const handlers = defineHandlers().handle(kind, () => void (runs += 1))
    const counts: number[] = []
    for (let second = 0; second < 60; second += 10) {
      runs = 0
      // Each count is taken a second after its column.
      await mill.drain(handlers, { for: second === 0 ? '1s' : '10s' })
      counts.push(runs)
    }
    expect(counts).toEqual(starts.trim().split(/ +/).map(Number))
  },
)
