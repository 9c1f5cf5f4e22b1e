import type { Mill } from 'millrace'
import { expect, test } from 'vitest'
import { collect } from '../../support/collect.ts'
import { gate } from '../../support/gate.ts'
import { useBrowser } from './fixture.ts'
import { charge, fail, orders } from './shop.ts'

const { show } = useBrowser()

test('selected jobs are counted, and cancelled with a reason', async () => {
  const { mill, page } = await show({
    at: '/jobs',
    fill: (mill) => mill.enqueueMany(charge, orders(3)),
  })
  await page.getByRole('checkbox').nth(2).check()
  await page.getByRole('checkbox').nth(1).check()
  await page.getByText('2 jobs selected').waitFor()
  await page.getByRole('button', { name: 'Cancel' }).click()
  const dialog = page.getByRole('dialog', { name: 'Cancel 2 jobs' })
  await dialog.getByLabel('Reason').fill('sent twice')
  await dialog.getByRole('button', { name: 'Cancel 2 jobs' }).click()
  await page.getByText('2 jobs were cancelled.').waitFor()
  const jobs = await collect(mill.jobs.list({ state: 'cancelled' }))
  expect(jobs.map((job) => job.state === 'cancelled' && job.why)).toEqual([
    'sent twice',
    'sent twice',
  ])
})

test('a group of failures is retried in batches, continues after Stop, and each job is retried once', async () => {
  const { mill, sql, page } = await show({
    at: '/failures',
    as: inSmallBatches,
    async fill(mill) {
      await mill.enqueueMany(charge, orders(10_000))
      for (let round = 0; round < 5; round += 1) {
        for (const message of ['rate limit 17', 'rate limit 20', 'card declined', 'timeout']) {
          await fail(mill, 500, message)
        }
      }
    },
  })
  const table = page.getByRole('table', { name: 'Failures' })
  await expect.poll(() => table.locator('tbody tr:not(.detail):not(.blank)').count()).toBe(3)
  // The list counts the newest 5,000 failures. The dialog counts all.
  await page.getByRole('button', { name: 'Retry all dead jobs with this error' }).click()
  using held = gate()
  let steps = 0
  await page.route('**/api/jobs/retry', async (route) => {
    steps += route.request().postData()?.includes('dryRun') === true ? 0 : 1
    if (steps === 6) await held.enter('step 6')
    await route.continue()
  })
  await page.getByRole('dialog').getByRole('button', { name: 'Retry 5,000 jobs' }).click()
  await page.getByText(/^2,500 jobs changed so far/).waitFor()
  await page.getByRole('button', { name: 'Stop' }).click()
  held.open()
  await page.getByRole('button', { name: 'Continue' }).click()
  await page.getByText(/^5,000 jobs were retried/).waitFor()

  expect((await mill.jobs.stats()).total).toMatchObject({
    due: { value: 5_000 },
    dead: { value: 5_000 },
  })
  const { rows } = await sql.query(
    `select count(*)::int as entries, count(distinct job_id)::int as jobs from journal where outcome = 'redriven'`,
  )
  expect(rows).toEqual([{ entries: 5_000, jobs: 5_000 }])
})

/** As on a large table, where a request returns before all jobs are changed. */
function inSmallBatches(mill: Mill): Mill {
  const retry: typeof mill.jobs.retry = (which, options) =>
    mill.jobs.retry(which, { ...options, within: 1 })
  return Object.create(mill, { jobs: { value: { ...mill.jobs, retry } } })
}
