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
  await page.getByRole('link', { name: 'Reload the page' }).click()
  await page.getByRole('table', { name: 'Queues' }).getByText('charge-card').waitFor()
  access = 'none'
  await page.getByText('You have no access to this dashboard').waitFor()
  await page.reload()
  expect(await page.locator('body').innerText()).toContain('You have no access')
})
