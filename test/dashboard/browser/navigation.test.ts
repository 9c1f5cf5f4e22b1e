import { expect, test } from 'vitest'
import { gate } from '../../support/gate.ts'
import { useBrowser } from './fixture.ts'
import { charge, fail, orders } from './shop.ts'

const { show } = useBrowser()

test('Back and a reload return to the same place in a list that has to load first', async () => {
  const { page } = await show({
    at: '/jobs?state=dead',
    async fill(mill) {
      await mill.enqueueMany(charge, orders(50))
      await fail(mill, 50, 'card declined')
    },
    browser: { viewport: { width: 1280, height: 500 } },
  })
  const link = page.getByRole('link', { name: 'charge-card' }).nth(30)
  await link.hover()
  const top = await page.evaluate('scrollY')
  expect(top).toBeGreaterThan(500)
  await link.click()
  await page.getByRole('button', { name: 'Retry', exact: true }).click()
  await expect.poll(() => page.title()).toContain('due')

  {
    using held = gate()
    await page.route('**/api/jobs/query', async (route) => {
      await held.enter('list')
      await route.continue()
    })
    await page.goBack()
    await expect.poll(() => page.title()).toMatch(/^Jobs/)
  }
  await expect.poll(() => page.evaluate('scrollY')).toBe(top)
  await page.reload()
  await expect.poll(() => page.evaluate('scrollY')).toBe(top)
})

test('Back closes a dialog, and finds the row that was open', async () => {
  const { page } = await show({
    at: '/failures',
    async fill(mill) {
      await mill.enqueueMany(charge, orders(3))
      await fail(mill, 2, 'card declined')
      await fail(mill, 1, 'bank is down')
    },
  })
  const row = page.getByRole('row', { name: 'bank is down' }).locator('[aria-expanded]')
  await row.click()
  await page.getByRole('banner').getByRole('link', { name: 'Jobs' }).click()
  await page.getByRole('button', { name: 'Enqueue' }).click()
  await page.getByRole('dialog').waitFor()
  await page.goBack()
  await page.getByRole('dialog').waitFor({ state: 'detached' })
  expect(await row.getAttribute('aria-expanded')).toBe('true')
})

test('after an outage, one click on Try again removes the banner', async () => {
  const { page } = await show({ at: '/locks' })
  await page.locator('.live time').waitFor()
  await page.getByRole('banner').getByText('shop').waitFor()
  const refresh = page.getByRole('switch', { name: 'Auto-refresh' })
  await refresh.click()
  await page.route('**/api/*', (route) => route.abort())
  // Switching it on and off reads everything once. While it is off, nothing is retried by itself.
  const failed = ['locks', 'session'].map((name) =>
    page.waitForEvent('requestfailed', (request) => request.url().includes(`/api/${name}`)),
  )
  await refresh.dblclick()
  await Promise.all(failed)
  await page.unrouteAll()
  await page.getByRole('button', { name: 'Try again' }).click()
  await expect.poll(() => page.getByRole('alert').count()).toBe(0)
})
