import { defineJob } from 'millrace'
import { expect, test } from 'vitest'
import { until } from '../../support/until.ts'
import { useBrowser } from './fixture.ts'

const { show } = useBrowser()
const report = defineJob('report', { retry: { backoff: { type: 'fixed', base: '1d' } } })

test('the list shows only refused jobs, and Continue on the page of one makes it due', async () => {
  const ids: string[] = []
  const { page, mill } = await show({
    at: '/jobs?state=retrying',
    async fill(own) {
      for (let n = 0; n < 2; n += 1) ids.push((await own.enqueue(report)).id)
      await own
        .worker()
        .handle(report, (_, run) =>
          run.id === ids[0] ? run.pause({ for: Date.now() }) : Promise.reject(new Error('down')),
        )
        .run({ until: 'idle' })
    },
  })
  const rows = page.locator('tbody tr')
  await expect.poll(() => rows.count()).toBe(2)

  await page.getByLabel('State').selectOption('refused')
  await expect.poll(() => rows.count()).toBe(1)
  await rows.locator(`a[href$="${ids[0]}"]`).first().click()
  await page.getByRole('button', { name: 'Continue' }).click()

  await until(async () => (await mill.jobs.count({ waiting: 'refused' })).value === 0)
  expect((await mill.jobs.explain(ids[0] ?? '')).reasons).toMatchObject([{ code: 'no-worker' }])
})
