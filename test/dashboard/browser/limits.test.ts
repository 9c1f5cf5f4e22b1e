import axe from 'axe-core'
import { defineJob, RateLimited, typed } from 'millrace'
import type { Mill } from 'millrace'
import { expect, test } from 'vitest'
import { collect } from '../../support/collect.ts'
import { findProblems } from './every-page.ts'
import { useBrowser } from './fixture.ts'
import { HOSTILE } from './hostile.ts'

const { show } = useBrowser()

const sync = defineJob('sync', {
  input: typed<string>(),
  queue: 'sync',
  group: (tenant) => tenant,
  limits: {
    concurrency: 50,
    rate: { limit: 600, per: '1m', burst: 100 },
    perGroup: { concurrency: 1 },
  },
})
const access = () => ({ level: 'operate', by: 'ada' }) as const
const claim = (mill: Mill, limit = 1) => mill.claim({ kinds: [sync], limit, lease: '10m' })

async function hold(mill: Mill, scope: 'group' | 'queue'): Promise<void> {
  const [job] = await claim(mill)
  await job?.retry({ error: new RateLimited('30m', { scope }) })
}

test('the list shows limits and a hold, and the page of the queue ends the hold', async () => {
  const { mill, sql, page } = await show({
    at: '/queues',
    async fill(mill) {
      await mill.enqueueMany(sync, ['acme', 'bolt', 'cask'])
      await claim(mill, 2)
      await hold(mill, 'queue')
    },
  })
  await page.getByText('2 of 50 running, 600 per min, burst 100').waitFor()
  await page.getByText('on hold until').waitFor()
  // As a claim writes them before the queue has limits.
  await sql.query(`update leases set limited_queue = null, worker = 'old-1'`)
  await page.getByRole('rowheader').getByRole('link', { name: 'sync' }).click()
  await page.getByRole('button', { name: 'End hold' }).click()
  await page.getByText('The hold of the queue sync has ended.').waitFor()
  expect(await mill.queues.list()).toMatchObject([{ limits: { heldUntil: null } }])
  await page.getByText('do not count the runs of these workers').waitFor()
  await page.getByRole('link', { name: 'old-1' }).first().waitFor()
})

test('an override is corrected after an error, saved, removed and restored with the keyboard', async () => {
  const { mill, page } = await show({ at: '/queues/sync', access, fill: (mill) => claim(mill) })
  const override = async () => (await mill.queues.list())[0]?.limits?.override
  await page.getByRole('button', { name: 'Edit limits' }).press('Enter')
  const dialog = page.getByRole('dialog', { name: 'Limits of queue sync' })
  await dialog.waitFor()
  await page.keyboard.type('0\n')
  await dialog
    .getByRole('alert')
    .getByText('To run no jobs, close this dialog and use Pause.')
    .waitFor()
  await page.keyboard.press('Backspace')
  for (const text of ['5', '100/90s', '', 'none', '', '', 'slow partner']) {
    await page.keyboard.type(text)
    await page.keyboard.press('Tab')
  }
  await page.keyboard.press('Enter')
  await page.getByText('ada set the override: “slow partner”.').waitFor()
  const saved = {
    concurrency: 5,
    rate: { limit: 100, per: 90_000 },
    perGroup: { concurrency: null },
  }
  expect(await override()).toEqual(saved)
  expect(
    await page.getByRole('row', { name: 'Whole queue' }).getByRole('cell').allInnerTexts(),
  ).toEqual([
    '50 at once, 600 per min, burst 100',
    '5 at once, 100 per 90 s',
    '5 at once, 100 per 90 s',
  ])
  // The focus is back on the button.
  await page.keyboard.press('Enter')
  await dialog.getByRole('button', { name: 'Remove override' }).press('Enter')
  await dialog.waitFor({ state: 'detached' })
  expect(await override()).toEqual({})
  await page.getByRole('button', { name: 'Undo' }).press('Enter')
  await expect.poll(override).toEqual(saved)
})

test('a group is found among many, paused, limited and resumed, and its name is in no URL', async () => {
  const tenants = Array.from({ length: 45 }, (_, at) => `tenant-${10 + at}`)
  const { mill, page, go } = await show({ access, fill: (mill) => mill.enqueueMany(sync, tenants) })
  const urls: string[] = []
  page.on('request', (request) => urls.push(request.url()))
  await go('/queues/sync')
  const links = page.getByRole('table', { name: 'Groups' }).getByRole('link')
  for (const [key, from] of [
    ['[', 0],
    [']', 20],
    [']', 40],
    ['[', 20],
  ] as const) {
    await page.keyboard.press(key)
    await expect.poll(() => links.allInnerTexts()).toEqual(tenants.slice(from, from + 20))
  }
  await page.getByLabel('Go to group').fill('tenant-53')
  await page.keyboard.press('Enter')
  await expect.poll(() => links.allInnerTexts()).toEqual(['tenant-53', 'tenant-54'])

  await page.getByRole('button', { name: 'Pause tenant-53' }).click()
  await page.keyboard.type('unpaid\n')
  await page.getByText('ada paused group tenant-53: “unpaid”').waitFor()
  await page.getByRole('button', { name: 'Limit tenant-53' }).click()
  await page.keyboard.type('4\n')
  await page.getByRole('row', { name: /tenant-53 0 of 4 .*paused 4 at once/ }).waitFor()
  const changed = async () =>
    (await collect(mill.queues.groups('sync'))).filter((each) => each.paused || each.override)
  expect(await changed()).toMatchObject([{ group: 'tenant-53', paused: true }])
  await page.getByRole('button', { name: 'Resume tenant-53' }).click()
  await expect.poll(changed).toMatchObject([{ paused: false, override: { concurrency: 4 } }])

  await links.first().click()
  await page.getByText('1 job matches.').waitFor()
  expect([page.url(), ...urls].filter((url) => url.includes('tenant'))).toEqual([])
})

test('a bulk cancel of the due jobs of a group leaves the other groups alone', async () => {
  const { mill, page } = await show({
    at: '/jobs?state=due&queue=sync',
    fill: (mill) => mill.enqueueMany(sync, ['acme', 'bolt', 'acme', 'acme2']),
  })
  await page.getByText('4 jobs match.').waitFor()
  await page.getByRole('searchbox', { name: 'Group' }).fill('acme')
  await page.keyboard.press('Enter')
  await page.getByText('2 jobs match.').waitFor()
  await page.getByRole('checkbox').first().check()
  await page.getByRole('button', { name: 'Select all matching jobs' }).click()
  await page.getByRole('button', { name: 'Cancel' }).click()
  await page.getByText('Due jobs in queue sync of group acme.').waitFor()
  await page.getByRole('button', { name: 'Cancel 2 jobs' }).click()
  await page.getByText('2 jobs were cancelled.').waitFor()
  expect(await collect(mill.jobs.list({ state: 'cancelled' }))).toMatchObject([
    { group: 'acme' },
    { group: 'acme' },
  ])
})

test('the page of a job names each cause, and offers only the action that helps', async () => {
  const { mill, page, go } = await show({ payloads: 'never' })
  await mill.enqueue(sync, 'acme')
  const { id } = await mill.enqueue(sync, 'acme')
  await hold(mill, 'group')
  await mill.queues.pause('sync', { group: 'acme' })
  await go(`/jobs/${id}`)
  const actions = () => page.locator('.actions > *').allInnerTexts()
  const others = ['Cancel', 'Reschedule', 'Enqueue a copy', 'Delete', 'Show limits']
  await page.getByText(/Its group has been paused since .* Its group is on hold until/).waitFor()
  await expect.poll(actions).toEqual(['Resume group', ...others, 'Show workers'])
  await page.getByRole('button', { name: 'Resume group' }).click()
  await page.getByText('The group was resumed. It stays on hold').waitFor()
  await page.getByRole('button', { name: 'End hold of group' }).click()
  await page.getByText('The hold of the group has ended.').waitFor()

  await mill.queues.limit('sync', { rate: { limit: 1, per: '1h' } })
  await mill.enqueue(sync, 'acme', { priority: 0 })
  await claim(mill)
  await page
    .getByText(/^Its group is at its limit: 1 of 1 are running. Its queue is at its rate limit/)
    .waitFor()
  expect(await actions()).toEqual(others)
  expect(await page.locator('body').innerText()).not.toContain('acme')
})

test('a read-only viewer sees limits without buttons, and groups only with payloads', async () => {
  for (const payloads of ['view', 'operate'] as const) {
    const { page } = await show({
      at: '/queues/sync',
      access: () => 'view',
      payloads,
      async fill(mill) {
        await mill.enqueueMany(sync, ['acme', 'acme'])
        await claim(mill)
      },
    })
    await page.getByText('1 of 50 running.').waitFor()
    if (payloads === 'view') await page.getByRole('link', { name: 'acme' }).waitFor()
    else await page.getByText('You do not have permission to see groups.').waitFor()
    expect(await page.getByRole('button', { name: /acme|limit|hold/i }).count()).toBe(0)
  }
})

test.each([1280, 375])(
  'hostile names of groups stay text, on a screen of %d pixels',
  async (width) => {
    const long = HOSTILE.find((name) => name.length === 200) ?? ''
    const { mill, page, go } = await show({
      browser: { viewport: { width, height: 800 }, colorScheme: width > 400 ? 'light' : 'dark' },
      async fill(mill) {
        await mill.enqueueMany(sync, [...HOSTILE, ...HOSTILE])
        await hold(mill, 'group')
        await mill.queues.limit('sync', { concurrency: 5 }, { by: long, why: long })
        await mill.schedule('nightly', { every: '1d', kind: sync, input: long })
        for (const group of HOSTILE.slice(1)) {
          await mill.queues.limit('sync', { concurrency: 2 }, { group, why: group })
          await mill.queues.pause('sync', { group })
        }
      },
    })
    await page.evaluate(axe.source)
    const [job] = await collect(mill.jobs.list({ group: long }))
    for (const fragment of [
      '/queues',
      '/jobs',
      `/jobs/${job?.id}`,
      '/schedules/nightly',
      '/queues/sync',
    ]) {
      await go(fragment)
      expect([fragment, await findProblems(page)]).toEqual([fragment, []])
    }
    await page.getByRole('button', { name: `Limit ${long}` }).click()
    expect(await findProblems(page)).toEqual([])
    expect(
      await page.getByRole('dialog').evaluate((each) => each.scrollWidth - each.clientWidth),
    ).toBe(0)
    await page.keyboard.press('Escape')
    const links = page.getByRole('table', { name: 'Groups' }).getByRole('link')
    for (const group of HOSTILE) {
      await links.getByText(group, { exact: true }).click()
      await page.getByText('2 jobs match.').waitFor()
      await page.goBack()
    }
  },
)
