import type { Mill } from 'millrace'
import type { Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { useBrowser } from './fixture.ts'
import { charge, fail, orders } from './shop.ts'

const { show, open } = useBrowser()

const SELECT_ALL = { name: 'Select all matching jobs' }

function shownIds(page: Page): Promise<readonly string[]> {
  return page.locator('.job-id').allTextContents()
}

async function rows(page: Page, count: number): Promise<void> {
  await expect.poll(() => page.locator('.jobs:not(.old) .job-id').count()).toBe(count)
}

async function alertText(page: Page): Promise<string> {
  return (await page.getByRole('alert').allInnerTexts()).join()
}

/** Waits until the page has rendered another response. */
async function refreshed(page: Page): Promise<void> {
  const updatedAt = (): Promise<string | null> =>
    page.locator('.live time').getAttribute('datetime')
  const before = await updatedAt()
  await expect.poll(updatedAt).not.toBe(before)
}

async function addTwoCauses(mill: Mill): Promise<void> {
  await mill.enqueueMany(charge, orders(55))
  await fail(mill, 53, 'card declined')
  await fail(mill, 2, 'timeout')
}

test('a copied link says that it has lost its cause, and offers no action on all jobs', async () => {
  const { page, address } = await show({ at: '/failures', fill: addTwoCauses })
  const href = await page.getByRole('link', { name: 'Show the dead jobs' }).getAttribute('href')
  const copy = await open(`${address}${href}`)
  await rows(copy, 50)
  expect(await alertText(copy)).toContain('This link has lost its filter by error')
  await copy.getByRole('button', { name: 'Older' }).click()
  await rows(copy, 5)
  expect(await alertText(copy)).toContain('lost its filter')
  expect(await copy.getByRole('button', SELECT_ALL).count()).toBe(0)
  await copy.getByRole('button', { name: 'Continue' }).click()
  await copy.getByRole('button', SELECT_ALL).waitFor()
  expect(await alertText(copy)).toBe('')
})

test('a search survives a reload, and a copy of its URL says that it has lost the text', async () => {
  const { page } = await show({ at: '/jobs', fill: (mill) => mill.enqueueMany(charge, orders(3)) })
  await page.getByLabel('Search jobs').fill('ord_2')
  await page.keyboard.press('Enter')
  await rows(page, 1)
  await page.reload()
  await rows(page, 1)
  expect(await alertText(page)).toBe('')
  expect(page.url()).not.toContain('ord_2')
  const copy = await open(page.url())
  await rows(copy, 3)
  expect(await alertText(copy)).toContain('lost its filter by search text')
})

test('all due jobs of a queue can be reached', async () => {
  const { page } = await show({
    at: '/jobs?state=due&queue=billing',
    fill: (mill) => mill.enqueueMany(charge, orders(103)),
  })
  await rows(page, 50)
  const older = page.getByRole('button', { name: 'Older' })
  expect(await older.count()).toBe(1)
  const seen = new Set(await shownIds(page))
  for (const count of [50, 3]) {
    await older.click()
    await expect.poll(async () => (await shownIds(page)).some((id) => seen.has(id))).toBe(false)
    await rows(page, count)
    for (const id of await shownIds(page)) seen.add(id)
  }
  expect(seen.size).toBe(103)
})

test('a page of a longer list shows no false total', async () => {
  const { page } = await show({
    at: '/jobs?kind=charge-card',
    fill: (mill) => mill.enqueueMany(charge, orders(57)),
  })
  await rows(page, 50)
  expect(await page.locator('.list-end').innerText()).not.toMatch(/\d/)
  await page.getByRole('button', { name: 'Older' }).click()
  await rows(page, 7)
  expect(await page.locator('.list-end').innerText()).not.toMatch(/\d/)
})

test('a filter from a link is visible, and one that is not understood is named', async () => {
  const { page, go } = await show({
    at: '/jobs?ended=2020-01-01T00:00:00.000Z',
    fill: addTwoCauses,
  })
  await rows(page, 50)
  expect(await page.locator('.filters').innerText()).toContain('ended after 2020-01-01')
  for (const [list, parameter] of [
    ['jobs?kind=charge-card&', 'state=pending'],
    ['jobs?kind=charge-card&', 'state=Dead'],
    ['jobs?state=dead&', 'state=due'],
    ['jobs?state=dead&', 'from=yesterday'],
    ['jobs?state=dead&', 'constructor=1'],
    ['workers?', 'status=Lost'],
    ['failures?', 'queue=mail'],
    ['audit?', 'who=ada'],
  ]) {
    await go(`/${list}${parameter}`)
    await page.getByText(`Not understood, and ignored: ${parameter}.`).waitFor()
    expect(await page.getByRole('button', SELECT_ALL).count()).toBe(0)
  }
  await go('/failures?last=2h')
  await expect.poll(() => page.getByRole('combobox', { name: 'Last' }).inputValue()).toBe('2h')
})

test('text that is typed in a filter survives a refresh', async () => {
  const { page } = await show({ at: '/jobs', fill: (mill) => mill.enqueueMany(charge, orders(1)) })
  await rows(page, 1)
  const key = page.getByRole('searchbox', { name: 'Key' })
  await key.pressSequentially('order-')
  await refreshed(page)
  expect(await key.inputValue()).toBe('order-')
})

test('a time can be typed digit by digit across a refresh', async () => {
  const { page } = await show({
    at: '/jobs?from=2090-01-02T03:04:05.000Z',
    fill: (mill) => mill.enqueueMany(charge, orders(1)),
    browser: { locale: 'en-US' },
  })
  await rows(page, 1)
  await page.getByLabel('Go to').focus()
  await page.keyboard.press('Tab')
  await page.keyboard.press('Tab')
  await page.keyboard.type('20')
  await refreshed(page)
  await page.keyboard.type('95')
  expect(await page.getByLabel('Go to').inputValue()).toBe('2095-01-02T03:04:05')
  await page.getByRole('button', { name: 'created before 2095-01-02 03:04:05 UTC' }).click()
  await expect.poll(() => page.getByLabel('Go to').inputValue()).toBe('')
})

test('Back returns to the same place in the list', async () => {
  const { page } = await show({ at: '/jobs', fill: (mill) => mill.enqueueMany(charge, orders(50)) })
  const link = page.getByRole('link', { name: 'charge-card' }).nth(45)
  await link.hover()
  const top = await page.evaluate('scrollY')
  expect(top).toBeGreaterThan(500)
  await link.click()
  await page.locator('pre.json').waitFor()
  await page.goBack()
  await expect.poll(() => page.evaluate('scrollY')).toBe(top)
})
