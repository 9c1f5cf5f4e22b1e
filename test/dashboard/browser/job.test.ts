import { expect, test } from 'vitest'
import { useBrowser } from './fixture.ts'
import { charge, fail } from './shop.ts'

const { show } = useBrowser()
const order = { order: 'ord_1', amount: 900 }

test('a due job of a paused queue names the pause; one click resumes it', async () => {
  const { mill, page, go } = await show()
  await mill.queues.pause('billing')
  const { id } = await mill.enqueue(charge, order)
  await go(`/jobs/${id}`)
  await page.getByText(/^Queue "billing" has been paused since/).waitFor()
  await page.getByRole('button', { name: 'Resume queue' }).click()
  await page.getByText('The queue billing was resumed.').waitFor()
  expect(await mill.claim({ kinds: [charge] })).toHaveLength(1)
  await page.getByText('Running').first().waitFor()
})

test('a dead job is retried by keyboard, and the focus stays among its actions', async () => {
  const { mill, page, go } = await show({ access: () => ({ level: 'operate', by: 'ada' }) })
  const { id } = await mill.enqueue(charge, order)
  await fail(mill, 1, 'card declined')
  await go(`/jobs/${id}`)
  await page.getByText('Error: card declined').first().waitFor()
  await page.getByRole('button', { name: 'Retry' }).press('Enter')
  await page.getByText('charge-card runs again.').waitFor()
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending' })
  expect(await page.locator('.notice button').allInnerTexts()).toEqual(['Close'])
  await page.locator('.actions:focus').getByRole('button', { name: 'Cancel' }).click()
  await page.getByText('charge-card was cancelled.').waitFor()
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'cancelled' })
  await page.getByText(/^ada cancelled it at/).waitFor()
})

test('a scheduled job is rescheduled with a reason, or runs now', async () => {
  const { mill, page, go } = await show()
  const { id } = await mill.enqueue(charge, order, { delay: '3h' })
  await go(`/jobs/${id}`)
  await page.getByRole('button', { name: 'Reschedule' }).click()
  const dialog = page.getByRole('dialog')
  await dialog.getByLabel('Runs at').fill('2040-05-06T07:08:09')
  await dialog.getByLabel('Reason').fill('the bank is closed')
  await dialog.getByRole('button', { name: 'Reschedule' }).click()
  await page.getByText('charge-card was rescheduled.').waitFor()
  expect(await mill.jobs.get(id)).toMatchObject({ dueAt: new Date('2040-05-06T07:08:09Z') })
  await page.getByText('the bank is closed').waitFor()

  await page.getByRole('button', { name: 'Run now' }).click()
  await page.getByText(/^No running worker takes kind "charge-card"/).waitFor()
  expect(await mill.claim({ kinds: [charge] })).toHaveLength(1)
})

test('a copy has the edited input, and opens', async () => {
  const { mill, page, go } = await show()
  const { id } = await mill.enqueue(charge, order)
  await go(`/jobs/${id}`)
  await page.getByRole('button', { name: 'Enqueue a copy' }).click()
  const editor = page.getByRole('dialog').getByLabel('Input')
  await editor.fill('{"order": ')
  await page.getByText(/^This is not valid JSON/).waitFor()
  await editor.fill('{"order": "ord_2", "amount": 12345678901234567890}')
  await page.getByRole('button', { name: 'Enqueue', exact: true }).click()
  await page.getByText('A copy of charge-card was enqueued.').waitFor()
  await page.locator('pre.json', { hasText: '12345678901234567890' }).waitFor()
  const [newest] = await mill.jobs
    .list({}, { limit: 1 })
    .page()
    .then(({ items }) => items)
  expect(page.url()).toContain(newest?.id)
})

test('a running job is asked to stop, then force-cancelled', async () => {
  const { mill, page, go } = await show()
  const { id } = await mill.enqueue(charge, order)
  const [run] = await mill.claim({ kinds: [charge], lease: '10m' })
  await go(`/jobs/${id}`)
  await page.getByText(/^It has been running for/).waitFor()
  await page.getByRole('button', { name: 'Cancel' }).click()
  await page.getByRole('button', { name: 'Cancel 1 job' }).click()
  await page.getByText(/Cancellation was requested.*has not stopped/).waitFor()
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'running' })
  await page.getByRole('button', { name: 'Force' }).click()
  await page.getByRole('button', { name: 'Cancel 1 job' }).click()
  await page.getByText('1 job was cancelled.').waitFor()
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'cancelled' })
  expect(await run?.complete()).toBe(false)
})
