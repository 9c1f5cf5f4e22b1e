import axe from 'axe-core'
import { defineOutbox, typed } from 'millrace'
import { expect, test } from 'vitest'
import { findProblems } from './every-page.ts'
import { useBrowser } from './fixture.ts'

const { show } = useBrowser()
const hooks = defineOutbox('hooks', { message: typed<number>() })

test('cancelling and retrying an outbox message ask first, and say what becomes of the order', async () => {
  const { mill, page, go, schema } = await show({
    browser: { viewport: { width: 375, height: 700 } },
  })
  const { id } = await mill.send(hooks, 1, { key: 'a' })
  await go(`/jobs/${id}`)
  await page.getByText(`millrace jobs journal ${id} --schema ${schema}`).waitFor()
  await page.keyboard.press('c')
  await page.getByText('Later messages of its key go ahead without it.').waitFor()
  await page.evaluate(axe.source)
  expect(await findProblems(page)).toEqual([])
  await page.getByRole('button', { name: 'Cancel 1 job' }).press('Enter')
  await page.getByRole('button', { name: 'Retry', exact: true }).click()
  await page.getByText('It will arrive after newer messages of its key').waitFor()
  await page.getByRole('button', { name: 'Retry 1 job' }).press('Enter')
  await page.getByText('1 job was retried.').waitFor()
  await go('/audit')
  await page.getByText('cancelled 1 job of kind hooks').getByRole('link').waitFor()
})
