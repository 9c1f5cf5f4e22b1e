import axe from 'axe-core'
import { defineOutbox, typed } from 'millrace'
import { expect, test } from 'vitest'
import { findProblems } from './every-page.ts'
import { useBrowser } from './fixture.ts'

const { show } = useBrowser()
const hooks = defineOutbox('webhooks', {
  message: typed<string>(),
  key: (tenant) => tenant,
  onDead: 'continue',
  retry: { backoff: { type: 'fixed', base: '1h' } },
})

test.each([
  ['operate', 'acme', 'status 500'],
  ['view', 'not shown', 'message hidden, as it may quote payloads'],
] as const)('with access to %s, a stuck key is listed as "%s"', async (level, key, message) => {
  const { mill, sql, page, go } = await show({ access: () => level, at: '/locks' })
  const { id } = await mill.send(hooks, 'acme')
  await Promise.all(Array.from({ length: 21 }, () => mill.send(hooks, 'acme')))
  await sql.query("update outbox_line set due_at = due_at - interval '3 hours'")
  await mill
    .worker()
    .deliver(hooks, () => Promise.reject(new Error('status 500')))
    .start()
  await expect.poll(() => mill.jobs.get(id)).toMatchObject({ failures: 1 })
  await go('/outboxes')
  const table = page.getByRole('table', { name: 'Keys furthest behind' })
  await expect
    .poll(() => table.locator('td').allInnerTexts())
    .toEqual(['webhooks', key, expect.stringMatching(/^3\sh/), '22', `Error: ${message}`])
  expect((await page.content()).includes('acme')).toBe(level === 'operate')
  await page.setViewportSize({ width: 375, height: 700 })
  await page.evaluate(axe.source)
  expect(await findProblems(page)).toEqual([])
  await table.getByRole('link').click()
  await page.waitForURL((url) => url.search === `?page=jobs&id=${id}`)
})

test('after a partial read the page does not say that no message is due', async () => {
  const keys = Array.from({ length: 1_001 }, (_, index) => `tenant ${index}`)
  const { page } = await show({
    at: '/outboxes/webhooks',
    fill: (mill) => Promise.all(keys.map((key) => mill.send(hooks, key, { delay: '1h' }))),
  })
  await page.getByText('This list is partial').waitFor()
  expect(await page.getByText('has a message that is due').count()).toBe(0)
})

test('the page is labelled with the time of its oldest figures, also after a 304', async () => {
  const { page } = await show({ at: '/outboxes' })
  await page.locator('.live time').waitFor()
  const readAt = '2025-06-15T12:00:00.000Z'
  await page.route('**/api/outboxes', (route) =>
    route.fulfill({ status: 304, headers: { 'millrace-read-at': readAt } }),
  )
  await page.locator(`.live time[datetime="${readAt}"]`).waitFor()
  expect(await page.locator('.live').innerText()).toContain('Updated')
})

test('a mistyped outbox or kind is named as unknown, and offers no action', async () => {
  const { page, go } = await show({ at: '/outboxes/typo' })
  await page.getByRole('heading', { name: 'No such outbox' }).waitFor()
  await go('/kinds/typo')
  await page.getByText('No worker has published this kind.').waitFor()
  expect(await page.getByRole('button', { name: 'Enqueue a job' }).count()).toBe(0)
})
