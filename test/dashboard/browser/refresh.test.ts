import { dashboard } from 'millrace/dashboard'
import { expect, test } from 'vitest'
import { gate } from '../../support/gate.ts'
import { manualSetup } from '../../support/mill.ts'
import { useBrowser } from './fixture.ts'
import { serve } from './serve.ts'
import { charge, fail, orders } from './shop.ts'

const { show, open, onCleanup } = useBrowser()
const SOON = { timeout: 20_000 }

test('a dead job that was retried elsewhere shows its new state, also on an open page', async () => {
  const { mill, page, go, sql } = await show()
  const id = (await mill.enqueueMany(charge, orders(1)))[0]?.id ?? ''
  await fail(mill, 1, 'card declined')
  await sql.query(`update finished set finished_at = finished_at - interval '1 hour'`)
  const title = () => page.title()
  await go(`/jobs/${id}`)
  await expect.poll(title).toContain('dead')
  await go('/workers')
  await mill.jobs.retry(id)
  await go(`/jobs/${id}`)
  await expect.poll(title, SOON).toContain('due')
  await fail(mill, 1, 'card declined')
  await expect.poll(title, SOON).toContain('dead')
  await mill.jobs.retry(id)
  await expect.poll(title, SOON).toContain('due')
})

test('an action shows its result although a poll was in flight', async () => {
  const { mill, page, go } = await show()
  const id = (await mill.enqueueMany(charge, orders(1), { delay: '1h' }))[0]?.id ?? ''
  await go(`/jobs/${id}`)
  using held = gate()
  await page.route(
    (url) => url.pathname.endsWith(`/api/jobs/${id}`),
    async (route) => {
      const response = await route.fetch()
      await held.enter('poll')
      await route.fulfill({ response }).catch(() => undefined)
    },
    { times: 1 },
  )
  await expect.poll(() => held.now, SOON).toBe(1)
  await page.getByRole('switch', { name: 'Auto-refresh' }).click()
  await page.getByRole('button', { name: 'Run now', exact: true }).click()
  await expect.poll(() => page.title(), SOON).toContain('due')
})

test('a server that hangs gets a banner, and the page recovers by itself', async () => {
  const { page, go } = await show()
  await go('/locks')
  await page.route('**/api/locks', () => undefined)
  const banner = page.getByRole('alert')
  await expect
    .poll(() => banner.allInnerTexts(), { timeout: 30_000 })
    .toEqual([expect.stringMatching(/^Not updated since .*server is not responding/)])
  await page.unroute('**/api/locks')
  await banner.waitFor({ state: 'detached' })
})

test('a part of a page that cannot be refreshed says so', async () => {
  const { page, go } = await show({ fill: (mill) => mill.enqueueMany(charge, orders(1)) })
  await go('/queues/billing')
  await page.route('**/api/workers', (route) => route.abort())
  await page.getByText(/^A part of this page was not updated since/).waitFor()
  await page.unroute('**/api/workers')
  await expect.poll(() => page.getByRole('alert').count(), SOON).toBe(0)
})

test('behind a load balancer, the next read shows an action of another process', async () => {
  const { mill, close } = await manualSetup()
  onCleanup(close)
  await mill.enqueueMany(charge, orders(1))
  const reader = dashboard(mill, { access: () => 'operate' })
  const writer = dashboard(mill, { access: () => 'operate' })
  const server = await serve((request, response) => {
    void (request.url === '/api/queues/pause' ? writer : reader).node(request, response)
  })
  onCleanup(server.close)
  // The clock stands still, so no cached response expires by itself.
  const page = await open(`${server.origin}/?page=queues&id=billing`)
  await page.getByRole('button', { name: 'Pause queue' }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Pause queue' }).click()
  const resume = page.getByRole('main').getByRole('button', { name: 'Resume queue' })
  await expect.poll(() => resume.count(), SOON).toBeGreaterThan(0)
})
