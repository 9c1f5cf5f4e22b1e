import axe from 'axe-core'
import { defineJob, typed } from 'millrace'
import type { Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { gate } from '../../support/gate.ts'
import { startFlow, untilSuspended } from '../../workflows/flows.ts'
import { findProblems } from './every-page.ts'
import { useBrowser } from './fixture.ts'
import { HOSTILE } from './hostile.ts'
import { charge, fail, orders } from './shop.ts'

const { show } = useBrowser()
const sync = defineJob('sync', { input: typed<unknown>() })

async function rows(page: Page, count: number): Promise<void> {
  const all = page.getByRole('table', { name: 'Jobs' }).locator('tbody tr:not(.blank)')
  await expect.poll(() => all.count()).toBe(count)
}

async function search(page: Page, text: string): Promise<void> {
  await page.getByLabel('Search jobs').fill(text)
  await page.keyboard.press('Enter')
}

test('a job is found by keyboard from any page, and its row has its id, key and input', async () => {
  const { mill, page, go } = await show()
  const { id } = await mill.enqueue(sync, { orderId: 4711, token: 't0p' }, { dedup: 'shop-a' })
  await mill.enqueue(sync, { orderId: 47110 })
  await go('/')
  await page.keyboard.press('/')
  await page.keyboard.type('orderId=4711')
  await page.keyboard.press('Enter')
  await page.getByText('Jobs with an input in which orderId is “4711”').waitFor()
  await rows(page, 1)
  const row = await page.getByRole('row', { name: id }).innerText()
  expect(row).toContain(id)
  expect(row).toContain('shop-a {"orderId":4711,"token":"hidden"}')
  expect(await page.getByLabel('Search jobs').inputValue()).toBe('orderId=4711')
  expect(page.url()).not.toContain('4711')
})

test('a new search covers all states, and a bulk action takes exactly its jobs', async () => {
  const { mill, page } = await show({
    at: '/jobs?state=dead',
    async fill(mill) {
      await mill.enqueueMany(charge, orders(1))
      await fail(mill, 1, 'declined')
      await mill.enqueueMany(sync, [
        { customerId: 7 },
        { customerId: 70 },
        { to: { customerId: 7 } },
      ])
    },
  })
  await rows(page, 1)
  await search(page, '"customerId": 7,')
  await rows(page, 2)
  await page.getByRole('checkbox', { name: 'Select sync' }).first().check()
  await page.getByRole('button', { name: 'Select all matching jobs' }).click()
  await page.getByRole('button', { name: 'Cancel', exact: true }).click()
  await page.getByRole('button', { name: 'Cancel 2 jobs' }).click()
  await page.getByText('2 jobs were cancelled.').waitFor()
  expect((await mill.jobs.list({ state: 'pending' }).page()).items).toMatchObject([
    { input: { customerId: 70 } },
  ])
})

test('a long search goes on by itself, and can be stopped and continued', async () => {
  const { page, go } = await show({ fill: (mill) => mill.enqueueMany(charge, orders(3)) })
  await go('/jobs')
  using third = gate()
  let searches = 0
  // Each response has one job, as if its time had run out.
  await page.route('**/api/jobs/query', async (route) => {
    const body: object = route.request().postDataJSON()
    if ('search' in body) searches += 1
    if (searches === 3) await third.enter('request')
    await route.continue({ postData: { ...body, limit: 1 } }).catch(() => undefined)
  })
  await search(page, 'ord_')
  await page.getByText('Searching: 2 jobs searched').waitFor()
  await page.getByRole('progressbar', { name: 'Search' }).waitFor()
  await page.getByRole('button', { name: 'Stop' }).press('Enter')
  await page.getByText('Stopped: 2 jobs searched').waitFor()
  await rows(page, 2)
  third.open()
  // The button keeps the focus.
  await page.keyboard.press('Enter')
  await page.getByText('3 jobs match.').waitFor()
  expect(await page.getByRole('progressbar').count()).toBe(0)
  await rows(page, 3)
})

test('an empty result says what was searched, and an unknown id can be searched in inputs', async () => {
  const order = '01KD5ZM0G4T8Q3V6W9X2Y5Z7AB'
  const { page } = await show({ at: '/jobs', fill: (mill) => mill.enqueue(sync, { order }) })
  await rows(page, 1)
  await search(page, 'order=1')
  await page.getByText('Searched 1 job. Hidden values never match.').waitFor()
  await search(page, order)
  await page.getByRole('button', { name: 'Search keys and inputs for it' }).click()
  await rows(page, 1)
  expect(await page.getByLabel('Search jobs').inputValue()).toBe(`text: ${order}`)
})

test('a read-only viewer finds ids, sees what a workflow waits for, and sees no input', async () => {
  const at = await show({ access: () => 'view' })
  const { page } = at
  await at.mill.enqueue(sync, { name: 'Ada' }, { dedup: 'ada' })
  const id = await startFlow(at.mill, (run) =>
    Promise.race([run.waitFor('go'), run.sleep('deadline', '3d')]),
  )
  await untilSuspended(at.sql, id)
  await at.go('/jobs')
  await page.getByText(/^Waiting for the signal “go”, the sleep “deadline” until/).waitFor()
  expect(await page.getByRole('table', { name: 'Jobs' }).innerText()).not.toMatch(/\bada\b/i)
  await search(page, id.toLowerCase())
  await rows(page, 1)
  await search(page, 'Ada')
  await page.getByText('You may not search in inputs and keys.').waitFor()
  await rows(page, 0)
  await search(page, '')
  await rows(page, 2)
})

test.each([375, 1280])(
  'hostile keys, inputs and searches stay text at a width of %i',
  async (width) => {
    const { mill, page, go } = await show({ browser: { viewport: { width, height: 800 } } })
    for (const text of HOSTILE) await mill.enqueue(sync, { text }, { dedup: text })
    await go('/jobs')
    await page.evaluate(axe.source)
    expect(await findProblems(page)).toEqual([])
    for (const text of HOSTILE) {
      await search(page, `text: ${text}`)
      await page.locator('.understood', { hasText: text.slice(1, 8) }).waitFor()
      await rows(page, 1)
    }
    await search(page, HOSTILE.join(''))
    await page.getByText('No job matches.').waitFor()
    expect(await findProblems(page)).toEqual([])
  },
)
