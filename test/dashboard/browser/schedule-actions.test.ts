import { defineJob } from 'millrace'
import type { Locator, Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { collect } from '../../support/collect.ts'
import { useBrowser } from './fixture.ts'

const { show } = useBrowser()

const report = defineJob('report')
const at = '/schedules/nightly'

function button(page: Page, name: string): Locator {
  return page.getByRole('button', { name, exact: true })
}

test('Run now enqueues one job after a double click and a lost response', async () => {
  const { mill, page } = await show({
    at,
    fill: (mill) => mill.schedule('nightly', { every: '1d', kind: report }),
  })
  await page.route('**/api/schedules/run', (route) => route.fetch().then(() => route.abort()), {
    times: 1,
  })
  await button(page, 'Run now').click()
  await page.getByText('not responding').waitFor()
  await button(page, 'Run now').dblclick()
  await page.getByText(/enqueued a job|Nothing was added/).waitFor()
  expect(await collect(mill.jobs.list())).toHaveLength(1)
  expect(await collect(mill.decisions.list())).toHaveLength(1)
})

test('Run now says that no job was added if its job is a duplicate', async () => {
  const kind = defineJob('once', { dedup: () => 'key', merge: 'keep' })
  const { page } = await show({
    at,
    async fill(mill) {
      await mill.schedule('nightly', { every: '1d', kind })
      await mill.schedules.pause('nightly')
      await mill.enqueue(kind)
    },
  })
  await button(page, 'Run now').click()
  expect(await page.locator('.notice span').innerText()).toBe(
    'Nothing was added: this job exists already. The schedule stays paused.',
  )
})

test('the times of a schedule are in its zone, and labelled', async () => {
  const { mill, page, go } = await show({ browser: { timezoneId: 'America/Denver' } })
  await mill.schedule('berlin', { cron: '30 4 * * *', timezone: 'Europe/Berlin', kind: report })
  await mill.schedule('auckland', { cron: '0 8 * * 1', timezone: 'Pacific/Auckland', kind: report })
  const next = page.getByText(/^Next:/).locator('time')
  await go('/schedules/berlin')
  expect(await next.first().innerText()).toMatch(/ 04:30 Europe\/Berlin$/)
  await go('/schedules/auckland')
  await expect.poll(() => next.first().innerText()).toMatch(/^Mon .* 08:00 Pacific\/Auckland$/)

  const { id } = await mill.schedules.runNow('berlin')
  await go('/schedules')
  await page.locator('td.w').getByText('Europe/Berlin').waitFor()
  await go(`/jobs/${id}`)
  await page.locator('.facts').getByText('Europe/Berlin').waitFor()
})

test('a schedule shows its months in words, its end and its count', async () => {
  const endAt = new Date('2099-01-01T00:00:00Z')
  const { page } = await show({
    at,
    fill: (mill) =>
      mill.schedule('nightly', {
        every: '3mo',
        timezone: 'Asia/Tokyo',
        endAt,
        maxJobs: 12,
        kind: report,
      }),
  })
  await page.getByText('every 3 months').waitFor()
  expect(await page.getByText('It has enqueued').innerText()).toBe(
    '12 times left. It has enqueued 0 jobs at its regular times. It has no times after Thu 1 Jan 2099 09:00 Asia/Tokyo.',
  )
})

test('Pause keeps its reason through a failure and an undo, and an outdated Resume is refused', async () => {
  const { mill, page } = await show({
    at,
    allowDelete: false,
    fill: (mill) => mill.schedule('nightly', { every: '1d', kind: report }),
  })
  await button(page, 'Pause').click()
  await page.getByLabel('Reason').fill('too loud')
  await page.route('**/api/schedules/pause', (route) => route.abort(), { times: 1 })
  await button(page, 'Pause schedule').click()
  await page.getByRole('dialog').getByText('not responding').waitFor()
  await button(page, 'Pause schedule').click()
  await page.getByRole('main').getByRole('button', { name: 'Resume' }).click()
  await button(page, 'Pause it again').click()
  await page.getByText('nightly was paused.').waitFor()
  expect(await collect(mill.decisions.list({ what: 'pause-schedule' }))).toMatchObject([
    { why: 'too loud' },
    { why: 'too loud' },
  ])
  await mill.schedules.resume('nightly')
  await mill.schedules.pause('nightly', { by: 'bob', why: 'do not resume' })
  await page.locator('.notice').getByRole('button', { name: 'Resume' }).click()
  await page.locator('.notice').getByText('Now it is paused by bob').waitFor()
  await page.locator('td.next').getByText('do not resume').waitFor()
  expect(await button(page, 'Remove').count()).toBe(0)
})

test('Remove stays open after a lost response, and then cancels the waiting jobs', async () => {
  const { mill, page } = await show({
    at,
    async fill(mill) {
      await mill.schedule('nightly', { every: '1d', kind: report })
      await mill.schedules.runNow('nightly')
    },
  })
  await button(page, 'Remove').click()
  await page.getByText('No live worker handles its kind').waitFor()
  await page.getByLabel('Reason').fill('obsolete')
  await page.route('**/api/schedules/remove', (route) => route.fetch().then(() => route.abort()), {
    times: 1,
  })
  await button(page, 'Remove schedule').click()
  await page.getByRole('dialog').getByText('may still have been made').waitFor()
  await page.getByText('No schedules match.').waitFor()
  expect(await page.getByText('there is no schedule').count()).toBe(0)
  await button(page, 'Remove schedule').click()
  await page.getByText('had been removed already. 1 waiting job was cancelled.').waitFor()
  expect(await collect(mill.jobs.list())).toMatchObject([{ state: 'cancelled', why: 'obsolete' }])
})
