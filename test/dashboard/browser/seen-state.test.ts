import { defineJob, RateLimited, typed } from 'millrace'
import type { Mill } from 'millrace'
import type { Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { collect } from '../../support/collect.ts'
import { useBrowser } from './fixture.ts'

const { show, onCleanup } = useBrowser()

const sync = defineJob('sync', { input: typed<string>(), queue: 'sync', group: (name) => name })
const access = () => ({ level: 'operate', by: 'ada' }) as const
const fill = (mill: Mill) => mill.enqueueMany(sync, ['acme', 'bolt'])
const queueOf = async (mill: Mill) => (await mill.queues.list())[0]
const rate = { limit: 100, per: 60_000 }

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true })
const confirm = (page: Page, name: string) =>
  page.getByRole('dialog').getByRole('button', { name, exact: true }).click()

/** Waits for the result of an action: an error in its dialog, or a notice. */
function outcome(page: Page): Promise<string> {
  return page.locator('dialog [role=alert], .notice').first().innerText()
}

async function takeLock(mill: Mill): Promise<number | undefined> {
  const lock = await mill.lock('import', { ttl: '10m' })
  onCleanup(() => lock?.release())
  return lock?.token
}

test('a lock that has changed hands is released only after its new holder was shown', async () => {
  const { mill, page } = await show({ at: '/locks', fill: takeLock })
  await button(page, 'Release').click()
  await mill.locks.release('import')
  const token = await takeLock(mill)
  // The second click follows the refusal.
  await button(page, 'Release the lock').dblclick({ delay: 200 })
  const text = await outcome(page)
  const locks = await mill.locks.list()
  expect(locks).toMatchObject([{ token }])
  expect(text).toContain(`${locks[0]?.owner} with the token ${token}`)
  await page.getByLabel('Reason').fill('stuck')
  await confirm(page, 'Release it from the new holder')
  await page.getByText('The lock import was released.').waitFor()
  expect((await mill.decisions.list().page()).items[0]).toMatchObject({ why: 'stuck' })
  expect(await mill.locks.list()).toEqual([])
})

test('releasing a lock that is no longer held says so', async () => {
  const { mill, page } = await show({ at: '/locks', fill: takeLock })
  await button(page, 'Release').click()
  await mill.locks.release('import')
  await confirm(page, 'Release the lock')
  expect(await outcome(page)).toContain('The lock import was no longer held.')
})

test('a phone shows since when a lock is held, and when it expires', async () => {
  const browser = { viewport: { width: 390, height: 700 } }
  const { page } = await show({ at: '/locks', fill: takeLock, browser })
  await button(page, 'Release').waitFor()
  expect(await page.locator('table time').filter({ visible: true }).count()).toBe(2)
})

test('saving limits does not erase those that someone else has saved meanwhile', async () => {
  const { mill, page } = await show({ at: '/queues/sync', fill })
  await button(page, 'Edit limits').click()
  const concurrency = page.getByLabel('Concurrency').first()
  await concurrency.fill('5')
  await mill.queues.limit('sync', { rate })
  await confirm(page, 'Save')
  const text = await outcome(page)
  expect((await queueOf(mill))?.limits?.override).toEqual({ rate })
  expect(text).toContain('100 per min')
  expect(await concurrency.inputValue()).toBe('5')
  await confirm(page, 'Save')
  await page.getByText('were changed').waitFor()
  expect((await queueOf(mill))?.limits?.override).toEqual({ rate, concurrency: 5 })

  await mill.queues.limit('sync', { concurrency: 7 })
  await button(page, 'Undo').click()
  await page.getByText('Now its override is: 7 at once, and it has no reason.').waitFor()
  expect((await queueOf(mill))?.limits?.override).toEqual({ concurrency: 7 })
})

test('the limits of a group keep their text after a conflict, and an unchanged save says so', async () => {
  const { mill, page } = await show({ at: '/queues/sync', fill })
  await button(page, 'Limit acme').click()
  await page.getByLabel('Concurrency').fill('5')
  await mill.queues.limit('sync', { concurrency: 5 }, { group: 'acme' })
  await confirm(page, 'Save')
  expect(await outcome(page)).toContain('Now its override is: 5 at once.')
  await confirm(page, 'Save')
  await page.getByText('Nothing changed').waitFor()
})

test('the dialog for defaults keeps its text when the server refuses it', async () => {
  const { mill, page } = await show({ at: '/queues/sync', fill })
  await button(page, 'Edit defaults').click()
  const editor = page.getByRole('textbox', { name: 'Defaults' })
  await editor.fill('{ "attempts": 3 }')
  await confirm(page, 'Save')
  await expect.poll(() => page.getByRole('dialog').getByRole('alert').count()).toBe(1)
  expect(await editor.inputValue()).toBe('{ "attempts": 3 }')

  await editor.fill('{ "priority": 1 }')
  await mill.queues.set('sync', { timeout: '1m' })
  await confirm(page, 'Save')
  await page.getByText('Now its defaults are {"timeout":"1m"}.').waitFor()
  expect(await editor.inputValue()).toBe('{ "priority": 1 }')
  await confirm(page, 'Save')
  await button(page, 'Undo').click()
  await expect.poll(async () => (await queueOf(mill))?.defaults).toEqual({ timeout: '1m' })
})

test('the dialog for all queues says so when someone else has paused them', async () => {
  const { mill, page } = await show({ at: '/queues', fill })
  await button(page, 'Pause all queues').click()
  await button(page, 'Pause 1 queue').waitFor()
  await mill.queues.pause('sync')
  const status = page.getByRole('dialog').getByRole('status').filter({ hasNotText: 'will wait' })
  expect(await status.innerText()).toBe('All queues are paused already.')
})

test('a refusal shows its time as the rest of the page does', async () => {
  const { mill, page } = await show({ at: '/queues/sync', fill })
  await button(page, 'Pause queue').click()
  await mill.queues.pause('sync', { by: 'bob' })
  await confirm(page, 'Pause queue')
  expect(await outcome(page)).toMatch(/paused by bob since (\w+ )?\d\d:\d\d/)

  await page.keyboard.press('Escape')
  await button(page, 'Resume queue').click()
  await button(page, 'Pause it again').hover()
  await mill.queues.pause('sync', { by: 'eve' })
  await button(page, 'Pause it again').click()
  await page.locator('.notice', { hasText: /paused by eve since (\w+ )?\d\d:\d\d/ }).waitFor()
})

test('resuming a queue keeps its hold, and pausing it again keeps the reason', async () => {
  const { mill, page } = await show({
    at: '/queues/sync',
    async fill(mill) {
      await fill(mill)
      const [job] = await mill.claim({ kinds: [sync] })
      await job?.retry({ error: new RateLimited('30m', { scope: 'queue' }) })
      await mill.queues.pause('sync', { why: 'unpaid' })
    },
  })
  await button(page, 'Resume queue').click()
  const text = await outcome(page)
  expect(await queueOf(mill)).toMatchObject({
    paused: false,
    limits: { heldUntil: expect.any(Date) },
  })
  expect(text).toContain('It stays on hold')
  await button(page, 'Pause it again').click()
  await expect.poll(() => queueOf(mill)).toMatchObject({ paused: true, pausedWhy: 'unpaid' })
})

test('resuming all queues ends only the pauses that its dialog has listed', async () => {
  const why = 'All queues were paused'
  const { mill, page } = await show({
    at: '/queues',
    fill: (mill) => mill.queues.pause('mail', { why }),
  })
  await button(page, 'Resume all queues').click()
  await button(page, 'Resume 1 queue').waitFor()
  await mill.queues.pause('sync', { why })
  await confirm(page, 'Resume 1 queue')
  expect(await outcome(page)).toContain('The queue sync was paused')
  expect(await mill.queues.list()).toMatchObject([{ paused: true }, { paused: true }])
  await confirm(page, 'Resume 2 queues')
  await page.getByText('2 queues were resumed.').waitFor()
})

test('a queue that does not exist says so, and cannot be paused', async () => {
  const { page, go } = await show({ at: '/queues/synk', fill })
  await expect.poll(() => page.getByRole('main').innerText()).toContain('No such queue')
  expect(await page.getByRole('button', { name: /Pause|Edit/ }).count()).toBe(0)
  await go('/queues/sync')
  await page.getByLabel('Go to group').fill('acne')
  await page.keyboard.press('Enter')
  await page.getByText('Not listed: acne').waitFor()
  await go('/workers/gone')
  await page.getByText('No such worker: gone').waitFor()
})

test('a hidden group does not look like a missing one', async () => {
  const { page } = await show({
    at: '/queues/mail',
    redact: (value) => (value === 'ada@example.org' ? '***' : value),
    async fill(mill) {
      const mail = defineJob('mail', { queue: 'mail' })
      for (const group of ['acme', 'ada@example.org'])
        await mill.enqueue(mail, undefined, { group })
    },
  })
  await page.getByText('Groups with hidden names are not listed.').waitFor()
  expect(await page.locator('.next-jobs').innerText()).toContain('hidden')
})

test('the audit log shows old and new values, and tells declared limits from an override', async () => {
  const limited = defineJob('limited', { queue: 'api', limits: { concurrency: 50 } })
  const { mill, page, go } = await show({ access })
  await mill.claim({ kinds: [limited] })
  await mill.queues.limit('api', { concurrency: 5 }, { by: 'ada' })
  await mill.queues.limit('api', { perGroup: { rate } }, { by: 'bob' })
  await mill.queues.set('api', { priority: 'low' }, { by: 'eve' })
  expect(await collect(mill.decisions.list())).toHaveLength(4)
  await go('/audit')
  const rows = await page.getByRole('table').locator('tbody tr').allInnerTexts()
  expect(rows.map((row) => row.replaceAll(/\s+/g, ' '))).toEqual([
    expect.stringMatching(/eve .* Before: none After: priority low/),
    expect.stringMatching(/bob overrode .* Before: 5 at once After: each group: 100 per min/),
    expect.stringMatching(/ada overrode .* Before: none After: 5 at once/),
    expect.stringMatching(/changed the declared limits of .* Before: none After: 50 at once/),
  ])
})
