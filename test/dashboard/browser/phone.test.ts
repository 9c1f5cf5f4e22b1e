import { defineJob, defineOutbox, GiveUp, typed } from 'millrace'
import type { Locator } from 'playwright-core'
import { expect, test } from 'vitest'
import { until } from '../../support/until.ts'
import { useBrowser } from './fixture.ts'
import { charge, fail, orders } from './shop.ts'

const { show } = useBrowser()
const PHONE = { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true }
const LONG = 'customer-notifications.transactional.europe-west-priority-retry-lane'

async function expectWhole(name: Locator): Promise<void> {
  const { x = 0, width = 0 } = (await name.boundingBox()) ?? {}
  expect(width).toBeGreaterThan(20)
  expect(x + width).toBeLessThanOrEqual(PHONE.viewport.width)
  expect(await name.evaluate((each) => each.scrollWidth <= each.clientWidth)).toBe(true)
}

test('the filters that apply are visible, and the others are folded', async () => {
  const { page } = await show({ at: '/jobs?state=dead&queue=billing', browser: PHONE })
  const shown = (): Promise<string[]> => page.locator('.filters label:visible').allTextContents()
  await expect.poll(shown).toEqual([expect.stringMatching(/^State/), 'Queue'])
  const queue = page.locator('.filters').getByLabel('Queue')
  await queue.fill('')
  expect(await queue.isVisible()).toBe(true)
  await queue.blur()
  await page.getByRole('button', { name: 'Filters (1)' }).tap()
  await expect.poll(shown).toHaveLength(6)
})

test('the reason for a pause leaves room for the name of its schedule', async () => {
  const { page } = await show({
    at: '/schedules',
    browser: PHONE,
    async fill(mill) {
      await mill.schedule('nightly', { every: '1d', kind: defineJob('report') })
      await mill.schedules.pause('nightly', { by: 'ada', why: `Wait for ${LONG}` })
    },
  })
  await page.getByText(LONG).waitFor()
  const name = page.locator('.schedules .k .name')
  expect(await name.isVisible()).toBe(true)
  await expectWhole(name)
})

test('long names can be read to their end, and hide no other name', async () => {
  const kind = defineJob('sync', { queue: LONG })
  const hooks = defineOutbox('hooks', { message: typed<string>(), key: () => LONG, onDead: 'halt' })
  const { page, go } = await show({
    browser: PHONE,
    async fill(mill) {
      await mill.enqueue(kind, undefined, { delay: '1h' })
      await mill.send(hooks, 'paid')
      await mill
        .worker()
        .handle(kind, () => undefined)
        .deliver(hooks, () => Promise.reject(new GiveUp('gone')))
        .start()
      await until(async () => (await mill.outboxes.halted()).length === 1)
    },
  })
  const names = page.locator('main .name')
  for (const path of ['/', '/queues', '/workers', '/outboxes', '/kinds']) {
    await go(path)
    await expectWhole(names.filter({ hasText: LONG }).first())
  }
  await expectWhole(names.filter({ hasText: 'sync' }))
  await go('/outboxes')
  await page.getByRole('button', { name: 'Skip' }).tap()
  expect(await page.getByRole('dialog').innerText()).toContain(LONG)
  await expectWhole(page.getByRole('dialog').getByText(LONG))
})

test('the overview shows the dead jobs of a queue, and no zeros', async () => {
  const { page } = await show({
    browser: PHONE,
    async fill(mill) {
      await mill.enqueueMany(charge, orders(3))
      await fail(mill, 3, 'card declined')
    },
  })
  await expect.poll(() => page.locator('[data-label]:visible').allInnerTexts()).toEqual(['3'])
  expect(await page.locator('[data-label=dead]').isVisible()).toBe(true)
})

test('a notice does not cover the actions of a new selection', async () => {
  const { page, go } = await show({
    at: '/queues/billing',
    browser: PHONE,
    fill: (mill) => mill.enqueueMany(charge, orders(3)),
  })
  await page.getByRole('button', { name: 'Pause queue' }).tap()
  await page.getByRole('dialog').getByRole('button', { name: 'Pause queue' }).tap()
  // The notice stays while the pointer is on it.
  await page.locator('.notice').hover()
  await go('/jobs')
  await page.locator('tbody').getByRole('checkbox').first().tap()
  const { y = Infinity, height = 0 } = (await page.locator('.notice').boundingBox()) ?? {}
  expect((await page.locator('.selection').boundingBox())?.y).toBeGreaterThan(y + height)
})

test('the text of the JSON editor is too large to make a phone zoom in', async () => {
  const { page } = await show({ at: '/jobs', browser: PHONE })
  await page.getByRole('button', { name: 'Enqueue a job' }).tap()
  await page.getByLabel('Input as JSON').waitFor()
  const size = await page.evaluate("getComputedStyle(document.querySelector('textarea')).fontSize")
  expect(size).toBe('16px')
})
