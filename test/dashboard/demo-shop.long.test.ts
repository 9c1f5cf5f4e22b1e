import { expect, test } from 'vitest'
import { openShop } from '../../src/cli/dashboard/demo/open-shop.ts'
import { collect } from '../support/collect.ts'
import { TIME_RANGES } from '../../src/core/time/time-ranges.ts'

test('the large seller of the demo shop has an old backlog, which causes no finding', async () => {
  await using shop = await openShop()
  const { mill } = shop
  const listings = async () => (await mill.queues.list()).find(({ queue }) => queue === 'listings')
  await expect.poll(listings, { timeout: 30_000 }).toMatchObject({ limits: { isWaiting: true } })
  const groups = await collect(mill.queues.groups('listings'))
  expect(groups).toHaveLength(5)
  const large = groups.filter(({ due }) => due.value > 1_000)
  expect(large).toMatchObject([{ group: 'megastore' }])
  expect(large[0]?.oldestDueAt?.getTime()).toBeLessThan(Date.now() - 600_000)
  const findings = await mill.health.attention()
  expect(findings.map(({ code }) => code)).toContain('no-worker')
  expect(findings.map(({ subject }) => subject)).not.toContain('listings')
})

test('the demo shop has counts and a backlog in every step of every range', async () => {
  await using shop = await openShop()
  for (const last of TIME_RANGES) {
    const ended = (await shop.mill.jobs.timeSeries({ last })).steps.slice(0, -2)
    const gaps = ended.filter((step) => step.completed === 0 || !step.waitMs || !step.backlog)
    expect({ last, gaps }).toEqual({ last, gaps: [] })
  }
})
