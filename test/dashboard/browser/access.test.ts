import { expect, test } from 'vitest'
import { useBrowser } from './fixture.ts'
import { charge, fail, orders } from './shop.ts'

const { show } = useBrowser()

const PAGES = 'overview jobs failures queues workers schedules streams locks outboxes server'.split(
  ' ',
)

test('a read-only viewer sees no action buttons and no job input', async () => {
  const { mill, page, address, go } = await show({ access: () => 'view' })
  const responses: string[] = []
  page.on('response', async (response) => responses.push(await response.text().catch(() => '')))
  const secret = 'ada@example.org'
  const { id } = await mill.enqueue(charge, { order: secret, amount: 1 }, { dedup: secret })
  await mill.enqueueMany(charge, orders(2))
  await fail(mill, 1, 'card declined')
  const buttons = /retry|cancel|run now|reschedule|copy of|pause queue|release|skip|defaults/i
  for (const name of [...PAGES, `jobs/${id}`, 'queues/billing']) {
    await go(`/${name}`)
    await page.getByText('Read-only').waitFor()
    expect([name, ...(await page.getByRole('button', { name: buttons }).allInnerTexts())]).toEqual([
      name,
    ])
  }
  expect(responses.length).toBeGreaterThan(12)
  expect(responses.filter((text) => text.includes(secret))).toEqual([])
  const { status } = await fetch(`${address}/api/jobs/retry`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ ids: [id] }),
  })
  expect(status).toBe(403)
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'dead' })
})

test('a viewer who is signed out or has no access sees a message', async () => {
  let access: 'operate' | 'none' | Response = 'operate'
  const { page } = await show({
    access: () => (access instanceof Response ? access.clone() : access),
    fill: (mill) => mill.enqueueMany(charge, orders(2)),
  })
  await page.getByRole('table', { name: 'Queues' }).getByText('charge-card').waitFor()
  access = new Response('<form>', { status: 200, headers: { 'content-type': 'text/html' } })
  await page.getByText('You are signed out.').waitFor()
  access = 'operate'
  await page.getByRole('link', { name: 'Sign in' }).click()
  await page.getByRole('table', { name: 'Queues' }).getByText('charge-card').waitFor()
  access = 'none'
  await page.getByText('You have no access to this dashboard').waitFor()
  await page.reload()
  expect(await page.locator('body').innerText()).toContain('You have no access')
})

test('a dialog keeps its text while the viewer signs in again', async () => {
  let access: 'operate' | Response = 'operate'
  const { mill, page } = await show({
    at: '/queues/billing',
    access: () => (access instanceof Response ? access.clone() : access),
    fill: (mill) => mill.enqueueMany(charge, orders(1)),
  })
  await page.getByRole('button', { name: 'Pause queue' }).click()
  const dialog = page.getByRole('dialog')
  await dialog.getByLabel('Reason').fill('the bank is down')
  access = new Response(null, { status: 302, headers: { location: '/login' } })
  await dialog.getByRole('button', { name: 'Pause queue' }).click()
  await dialog.getByText('Sign in again in another tab').waitFor()
  access = 'operate'
  await dialog.getByRole('button', { name: 'Pause queue' }).click()
  await dialog.waitFor({ state: 'detached' })
  expect(await mill.queues.list()).toMatchObject([{ pausedWhy: 'the bank is down' }])
})

test('the rate limit of a proxy is reported once, and does not sign the viewer out', async () => {
  const { page } = await show({
    at: '/queues/billing',
    fill: (mill) => mill.enqueueMany(charge, orders(1)),
  })
  await page.route('**/api/queues/groups', (route) => route.fulfill({ status: 429, body: 'slow' }))
  await page.getByRole('heading', { name: 'Groups' }).waitFor()
  await expect
    .poll(() => page.getByRole('alert').allInnerTexts())
    .toEqual([expect.stringContaining('a proxy responded with 429')])
  await page.unrouteAll()
  await page.getByRole('alert').waitFor({ state: 'detached' })
})
