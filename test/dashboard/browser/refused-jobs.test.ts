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
  expect(await rows.locator('.state').innerText()).toMatch(/Refused$/)
  await rows.locator(`a[href$="${ids[0]}"]`).first().click()
  await page.getByRole('button', { name: 'Continue' }).click()

  await until(async () => (await mill.jobs.count({ waiting: 'refused' })).value === 0)
  expect((await mill.jobs.explain(ids[0] ?? '')).reasons).toMatchObject([{ code: 'no-worker' }])
})

test('a refused job says that it waits for corrected code, also after Cancel and Undo', async () => {
  const pay = defineJob('pay', { retry: { failures: 1, crashes: 1 } })
  const { page, mill, go } = await show()
  const { id } = await mill.enqueue(pay)
  await mill
    .worker()
    .handle(pay, (_, run) => run.pause({ for: Date.now() }))
    .run({ until: 'idle' })
  await go(`/jobs/${id}`)
  await page.getByText('It waits for corrected code').waitFor()
  await page.getByTitle('Findings that need attention').waitFor()
  const text = await page.getByRole('main').innerText()
  expect(text).toContain('Run 1 was refused')
  expect(text).not.toMatch(/Retrying|Run 1 failed/)
  expect(text.split('it is a timestamp')).toHaveLength(2)

  await page.getByRole('button', { name: 'Cancel', exact: true }).click()
  await page.getByRole('button', { name: 'Undo' }).click()
  await page.getByText('pay waits for corrected code again.').waitFor()
  expect(await mill.jobs.count({ waiting: 'refused' })).toMatchObject({ value: 1 })
})
