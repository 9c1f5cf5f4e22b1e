import { defineJob } from 'millrace'
import type { Locator, Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { collect } from '../../support/collect.ts'
import { useBrowser } from './fixture.ts'

const { show } = useBrowser()
const mail = defineJob('mail', { retry: { failures: 1 } })

function button(page: Page, name: string): Locator {
  return page.getByRole('button', { name, exact: true })
}

test('Delete says that it has left a selected job that changed', async () => {
  const { mill, page } = await show({
    at: '/jobs?state=dead',
    async fill(own) {
      for (let n = 0; n < 2; n += 1) await own.enqueue(mail)
      await own
        .worker()
        .handle(mail, () => Promise.reject(new Error('down')))
        .run({ until: 'idle' })
    },
  })
  for (const n of [0, 1]) await page.locator('tbody input').nth(n).check()
  const [job] = await collect(mill.jobs.list())
  await mill.jobs.retry(job?.id ?? '')
  await button(page, 'Delete').click()
  await button(page, 'Delete 1 job').click()
  const dialog = page.getByRole('dialog')
  await dialog.getByText('1 job was deleted. 1 job had changed in the meantime').waitFor()
  await dialog.getByText('Checking what remains').waitFor({ state: 'detached' })
  expect(await dialog.innerText()).not.toContain('remains')
})

test('Undo restores a removed limit with its reason', async () => {
  const { mill, page } = await show({
    at: '/queues/default',
    fill: (own) => own.queues.limit('default', { concurrency: 2 }, { why: 'contract' }),
  })
  await page
    .getByRole('button', { name: /limits/i })
    .first()
    .click()
  await button(page, 'Remove override').click()
  await button(page, 'Undo').click()
  await expect
    .poll(() => mill.queues.list())
    .toMatchObject([{ limits: { override: { concurrency: 2 }, overrideWhy: 'contract' } }])
})

test('a job that an undo could not restore is cancelled in a dialog, with a reason', async () => {
  const { mill, page, go } = await show()
  const { id } = await mill.enqueue(mail, undefined, { expires: '1d' })
  await go(`/jobs/${id}`)
  await button(page, 'Cancel').click()
  await page.getByLabel('Reason').fill('sent by hand')
  await button(page, 'Cancel 1 job').click()
  await page.locator('.notice').getByText('1 job was cancelled.').waitFor()
  expect(await button(page, 'Undo').count()).toBe(0)
  expect(await mill.jobs.get(id)).toMatchObject({ why: 'sent by hand' })
})

test('Run first is not offered for a job that no worker handles', async () => {
  const { mill, page, go } = await show()
  await mill.enqueue(mail)
  const { id } = await mill.enqueue(mail)
  await go(`/jobs/${id}`)
  await page.getByText(/comes? first/).waitFor()
  expect(await button(page, 'Run first').count()).toBe(0)
})
