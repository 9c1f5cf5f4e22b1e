import axe from 'axe-core'
import { defineJob } from 'millrace'
import type { Locator, Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { gate } from '../../support/gate.ts'
import { findProblems } from './every-page.ts'
import { useBrowser } from './fixture.ts'
import type { OpenDashboard, ShowOptions } from './fixture.ts'
import { HOSTILE } from './hostile.ts'

const { show } = useBrowser()

/** Opens `at` with the same counts for each pair, three days ago. Their waits are from an older release. */
async function showCounts(
  at: string,
  pairs: readonly (readonly [queue: string, kind: string, completed: number])[],
  options: ShowOptions = {},
): Promise<OpenDashboard> {
  const board = await show({ at: '/locks', ...options })
  for (const pair of pairs) {
    await board.sql.query(
      `insert into rollups (at, queue, kind, enqueued, completed, failed, waits)
       values (now() - interval '3 days', $1, $2, 1, $3, 2, '{0,0,0,0,0,0,0,0,5,0,0,0,0,0,0,0,0}')`,
      [...pair],
    )
  }
  await board.go(at)
  return board
}

const SHOP = [
  ['mail', 'letter', 1_000],
  ['mail', 'parcel', 200],
  ['media', 'resize', 30],
] as const

const chart = (page: Page, title: string): Locator =>
  page.getByRole('region', { name: `${title} chart` })

const select = (page: Page, name: string): Locator =>
  page.getByRole('main').getByRole('combobox', { name })

const shows = (locator: Locator, text: string): Promise<void> =>
  expect.poll(() => locator.innerText()).toContain(text)

test('a read-only viewer chooses a range, a queue and a kind, which a reload keeps', async () => {
  const { page } = await showCounts('/', SHOP, { access: () => 'view' })
  const throughput = chart(page, 'Throughput')
  await shows(throughput, 'No job was enqueued or completed in the last hour.')
  await page.getByRole('button', { name: '7d' }).click()
  await shows(throughput, 'Completed 1,230')
  await select(page, 'Queue').selectOption('mail')
  await shows(throughput, 'Completed 1,200')
  await select(page, 'Kind').selectOption('parcel')
  expect(new URL(page.url()).search).toBe('?page=overview&last=7d&queue=mail&kind=parcel')
  await page.reload()
  await shows(throughput, 'Completed 200')
  await shows(chart(page, 'Failures'), 'Failed runs 2')
  await shows(chart(page, 'Wait time'), 'p95 peak roughly 2.5 s')
  await shows(chart(page, 'Backlog'), 'No worker counted the due jobs in the last 7 days.')
  // That queue has no such kind.
  await select(page, 'Queue').selectOption('media')
  await shows(throughput, 'Completed 30')
})

test('the overview does not say "No jobs yet" before it has read the older counts', async () => {
  const { page } = await showCounts('/?last=7d', SHOP)
  using response = gate()
  await page.route('**/api/charts/kinds', async (route) => {
    await response.enter('kinds')
    await route.continue().catch(() => undefined)
  })
  await page.reload()
  await page.locator('.live time').waitFor()
  expect(await page.getByText('No jobs yet').count()).toBe(0)
  await shows(chart(page, 'Throughput'), 'Completed 1,230')
})

test('the row of a kind links to its charts, with the backlog that a worker counted', async () => {
  const { page, mill, go } = await show({
    at: '/locks',
    async fill(mill) {
      await mill.enqueueMany(defineJob('letter', { queue: 'mail' }), [undefined, undefined])
      await mill.enqueue(defineJob('parcel', { queue: 'mail' }))
    },
  })
  await mill
    .worker()
    .handle(defineJob('other'), () => undefined)
    .start()
  await expect
    .poll(async () => (await mill.jobs.timeSeries()).steps.some(({ backlog }) => backlog !== null))
    .toBe(true)
  await go('/queues')
  await page.getByRole('row', { name: 'letter' }).getByRole('link', { name: 'Charts' }).click()
  await shows(chart(page, 'Backlog'), 'Due jobs highest sample 2')
  await shows(chart(page, 'Backlog'), 'A gap has no sample.')
  await select(page, 'Kind').selectOption('All kinds')
  await shows(chart(page, 'Backlog'), 'Due jobs highest sample 3')
})

test('the keys and the pointer move a tooltip, whose values a screen reader gets too', async () => {
  const { page } = await showCounts('/?last=90d', SHOP)
  const slider = page.getByRole('slider', { name: 'Throughput' })
  const tooltip = slider.locator('.tooltip')
  await slider.waitFor()
  await page.getByRole('button', { name: 'Show as tables' }).focus()
  await page.keyboard.press('Tab')
  await shows(tooltip, '00:00 – now')
  // The day may have ended since the counts were stored.
  for (let days = 0; days < 4 && !(await tooltip.innerText()).includes('1,230'); days += 1)
    await page.keyboard.press('ArrowLeft')
  expect(await slider.getAttribute('aria-valuetext')).toMatch(/00:00: Completed 1,230, Enqueued 3$/)
  await page.keyboard.press('Home')
  await expect.poll(() => slider.getAttribute('aria-valuenow')).toBe('0')
  await page.keyboard.press('Escape')
  await expect.poll(() => tooltip.count()).toBe(0)
  const { width = 0 } = (await slider.boundingBox()) ?? {}
  await slider.hover({ position: { x: (width * 30.5) / 90, y: 20 } })
  await expect.poll(() => slider.getAttribute('aria-valuenow')).toBe('30')

  await page.getByRole('button', { name: 'Show as tables' }).press('Enter')
  await shows(page.getByRole('table', { name: 'Throughput' }), '1,230')
})

test('charts follow the theme, the time zone and the width of the window', async () => {
  const { page } = await showCounts('/?last=90d', SHOP, { browser: { timezoneId: 'Asia/Kolkata' } })
  const canvas = chart(page, 'Throughput').locator('canvas')
  await canvas.waitFor()
  const pixels = (): Promise<string> =>
    page.evaluate(`document.querySelector('canvas').toDataURL()`)
  const light = await pixels()
  await page.emulateMedia({ colorScheme: 'dark' })
  await expect.poll(async () => (await pixels()) === light).toBe(false)
  await page.getByRole('button', { name: 'Light' }).click()
  await expect.poll(async () => (await pixels()) === light).toBe(true)
  await page.getByRole('button', { name: 'Local' }).click()
  await expect.poll(async () => (await pixels()) === light).toBe(false)
  const slider = page.getByRole('slider', { name: 'Throughput' })
  expect(await slider.getAttribute('aria-valuetext')).toContain('05:30 – now')
  await page.setViewportSize({ width: 360, height: 800 })
  await expect.poll(async () => (await canvas.boundingBox())?.width).toBeLessThan(360)
})

test('hostile names stay text, and tooltips and tables fit a phone', async () => {
  const { page } = await showCounts(
    '/?last=7d',
    HOSTILE.map((name, index) => [name, name, 7_001 + index]),
    { browser: { viewport: { width: 360, height: 800 }, hasTouch: true } },
  )
  await page.evaluate(axe.source)
  for (const [index, name] of HOSTILE.entries()) {
    await select(page, 'Queue').selectOption({ value: name })
    await select(page, 'Kind').selectOption({ value: name })
    await shows(chart(page, 'Throughput'), `Completed 7,00${index + 1}`)
  }
  const slider = page.getByRole('slider', { name: 'Wait time' })
  for (const x of [5, 110, 135, 220]) {
    await slider.tap({ position: { x, y: 20 } })
    const { x: left = -1, width = 0 } = (await slider.locator('.tooltip').boundingBox()) ?? {}
    expect([left >= 0, left + width <= 360]).toEqual([true, true])
  }
  expect(await findProblems(page)).toEqual([])
  await page.getByRole('button', { name: 'Show as tables' }).tap()
  expect(await findProblems(page)).toEqual([])
})

test('a link with an unknown range shows the last hour, and one with a bad name says why', async () => {
  const { page, go } = await showCounts('/?last=forever&kind=gone', SHOP)
  await shows(chart(page, 'Failures'), 'Nothing failed in the last hour.')
  expect(await select(page, 'Kind').inputValue()).toBe('gone')
  await go('/?kind=%20')
  await shows(page.locator('.charts'), 'The charts could not be loaded')
})
