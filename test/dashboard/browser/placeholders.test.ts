import { defineJob, typed } from 'millrace'
import { expect, test } from 'vitest'
import { useBrowser } from './fixture.ts'

const { show } = useBrowser()
const publish = defineJob('publish', { input: typed<unknown>() })

test('only a redacted value is marked as hidden, and a copy keeps its stored value', async () => {
  const { mill, page, go } = await show()
  const { id } = await mill.enqueue(publish, { state: 'hidden', token: 't0p' })
  await go(`/jobs/${id}`)
  await page.locator('.json').waitFor()
  expect(await page.locator('.json').innerText()).toMatch(/"state": "hidden",\s+"token": hidden/)

  await page.getByRole('button', { name: 'Enqueue a copy' }).click()
  const dialog = page.getByRole('dialog')
  const enqueue = dialog.getByRole('button', { name: 'Enqueue', exact: true })
  await dialog.getByLabel('Input').fill('{ "state": "hidden", "secret": "hidden" }')
  await enqueue.click()
  await dialog.getByText('your edit may contain its mask').waitFor()
  await dialog.getByLabel('Input').fill('{ "state": "hidden", "token": "hidden", "n": 1 }')
  await enqueue.click()
  await expect
    .poll(async () => (await mill.jobs.list({ kind: publish }).page()).items)
    .toMatchObject([{ input: { state: 'hidden', token: 't0p', n: 1 } }, { id }])
})

test('a viewer reads the code and status of an error, and why it has no message', async () => {
  const { mill, page, go } = await show({ access: () => 'view' })
  await mill.enqueue(publish, 1, { retry: { failures: 1 } })
  const [claimed] = await mill.claim({ kinds: [publish] })
  await claimed?.fail(Object.assign(new Error('no Ada'), { code: 'NO_USER', status: 404 }))
  await go('/failures')
  await page.getByRole('link', { name: 'Show the dead jobs' }).click()
  const row = page.getByRole('row', { name: claimed?.id ?? '' })
  expect(await row.innerText()).toContain(
    'status 404 code NO_USER Error: message hidden, as it may quote payloads',
  )
})

test("a viewer's search for an email says why it is not possible, and is not retried", async () => {
  const { page, go } = await show({ access: () => 'view' })
  await go('/')
  await page.getByRole('combobox').first().fill('ada@example.org')
  await page.keyboard.press('Enter')
  const banner = page.getByRole('alert')
  await banner.getByText('You may not search in inputs and keys.').waitFor()
  expect(await banner.innerText()).not.toContain('Trying again')
})
