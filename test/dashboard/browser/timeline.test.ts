import { once } from 'node:events'
import axe from 'axe-core'
import { defineJob, typed } from 'millrace'
import { expect, test } from 'vitest'
import { fail, startFlow } from '../../workflows/flows.ts'
import { findProblems } from './every-page.ts'
import { useBrowser } from './fixture.ts'

const { show } = useBrowser()

test('a running workflow shows its failed attempts, its running step and its live output', async () => {
  const { mill, page, go } = await show({ showOutput: true })
  const retry = { failures: 3, backoff: { type: 'fixed', base: 1 } } as const
  const kind = defineJob('answer', { output: typed<string>(), steps: { retry } })
  let write: ((text: string) => void) | undefined
  await mill
    .worker({ grace: 0 })
    .handle(kind, async (_input, run) => {
      await run.step('model', async (_key, { attempt, emit }) => {
        if (attempt < 3) fail(new Error(`overloaded ${attempt}`))
        write = emit
        emit('Hello')
        await once(run.signal, 'abort')
      })
    })
    .start()
  await go(`/jobs/${(await mill.enqueue(kind)).id}`)
  await page.locator('.why').getByText('The step “model” has been running for').waitFor()
  write?.(', Ada')
  await page.getByRole('log', { name: 'Output' }).getByText('Hello, Ada').waitFor()
  await page.getByRole('button', { name: 'model' }).press('Enter')
  await expect
    .poll(() => page.locator('.timeline-details').innerText())
    .toMatch(/overloaded 1.*overloaded 2.*Attempt 3/s)
  await page.evaluate(axe.source)
  expect(await findProblems(page)).toEqual([])
  await page.setViewportSize({ width: 375, height: 800 })
  await page.emulateMedia({ colorScheme: 'dark' })
  expect(await findProblems(page)).toEqual([])
})

test('a thousand steps have one tab stop, arrow keys and a filter', async () => {
  const { mill, sql, page, go } = await show()
  const id = await startFlow(mill, async (run) => {
    for (let count = 0; count < 1_000; count += 1) await run.step(`line ${count}`, () => count)
  })
  await mill.jobs.wait(id)
  await sql.query(
    `update steps set finished_at = started_at + interval '1h' where name = 'line 500'`,
  )
  await go(`/jobs/${id}`)
  await page.getByText('line 0', { exact: true }).waitFor()
  await page.getByLabel('Filter the rows').focus()
  for (const key of ['Tab', 'End', 'ArrowUp']) await page.keyboard.press(key)
  expect(await page.locator(':focus bdi').innerText()).toBe('line 998')
  await page.keyboard.press('Tab')
  expect(await page.locator('.timeline :focus').count()).toBe(0)
  await page.getByLabel('Filter the rows').fill('line 77')
  await expect.poll(() => page.locator('button.timeline-row').count()).toBe(11)
  await page.getByLabel('Filter the rows').fill('')
  await page.getByRole('button', { name: 'Sort by duration' }).click()
  await expect.poll(() => page.locator('.timeline-row bdi').first().innerText()).toBe('line 500')
})

test('a completed step labels its earlier error, and its duration does not wrap', async () => {
  const { mill, page, go } = await show()
  const retry = { failures: 2, backoff: { type: 'fixed', base: 1 } } as const
  const id = await startFlow(mill, (run) =>
    run.step('render', (_key, { attempt }) => (attempt === 1 ? fail() : 'ok'), { retry }),
  )
  await mill.jobs.wait(id)
  await go(`/jobs/${id}`)
  const steps = page.getByRole('list', { name: 'Steps' })
  expect(await steps.innerText()).toMatch(/"ok"\s+An earlier attempt failed with:\s+Error: busy/)
  await page.evaluate(`document.querySelector('.why').style.width = '0'`)
  expect(
    await page.evaluate(`document.querySelector('.why .nowrap').getClientRects().length`),
  ).toBe(1)
})
