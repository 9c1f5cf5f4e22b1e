import { defineJob, GiveUp, typed } from 'millrace'
import type { Mill } from 'millrace'
import type { Locator, Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { collect } from '../../support/collect.ts'
import { until } from '../../support/until.ts'
import { useBrowser } from './fixture.ts'

const { show } = useBrowser()

const mail = defineJob('mail', { input: typed<unknown>() })
const approval = defineJob('approval', { signals: { approved: typed<unknown>() } })

function button(within: Page | Locator, name: string): Locator {
  return within.getByRole('button', { name, exact: true })
}

/** The server handles the next request, but its response does not arrive. */
async function loseResponse(page: Page, route: string): Promise<void> {
  await page.route(`**/api/${route}`, (held) => held.fetch().then(() => held.abort()), { times: 1 })
}

async function refuse(page: Page, route: string): Promise<void> {
  const json = { error: { code: 'INVALID_INPUT', message: 'it was refused' } }
  await page.route(`**/api/${route}`, (held) => held.fulfill({ status: 400, json }), { times: 1 })
}

async function inputs(mill: Mill): Promise<readonly unknown[]> {
  return (await collect(mill.jobs.list({}, { order: 'oldest' }))).map(({ input }) => input)
}

function large(name: string): string {
  return `${name} ${'x '.repeat(40_000)}`
}

async function suspend(mill: Mill): Promise<string> {
  await mill
    .worker()
    .handle(approval, (_input, run) => run.waitFor('approved'))
    .start()
  const { id } = await mill.enqueue(approval)
  await until(async () => (await mill.jobs.count({ waiting: 'suspended' })).value === 1)
  return id
}

test('a copy whose response was lost is enqueued once, and a later one is a new job', async () => {
  const { mill, page, go } = await show()
  const { id } = await mill.enqueue(mail, 1)
  await page.clock.setSystemTime(new Date('2001-01-01T00:00:00Z'))
  const copy = async (): Promise<void> => {
    await button(page, 'Enqueue a copy').click()
    await button(page, 'Enqueue').click()
  }
  await go(`/jobs/${id}`)
  await loseResponse(page, 'jobs/copy')
  await copy()
  await page.getByText('not responding').waitFor()
  await page.keyboard.press('Escape')
  await copy()
  await expect.poll(() => page.url()).not.toContain(id)
  expect(await inputs(mill)).toEqual([1, 1])
  await page.getByText('Nothing was added').waitFor()

  await go(`/jobs/${id}`)
  await copy()
  await page.getByText('A copy of mail was enqueued.').waitFor()
  const jobs = await collect(mill.jobs.list({}, { order: 'oldest' }))
  expect([jobs.length, jobs[0]?.id]).toEqual([3, id])
})

test('an input that was edited after a lost response is kept, and enqueued only on request', async () => {
  const { mill, page } = await show({ at: '/jobs' })
  await button(page, 'Enqueue a job').click()
  const dialog = page.getByRole('dialog')
  await dialog.getByLabel('Kind').fill('mail')
  await dialog.getByLabel('Input as JSON').fill('1')
  await loseResponse(page, 'jobs/enqueue')
  await button(dialog, 'Enqueue').click()
  await dialog.getByText('not responding').waitFor()
  await dialog.getByLabel('Input as JSON').fill('2')
  await button(dialog, 'Enqueue').click()
  await dialog.getByText('may lack what you changed').waitFor()
  expect(await inputs(mill)).toEqual([1])
  await button(dialog, 'Enqueue').click()
  await page.getByText('The job was enqueued.').waitFor()
  expect(await inputs(mill)).toEqual([1, 2])
})

test('a signal whose response was lost is sent once, with its name trimmed', async () => {
  const { mill, page, go } = await show()
  const id = await suspend(mill)
  await go(`/jobs/${id}`)
  await button(page, 'Send a signal').click()
  await page.getByLabel('Name', { exact: true }).fill(' approved ')
  await loseResponse(page, 'jobs/signal')
  await button(page, 'Send').click()
  await page.getByText('not responding').waitFor()
  await until(async () => (await mill.jobs.get(id))?.state === 'completed')
  await button(page, 'Send').click()
  await page.getByText('The signal “approved” had been sent already.').waitFor()
})

test.each([
  ['Enqueue a copy', 'jobs/copy', 'Enqueue'],
  ['Send a signal', 'jobs/signal', 'Send'],
])('the dialog of “%s” keeps its text when the server refuses', async (name, route, submit) => {
  const { mill, page, go } = await show()
  const id = await suspend(mill)
  await go(`/jobs/${id}`)
  await button(page, name).click()
  const text = page.getByRole('dialog').locator('textarea')
  await text.fill('"typed"')
  await refuse(page, route)
  await button(page, submit).click()
  await page.getByText('it was refused').waitFor()
  expect(await text.count(), 'open dialogs').toBe(1)
  expect(await text.inputValue()).toBe('"typed"')

  await mill.jobs.cancel(id)
  await page.getByRole('button', { name: 'Retry', exact: true, includeHidden: true }).waitFor()
  expect(await text.inputValue()).toBe('"typed"')
})

test('Reschedule keeps its reason if the job was cancelled behind the dialog', async () => {
  const { mill, page, go } = await show()
  const { id } = await mill.enqueue(mail, 1, { delay: '1h' })
  await go(`/jobs/${id}`)
  await button(page, 'Reschedule').click()
  const dialog = page.getByRole('dialog')
  await dialog.getByLabel('Reason').fill('too early')
  await mill.jobs.cancel(id)
  await button(dialog, 'Reschedule').click()
  await dialog.getByText('it is cancelled now').waitFor()
  expect(await dialog.getByLabel('Reason').inputValue()).toBe('too early')
})

test('Cancel and Delete on a stale page leave the job alone', async () => {
  const { mill, page, go } = await show()
  const { id } = await mill.enqueue(mail, 1)
  await go(`/jobs/${id}`)
  await page.route('**/api/jobs/cancel', async (route) => {
    await mill.claim({ kinds: [mail] })
    await route.continue()
  })
  await button(page, 'Cancel').click()
  await page.locator('.notice').waitFor()
  expect(await mill.jobs.get(id)).toMatchObject({ cancelRequestedAt: null })
  await page.getByText('it is running now').waitFor()

  const other = await mill.enqueue(mail, 2)
  await mill.jobs.cancel(other.id)
  await go(`/jobs/${other.id}`)
  await button(page, 'Retry').waitFor()
  await button(page, 'Delete').click()
  await button(page, 'Delete 1 job').waitFor()
  await mill.jobs.retry(other.id)
  await button(page, 'Delete 1 job').click()
  await page.getByRole('dialog').getByText('it is pending now').waitFor()
  expect(await mill.jobs.get(other.id)).toMatchObject({ state: 'pending' })
})

test('Undo does not overwrite the due time that somebody else has set', async () => {
  const { mill, page, go } = await show()
  const { id } = await mill.enqueue(mail, 1, { delay: '1h' })
  await go(`/jobs/${id}`)
  await button(page, 'Reschedule').click()
  await button(page, 'In 5 min').click()
  await page.getByRole('dialog').getByRole('button', { name: 'Reschedule' }).click()
  await button(page, 'Undo').waitFor()
  const at = new Date('2099-01-01T00:00:00Z')
  await mill.jobs.reschedule(id, { at })
  await button(page, 'Undo').click()
  await page.getByText('it has another due time now').waitFor()
  expect(await mill.jobs.get(id)).toMatchObject({ dueAt: at })
})

test('a double click on Retry retries once, and says so', async () => {
  const { mill, page, go } = await show({ allowDelete: false })
  const { id } = await mill.enqueue(mail, 1)
  await mill.jobs.cancel(id)
  await go(`/jobs/${id}`)
  await button(page, 'Retry').dblclick()
  await button(page, 'Cancel').waitFor()
  expect(await page.locator('.notice').innerText()).toContain('mail is due as before.')
  expect(await button(page, 'Delete').count()).toBe(0)
})

test('large values that were loaded on demand follow a retry, and say when they cannot be loaded', async () => {
  const { mill, page, go } = await show()
  let version = 'first'
  const worker = mill.worker().handle(approval, async (_input, run) => {
    await run.step('render', () => `${version} ${'x '.repeat(2_000)}`)
    throw new GiveUp('no')
  })
  await worker.start()
  const { id } = await mill.enqueue(approval)
  await mill.jobs.wait(id)
  await go(`/jobs/${id}`)
  const value = page.locator('details.value')
  await refuse(page, 'jobs/*/steps?full=true')
  await value.locator('summary').click()
  await value.getByText('Could not load the value').waitFor()
  await value.getByText(/^"first/).waitFor()
  version = 'second'
  await button(page, 'Retry from here').click()
  await button(page, 'Retry 1 job').click()
  await until(async () => (await mill.jobs.get(id))?.run === 2)
  await mill.jobs.wait(id)
  await page.getByText('Run 2', { exact: false }).first().waitFor()
  await value.evaluate((element) => element.setAttribute('open', ''))
  await value.getByText(/^"second/).waitFor()
})

test('a large input and the older history follow the job', async () => {
  const { mill, page, go } = await show()
  const options = { dedup: 'key', delay: '1h' } as const
  const { id } = await mill.enqueue(mail, large('first'), options)
  const reschedule = async (times: number): Promise<void> => {
    for (let count = 0; count < times; count += 1) await mill.jobs.reschedule(id, { delay: '1h' })
  }
  await reschedule(55)
  await go(`/jobs/${id}`)
  await button(page, 'Show older entries').click()
  await page.getByRole('button', { name: /^Show .*kB/ }).click()
  await page.getByText(/^"first/).waitFor()
  const entries = page.locator('section:has(> h2:text("History")) ol.log > li')
  await expect.poll(() => entries.count()).toBe(56)

  await reschedule(3)
  await mill.enqueue(mail, large('second'), options)
  await expect.poll(() => entries.count()).toBe(60)
  await page.getByText(/^"second/).waitFor()
})

test('Reschedule is refused once if somebody else has set a due time, which Undo then restores', async () => {
  const { mill, page, go } = await show()
  const { id } = await mill.enqueue(mail, 1, { delay: '1h' })
  await go(`/jobs/${id}`)
  await button(page, 'Reschedule').click()
  const dialog = page.getByRole('dialog')
  await button(dialog, 'In 5 min').click()
  const at = new Date('2099-01-01T00:00:00Z')
  await mill.jobs.reschedule(id, { at })
  await button(dialog, 'Reschedule').click()
  await dialog.getByText('it has another due time now').waitFor()
  await dialog.getByText(/Its due time is .*2099/).waitFor()
  await button(dialog, 'Reschedule').click()
  await button(page, 'Undo').waitFor()
  expect(await mill.jobs.get(id)).not.toMatchObject({ dueAt: at })
  await button(page, 'Undo').click()
  await expect.poll(() => mill.jobs.get(id)).toMatchObject({ dueAt: at })
})
