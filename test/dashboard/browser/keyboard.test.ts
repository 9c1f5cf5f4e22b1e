import { defineJob } from 'millrace'
import type { Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { useBrowser } from './fixture.ts'
import { charge, fail, orders } from './shop.ts'

const { show, onCleanup } = useBrowser()

/** Presses Tab until the focus is on the control with this text, and then Enter. */
async function press(page: Page, text: string): Promise<void> {
  await page.getByText(text, { exact: true }).filter({ visible: true }).first().waitFor()
  const seen: string[] = []
  for (let at = 0; at < 100; at += 1) {
    await page.keyboard.press('Tab')
    const name = await page.evaluate<string>('document.activeElement.innerText ?? ""')
    if (name.trim() === text) return page.keyboard.press('Enter')
    seen.push(name)
  }
  throw new Error(`Tab did not reach "${text}", but ${seen.join(', ')}`)
}

test('jobs are found, selected, cancelled and retried with the keyboard alone', async () => {
  const { mill, page } = await show({ fill: (mill) => mill.enqueueMany(charge, orders(3)) })
  const { keyboard } = page
  await page.getByRole('table', { name: 'Queues' }).getByText('charge-card').waitFor()
  await keyboard.press('2')
  await page.getByText('3 jobs match.').waitFor()
  await keyboard.press('j')
  await keyboard.press('x')
  await keyboard.press('j')
  await keyboard.press('x')
  await page.getByText('2 jobs selected').waitFor()
  await keyboard.press('c')
  await page.getByRole('dialog', { name: 'Cancel 2 jobs' }).waitFor()
  await press(page, 'Cancel 2 jobs')
  await page.getByText('2 jobs were cancelled.').waitFor()
  await keyboard.press('Escape')
  await page.getByRole('dialog').waitFor({ state: 'detached' })
  await keyboard.press('Escape')
  await page.getByText('2 jobs selected').waitFor({ state: 'detached' })
  // The focus is back in the row where it was.
  await keyboard.press('Enter')
  await page.getByText('It was cancelled at').waitFor()
  await keyboard.press('r')
  await page.getByText('charge-card is due as before.').waitFor()
  expect((await mill.jobs.stats()).total.due.value).toBe(2)
})

test('every other action works with Tab and Enter', async () => {
  const report = defineJob('report')
  const { mill, page } = await show({
    at: '/failures',
    async fill(mill) {
      await mill.enqueueMany(charge, orders(2))
      await fail(mill, 2, 'card declined')
      await mill.schedule('nightly', { cron: '30 2 * * *', kind: report })
      const lock = await mill.lock('import', { ttl: '10m' })
      onCleanup(() => lock?.release())
    },
  })
  await press(page, 'Retry 2 dead jobs')
  await page.getByRole('dialog', { name: 'Retry 2 jobs' }).waitFor()
  await press(page, 'Retry 2 jobs')
  await page.getByText('2 jobs were retried.').waitFor()
  await press(page, 'Close')

  await page.keyboard.press('4')
  await press(page, 'billing')
  await page.getByRole('heading', { name: 'billing' }).waitFor()
  await press(page, 'Pause queue')
  await page.keyboard.type('the bank is closed')
  await page.keyboard.press('Enter')
  await page.getByText('The queue billing was paused.').waitFor()

  await page.keyboard.press('6')
  await press(page, 'nightly')
  await press(page, 'Run now')
  await page.getByText('nightly enqueued a job.').waitFor()

  await page.keyboard.press('8')
  await press(page, 'Release')
  await press(page, 'Release the lock')
  await page.getByText('The lock import was released.').waitFor()
  expect(await mill.locks.list()).toEqual([])
})

test('a new page takes the focus at once, and does not take it again', async () => {
  const { page } = await show()
  await page.getByText('No jobs yet').waitFor()
  // The script moves the focus before the browser has painted the new page.
  const focused = await page.evaluate(`(async () => {
    const frame = () => new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)))
    await new Promise((resolve) => {
      new MutationObserver(resolve).observe(document.querySelector('main'), { childList: true })
      history.pushState(null, '', '?page=locks')
      dispatchEvent(new PopStateEvent('popstate'))
    })
    const first = document.activeElement.tagName
    document.querySelector('header input').focus()
    await frame()
    await frame()
    return [first, document.activeElement.tagName]
  })()`)
  expect(focused).toEqual(['MAIN', 'INPUT'])
})

test('a page that a dialog has opened has the focus', async () => {
  const { mill, page, go } = await show()
  const { id } = await mill.enqueue(defineJob('report'))
  await go(`/jobs/${id}`)
  await press(page, 'Enqueue a copy')
  await press(page, 'Enqueue')
  await expect.poll(() => page.url()).not.toContain(id)
  await expect.poll(() => page.evaluate('document.activeElement.tagName')).toBe('MAIN')
})

test('single-key shortcuts can be disabled', async () => {
  const { page } = await show()
  await page.keyboard.press('?')
  await page.getByLabel('Enable single-key shortcuts').uncheck()
  await page.keyboard.press('Escape')
  await page.keyboard.press('2')
  await page.keyboard.press('?')
  await page.reload()
  await page.getByRole('heading', { name: 'No problems detected' }).waitFor()
  expect(await page.getByRole('dialog').count()).toBe(0)
})
