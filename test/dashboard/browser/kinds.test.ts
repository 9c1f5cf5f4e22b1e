import axe from 'axe-core'
import { defineJob, typed } from 'millrace'
import { expect, test } from 'vitest'
import { collect } from '../../support/collect.ts'
import { findProblems } from './every-page.ts'
import { useBrowser } from './fixture.ts'

const { show } = useBrowser()

test('a kind shows its disagreeing workers, and its form asks for the computed options', async () => {
  const { mill, page } = await show({
    at: '/kinds',
    async fill(mill) {
      for (const concurrency of [5, 2]) {
        const options = { queue: 'sync', timeout: '90s', limits: { concurrency } } as const
        const sync = defineJob('sync', {
          input: typed<string>(),
          group: String,
          cost: () => 2,
          ...options,
        })
        await mill
          .worker()
          .handle(sync, () => undefined)
          .start()
      }
    },
  })
  await page.getByText('workers disagree').waitFor()
  await page.locator('a[data-row]').click()
  await page.getByText('5 at once').waitFor()
  await page.getByText('2 at once').waitFor()
  await page.evaluate(axe.source)
  expect(await findProblems(page)).toEqual([])

  await page.getByRole('button', { name: 'Enqueue a job' }).click()
  const submit = page.getByRole('button', { name: 'Enqueue', exact: true })
  await submit.click()
  await page.getByRole('alert').getByText('group, cost').waitFor()
  await page.getByLabel('Cost', { exact: true }).fill('3')
  await page.getByLabel('Group', { exact: true }).fill('acme')
  await submit.click()
  await page.getByText('The job was enqueued.', { exact: true }).waitFor()
  expect(await collect(mill.jobs.list({}))).toMatchObject([{ queue: 'sync', group: 'acme' }])
})
