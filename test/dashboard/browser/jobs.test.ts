import { defineJob } from 'millrace'
import type { Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { gate } from '../../support/gate.ts'
import { useBrowser } from './fixture.ts'
import { charge, fail, orders } from './shop.ts'

const { show } = useBrowser()
const mail = defineJob('send-receipt', { queue: 'mail' })

/** Waits until the list has this many rows. */
async function rows(page: Page, count: number): Promise<void> {
  const all = page.getByRole('table', { name: 'Jobs' }).locator('tbody tr:not(.blank)')
  await expect.poll(() => all.count()).toBe(count)
}

test('filters take effect one by one, and can be removed again', async () => {
  const { page } = await show({
    at: '/jobs',
    async fill(mill) {
      await mill.enqueueMany(charge, orders(3))
      await fail(mill, 1, 'card declined')
      await mill.enqueue(mail)
    },
  })
  // The field has this role once the page has kinds to suggest.
  const kind = page.getByRole('combobox', { name: 'Kind', exact: true })
  await rows(page, 4)
  await kind.fill('charge-card')
  await kind.press('Enter')
  await rows(page, 3)
  await page.getByRole('combobox', { name: 'State' }).selectOption('Dead')
  await rows(page, 1)
  await page.getByText('Error: card declined').waitFor()
  await page.getByRole('combobox', { name: 'State' }).selectOption('Running')
  await page.getByText('No job matches.').waitFor()
  await page.getByRole('button', { name: 'of kind charge-card ×' }).click()
  await page.getByRole('button', { name: 'running ×' }).click()
  await rows(page, 4)
  await page.getByLabel('Search jobs').fill('ord_2')
  await page.getByLabel('Search jobs').press('Enter')
  await rows(page, 1)
  await page.goBack()
  await rows(page, 4)
  expect(await page.getByLabel('Search jobs').inputValue()).toBe('')
})

test('the header search finds a job by its id and by text in its input', async () => {
  const { mill, page } = await show()
  const { id } = await mill.enqueue(charge, { order: 'ord_7', amount: 1 })
  await mill.enqueue(charge, { order: 'ord_8', amount: 1 })
  const search = page.getByRole('combobox', { name: 'Find' })
  await page.keyboard.press('/')
  await search.fill(id.toLowerCase())
  await search.press('Enter')
  await page.locator('pre.json', { hasText: 'ord_7' }).waitFor()
  await search.fill('ord_8')
  await page.getByRole('option', { name: 'Search jobs for ord_8' }).click()
  await rows(page, 1)
  expect(page.url()).not.toContain('ord_8')
})

test('pages go to older jobs and back, even after a second click while a page loads', async () => {
  const { page } = await show({
    at: '/jobs',
    fill: (mill) => mill.enqueueMany(charge, orders(120)),
  })
  await rows(page, 50)
  using responses = gate()
  await page.route('**/api/jobs/query', async (route) => {
    await responses.enter('page')
    await route.continue()
  })
  await page.getByRole('button', { name: 'Older' }).click()
  await expect.poll(() => page.getByRole('button', { name: 'Newer' }).count()).toBe(1)
  await page.keyboard.press(']')
  responses.open()
  await page.getByRole('button', { name: 'Older', disabled: false }).waitFor()
  await page.keyboard.press(']')
  await rows(page, 20)
  await page.keyboard.press('[')
  await rows(page, 50)
  await page.getByRole('button', { name: 'Newer' }).click()
  await expect.poll(() => page.getByRole('button', { name: 'Newer' }).count()).toBe(0)
  await rows(page, 50)
})

test('rows are updated, and stay in place under the pointer; the auto-refresh switch stops that', async () => {
  const { mill, page } = await show({
    at: '/jobs',
    fill: (mill) => mill.enqueue(charge, { order: '', amount: 1 }),
  })
  await rows(page, 1)
  await fail(mill, 1, 'card declined')
  await page.getByText('Error: card declined').waitFor()
  await page.getByText('Error: card declined').hover()
  await mill.enqueue(charge, { order: '', amount: 2 })
  await page.getByText('1 more job when the pointer leaves the list').waitFor()
  await rows(page, 1)
  await page.mouse.move(0, 0)
  await rows(page, 2)

  // From here on the test controls the page's clock.
  await page.clock.install()
  await page.reload()
  await rows(page, 2)
  await page.getByRole('switch', { name: 'Auto-refresh' }).click()
  await page.getByText('As of').waitFor()
  const requests: string[] = []
  page.on('request', (request) => requests.push(request.url()))
  await page.clock.runFor(60_000)
  expect(requests).toEqual([])
  await page.getByRole('switch', { name: 'Auto-refresh' }).click()
  const next = page.waitForRequest(/api/)
  await page.clock.runFor(10_000)
  await next
})
