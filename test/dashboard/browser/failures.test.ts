import { defineJob } from 'millrace'
import { expect, test } from 'vitest'
import { useBrowser } from './fixture.ts'

const { show } = useBrowser()
const order = defineJob('order', { retry: { failures: 1 } })

test('a dead workflow is shown, listed and retried under the error of its step', async () => {
  const { mill, page } = await show({
    at: '/',
    async fill(mill) {
      await using worker = mill
        .worker()
        .handle(order, (_input, run) =>
          run.step('bank', () => Promise.reject(new TypeError('bank down'))),
        )
      await worker.start()
      await mill.jobs.wait((await mill.enqueue(order)).id)
    },
  })
  await page.getByText(/^TypeError: bank down/).waitFor()
  await page
    .getByRole('link', { name: /^Failures/ })
    .first()
    .click()
  const table = page.getByRole('table', { name: 'Failures', exact: true })
  await table
    .getByText(/^TypeError: bank down/)
    .first()
    .waitFor()
  await table.locator('a[href*="state=dead"]').click()
  await page.getByText(/^code STEP_FAILED StepFailedError/).waitFor()
  await page.goBack()
  await page.getByRole('button', { name: 'Retry 1 dead job' }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Retry 1 job' }).click()
  await expect.poll(async () => (await mill.jobs.stats()).total.due.value).toBe(1)
})
