import { setTimeout as sleep } from 'node:timers/promises'
import { defineJob, open, typed } from 'millrace'
import type { Mill } from 'millrace'
import { dashboard } from 'millrace/dashboard'
import type { Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { startServer } from '../../support/postgres-server.ts'
import type { TestServer } from '../../support/postgres-server.ts'
import { isShortRun } from '../../support/short-run.ts'
import { hasNoBrowser } from './chromium.ts'
import { useBrowser } from './fixture.ts'
import { createOperator } from './operator.ts'
import { serve } from './serve.ts'

const browser = useBrowser()
const newsletter = defineJob('newsletter', { input: typed<number>(), queue: 'mail' })
const receipt = defineJob('send-receipt', { input: typed<number>(), queue: 'mail' })
// Of 10 000 jobs each. Both sizes are above the largest exact count.
const BATCHES = isShortRun ? 15 : 100
const MINUTES_5 = { timeout: 300_000 }

/** A server, a worker with one slot, and a dashboard, on the real clock. */
async function openShop(): Promise<{ server: TestServer; mill: Mill; page: Page }> {
  const server = await startServer()
  browser.onCleanup(() => server.close())
  const mill = await open(server.url(), { migrate: 'auto', logger: false })
  browser.onCleanup(() => mill.close())
  await mill
    .worker({ concurrency: 1 })
    .handle(newsletter, () => sleep(200))
    .handle(receipt, () => undefined)
    .start()
  const board = dashboard(mill, {
    access: () => 'operate',
    allowDelete: true,
    targets: { mail: '5s' },
  })
  const { origin, close } = await serve((request, response) => void board.node(request, response))
  browser.onCleanup(close)
  const page = await browser.open(`${origin}/`)
  await page.getByRole('heading', { name: 'No problems detected' }).waitFor()
  return { server, mill, page }
}

test.skipIf(hasNoBrowser)(
  'jobs that were enqueued by mistake are deleted, and the other jobs of their queue run',
  { timeout: 1_500_000 },
  async () => {
    const { mill, page } = await openShop()
    const operator = createOperator(page)
    const inputs = Array.from({ length: 10_000 }, (_, at) => at)
    for (let batch = 0; batch < BATCHES; batch += 1) await mill.enqueueMany(newsletter, inputs)
    await mill.enqueueMany(receipt, [1, 2, 3])
    await page.locator('.findings li', { hasText: 'mail' }).first().waitFor(MINUTES_5)

    await operator.follow('Open queue')
    await operator.follow('newsletter', page.getByRole('table', { name: 'Queues' }))
    await operator.findsCause('Select all matching jobs')
    await operator.press('Select all matching jobs')
    await operator.press('Delete')
    await page.getByRole('button', { name: /^Delete [\d,]+\+? jobs$/ }).waitFor(MINUTES_5)
    await operator.press(/^Delete [\d,]+\+? jobs$/)
    await page.getByText(/matching jobs? remains?\./).waitFor({ timeout: 1_200_000 })
    // Meanwhile, the worker has run up to five jobs per second.
    await operator.cures(
      isShortRun
        ? /^(14\d,\d{3}|150,000) jobs were deleted\./
        : /^(99\d,\d{3}|1,000,000) jobs were deleted\./,
    )

    await expect
      .poll(async () => (await mill.jobs.count({ kind: receipt, state: 'completed' })).value)
      .toBe(3)
    await page.keyboard.press('Escape')
    await operator.follow(/^Overview/)
    await page.getByRole('heading', { name: 'No problems detected' }).waitFor(MINUTES_5)
  },
)

test.skipIf(hasNoBrowser)(
  'a database restart is reported at once, and the page and the worker recover by themselves',
  async () => {
    const { server, mill, page } = await openShop()
    const operator = createOperator(page)
    await server.stop('immediate')
    await operator.findsCause(/^Not updated since .*database/i)
    // The page must not claim that all is well while it cannot know.
    expect(await page.getByRole('heading', { level: 1 }).innerText()).toBe('Status unknown')

    await server.start()
    await page.getByRole('heading', { name: 'No problems detected' }).waitFor(MINUTES_5)
    const { id } = await mill.enqueue(receipt, 1)
    expect(await mill.jobs.wait(id)).toMatchObject({ state: 'completed' })
    expect(await page.getByRole('alert').count()).toBe(0)
  },
)
