import type { Mill } from 'millrace'
import type { Locator, Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { collect } from '../../support/collect.ts'
import { gate } from '../../support/gate.ts'
import { until } from '../../support/until.ts'
import { useBrowser } from './fixture.ts'
import type { OpenDashboard } from './fixture.ts'
import { charge, fail, orders } from './shop.ts'

const { show } = useBrowser()

function button(within: Page | Locator, name: string | RegExp): Locator {
  return within.getByRole('button', { name, exact: true })
}

function shownIds(page: Page): Promise<readonly string[]> {
  return page.locator('.job-id').allTextContents()
}

async function storedIds(mill: Mill, state?: 'dead' | 'cancelled'): Promise<string[]> {
  return (await collect(mill.jobs.list({ state }))).map(({ id }) => id)
}

async function addDead(mill: Mill, count: number): Promise<void> {
  await mill.enqueueMany(charge, orders(count))
  await fail(mill, count, 'card declined')
}

test('a job that has left the list is no longer selected, and is not deleted', async () => {
  const { mill, page } = await show({ at: '/jobs?state=dead', fill: (mill) => addDead(mill, 3) })
  const [retried = '', deleted = '', other] = await storedIds(mill)
  await page.getByRole('checkbox', { name: retried }).check()
  await button(page, 'Retry').click()
  await button(page, 'Retry 1 job').click()
  await page.getByText('1 job was retried.').waitFor()
  await button(page.getByRole('dialog'), 'Close').click()
  await page.mouse.move(0, 0)
  await expect.poll(() => shownIds(page)).not.toContain(retried)
  await page.getByRole('checkbox', { name: deleted }).check()
  await button(page, 'Delete').click()
  await button(page, /^Delete \d/).click()
  await page.getByText(/^[12] jobs? (was|were) deleted\./).waitFor()
  expect(await storedIds(mill)).toEqual([retried, other])
})

test('the last jobs that leave a filter leave the list', async () => {
  const { mill, page } = await show({ at: '/jobs?state=dead', fill: (mill) => addDead(mill, 2) })
  await page.getByText('2 jobs match.').waitFor()
  await mill.jobs.retry({ state: 'dead' })
  await expect.poll(() => page.locator('tr:not(.gone) .job-id').count()).toBe(0)
  await page.getByText('No job matches.').waitFor()
})

test('selected rows keep their places, and only those that no longer match are dropped', async () => {
  const { mill, page } = await show({
    at: '/jobs?state=due',
    fill: (mill) => mill.enqueueMany(charge, orders(3)),
  })
  const ids = await storedIds(mill)
  const [kept = '', , left = ''] = ids
  await page.getByRole('checkbox', { name: kept }).check()
  await page.getByRole('checkbox', { name: left }).check()
  await page.mouse.move(0, 0)
  // They push all three to the second page.
  await mill.enqueueMany(charge, orders(60))
  await mill.jobs.cancel(left)
  await page.getByText('1 job selected').waitFor()
  expect(await shownIds(page)).toEqual(ids)
  expect(await page.getByRole('row', { name: 'Gone' }).innerText()).toContain(left)
  expect(await page.getByRole('checkbox', { name: kept }).isChecked()).toBe(true)
  await button(page, 'Clear').click()
  await expect.poll(() => shownIds(page)).toEqual((await storedIds(mill)).slice(0, 50))
})

test('the rows of a long search follow the database without another search', async () => {
  const { mill, page, go } = await show({ fill: (mill) => mill.enqueueMany(charge, orders(3)) })
  using repeat = gate()
  let isFound = false
  // Each response of a search has one job, as if its time had run out.
  await page.route('**/api/jobs/query', async (route) => {
    const body: object = route.request().postDataJSON()
    if (isFound && !('id' in body)) await repeat.enter('search')
    const postData = 'id' in body ? body : { ...body, limit: 1 }
    await route.continue({ postData }).catch(() => undefined)
  })
  await go('/jobs?state=due')
  await page.getByText('3 jobs match.').waitFor()
  isFound = true
  const [left = ''] = await storedIds(mill)
  await mill.jobs.cancel(left)
  await page.getByText('2 jobs match.').waitFor()
  expect(await page.getByRole('row', { name: 'Gone' }).innerText()).toContain(left)
  repeat.open()
  await expect.poll(() => shownIds(page)).toHaveLength(2)
})

test('a row that has just moved takes no click', async () => {
  const { mill, page } = await show({
    at: '/jobs',
    fill: (mill) => mill.enqueueMany(charge, orders(1)),
  })
  await page.getByRole('checkbox').waitFor()
  await page.evaluate(`new MutationObserver(() => {
    window.afterMove = getComputedStyle(document.querySelector('.job-id')).pointerEvents
  }).observe(document.querySelector('tbody'), { childList: true })`)
  await mill.enqueueMany(charge, orders(1))
  await expect.poll(() => page.evaluate('window.afterMove')).toBe('none')
  await page.getByRole('checkbox').first().check()
})

test('a selected job whose state has changed unseen is left alone, and the dialog says so', async () => {
  const { mill, page } = await show({ at: '/jobs', fill: (mill) => addDead(mill, 3) })
  const [early = '', late = ''] = await storedIds(mill)
  await page.getByText('3 jobs match.').waitFor()
  await page.getByRole('switch', { name: 'Auto-refresh' }).click()
  for (const box of await page.getByRole('checkbox').all()) await box.check()
  await mill.jobs.retry(early)
  await button(page, 'Delete').click()
  await page.getByText('1 selected job is left alone: its state has changed').waitFor()
  await mill.jobs.retry(late)
  await button(page, 'Delete 2 jobs').click()
  await page.getByText('1 job was deleted. 2 jobs had changed in the meantime').waitFor()
  expect(await storedIds(mill)).toEqual([early, late])
})

test('deleting some jobs of a list does not say that no job matches any more', async () => {
  const { page } = await show({ at: '/jobs?state=dead', fill: (mill) => addDead(mill, 3) })
  await page.getByRole('checkbox').nth(0).check()
  await page.getByRole('checkbox').nth(1).check()
  await button(page, 'Delete').click()
  await button(page, 'Delete 2 jobs').click()
  expect(await page.getByText(/^No \w+ job remains/).innerText()).toBe('No selected job remains.')
})

test('a bulk retry that is repeated after a lost response says that nothing was left', async () => {
  const { page } = await show({ at: '/jobs?state=dead', fill: (mill) => addDead(mill, 2) })
  await button(page, 'Select all matching jobs').click()
  await button(page, 'Retry').click()
  await button(page, 'Retry 2 jobs').waitFor()
  await page.route('**/api/jobs/retry', (route) => route.fetch().then(() => route.abort()), {
    times: 1,
  })
  await button(page, 'Retry 2 jobs').click()
  await page.getByRole('dialog').getByText('may still have been made').waitFor()
  await button(page, 'Retry 2 jobs').click()
  await expect
    .poll(() => page.getByRole('dialog').innerText())
    .toContain('Nothing was left to retry: 2 jobs had changed in the meantime.')
})

test('all matching jobs are those before the time of "Go to", once that list has loaded', async () => {
  const { mill, page, go } = await show()
  const [old] = await mill.enqueueMany(charge, orders(1))
  // The field has whole seconds.
  const at = new Date(Math.ceil((Date.now() + 1) / 1_000) * 1_000)
  await expect.poll(() => Date.now() > at.getTime()).toBe(true)
  await mill.enqueueMany(charge, orders(2))
  await go('/jobs?state=due')
  await page.getByText('3 jobs match.').waitFor()
  using response = gate()
  await page.route('**/api/jobs/query', async (route) => {
    await response.enter('query')
    await route.continue().catch(() => undefined)
  })
  await page.getByLabel('Go to').fill(at.toISOString().slice(0, 19).replace(/:00$/, ''))
  await page.getByText('Searching').waitFor()
  expect(await button(page, 'Select all matching jobs').count()).toBe(0)
  expect(await page.getByRole('checkbox', { disabled: false }).count()).toBe(0)
  response.open()
  await button(page, 'Select all matching jobs').click()
  await button(page, 'Cancel').click()
  await page.getByText('Due jobs created before').waitFor()
  await button(page, 'Cancel 1 job').click()
  await page.getByText('1 job was cancelled.').waitFor()
  expect(await storedIds(mill, 'cancelled')).toEqual([old?.id])
})

test('the retry dialog of a failure stays open while the rows change', async () => {
  const { mill, page } = await show({ at: '/failures', fill: (mill) => addDead(mill, 1) })
  await button(page, 'Retry 1 dead job').click()
  await page.getByLabel('Reason').fill('the bank is back')
  await mill.enqueueMany(charge, orders(2))
  await fail(mill, 2, 'timeout')
  await page.getByText('Error: timeout').first().waitFor()
  expect(await page.getByRole('dialog').count()).toBe(1)
  expect(await page.getByLabel('Reason').inputValue()).toBe('the bank is back')
})

test('on a phone the actions are on the screen, and selecting moves no row', async () => {
  const { page } = await show({
    at: '/jobs?state=due',
    fill: (mill) => mill.enqueueMany(charge, orders(50)),
    browser: { viewport: { width: 390, height: 800 } },
  })
  const box = page.getByRole('checkbox').nth(30)
  const top = (): Promise<number> =>
    page.evaluate("document.querySelectorAll('.job-id')[30].getBoundingClientRect().y + scrollY")
  await box.waitFor()
  const before = await top()
  await box.check()
  const { y = -1, height = 0 } = (await button(page, 'Cancel').boundingBox()) ?? {}
  expect(y).toBeGreaterThan(0)
  expect(y + height).toBeLessThan(800)
  expect(await top()).toBe(before)
})

/** Selects a dead job and a due one, in a list that is no longer refreshed. */
async function selectMixed(): Promise<OpenDashboard & { dead: string; due: string }> {
  const shown = await show({ at: '/jobs', fill: (mill) => addDead(mill, 1) })
  const { mill, page } = shown
  await mill.enqueueMany(charge, orders(1))
  const [due = '', dead = ''] = await storedIds(mill)
  await page.getByText('2 jobs match.').waitFor()
  await page.getByRole('switch', { name: 'Auto-refresh' }).click()
  for (const box of await page.getByRole('checkbox').all()) await box.check()
  return { ...shown, dead, due }
}

test('a job that has moved to the state of another selected job is not deleted', async () => {
  const { mill, page, dead } = await selectMixed()
  await button(page, 'Delete').click()
  await button(page, 'Delete 2 jobs').waitFor()
  await mill.jobs.retry(dead)
  await button(page, 'Delete 2 jobs').click()
  await page.getByText(/^\d jobs? (was|were) deleted\./).waitFor()
  expect(await storedIds(mill)).toEqual([dead])
  await page.getByText('1 job had changed in the meantime').waitFor()
})

test('a bulk action shows its progress, and a result only after the last response', async () => {
  const { page } = await selectMixed()
  await button(page, 'Delete').click()
  await button(page, 'Delete 2 jobs').waitFor()
  using first = gate()
  using second = gate()
  const requests = [first, second]
  await page.route('**/api/jobs/remove', async (route) => {
    await requests.shift()?.enter('remove')
    await route.continue().catch(() => undefined)
  })
  const status = page.getByRole('dialog').getByRole('status').first()
  await button(page, 'Delete 2 jobs').click()
  await button(page, 'Stop').waitFor()
  expect(await status.innerText()).toBe('Starting…')
  first.open()
  await until(() => second.now === 1)
  await expect.poll(() => status.innerText()).toMatch(/^1 job changed so far\./)
  second.open()
  await expect.poll(() => status.innerText()).toBe('2 jobs were deleted.')
})

test('a mixed selection cancels only the jobs that it showed as waiting, and Retry them finds these', async () => {
  const { mill, page, dead, due } = await selectMixed()
  await mill.jobs.retry(dead)
  await button(page, 'Cancel').click()
  await button(page, /^Cancel \d/).click()
  await button(page, 'Retry them').waitFor()
  expect(await storedIds(mill, 'cancelled')).toEqual([due])
  expect(await collect(mill.decisions.list({ what: 'cancel-jobs' }))).toHaveLength(1)
  await button(page, 'Retry them').click()
  await button(page, 'Retry 1 job').click()
  await page.getByText('1 job was retried.').waitFor()
})

test('all jobs of a mixed selection are deleted, also if the first count has failed', async () => {
  const { mill, page } = await selectMixed()
  const dialog = page.getByRole('dialog')
  await page.route('**/api/jobs/remove', (route) => route.abort(), { times: 1 })
  await button(page, 'Delete').click()
  expect(await dialog.getByRole('alert').innerText()).not.toContain('may still have been made')
  await button(dialog, 'Try again').click()
  await button(page, 'Delete 2 jobs').click()
  await page.getByText('2 jobs were deleted.').waitFor()
  expect(await storedIds(mill)).toEqual([])
})

test('a bulk action whose response is lost after its dialog was closed does not claim a result', async () => {
  const { page } = await show({ at: '/failures', fill: (mill) => addDead(mill, 2) })
  await button(page, 'Retry 2 dead jobs').click()
  await button(page, 'Retry 2 jobs').waitFor()
  using response = gate()
  await page.route('**/api/jobs/retry', async (route) => {
    await route.fetch()
    await response.enter('retry')
    await route.abort()
  })
  await button(page, 'Retry 2 jobs').click()
  await page.keyboard.press('Escape')
  await page.locator('dialog').waitFor({ state: 'detached' })
  response.open()
  expect(await page.locator('.notice').innerText()).toContain('may still have been made')
})
