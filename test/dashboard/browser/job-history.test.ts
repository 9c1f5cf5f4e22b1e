import type { Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { gate } from '../../support/gate.ts'
import { until } from '../../support/until.ts'
import { useBrowser } from './fixture.ts'
import { charge, fail } from './shop.ts'

const { show } = useBrowser()

const HISTORY = 'section:has(> h2:text("History")) ol.log'

interface LongHistory {
  readonly page: Page
  /** Writes the entries `from` to `to`, each with its number as the note. */
  addEntries(from: number, to: number): Promise<void>
}

/** Shows all 55 entries of a job, which take two requests. */
async function showLongHistory({ apartMs }: { apartMs: number }): Promise<LongHistory> {
  const { mill, sql, page, go } = await show()
  const { id } = await mill.enqueue(charge, { order: 'a', amount: 1 }, { delay: '1h' })
  const addEntries: LongHistory['addEntries'] = async (from, to) => {
    await sql.query(
      `insert into journal (job_id, at, run, failures, outcome, note)
       select $1, timestamptz '2026-01-01' + i * $2::int * interval '1 ms', 0, 0, 'rescheduled', 'entry ' || i
       from generate_series($3::int, $4::int) i`,
      [id, apartMs, from, to],
    )
  }
  await addEntries(1, 55)
  await go(`/jobs/${id}`)
  await page.getByRole('button', { name: 'Show older entries' }).click()
  await page.getByRole('button', { name: 'Show older entries' }).waitFor({ state: 'detached' })
  return { page, addEntries }
}

async function shownEntries(page: Page): Promise<number[]> {
  const text = await page.locator(HISTORY).innerText()
  return [...text.matchAll(/entry (\d+)/g)].map(([, number]) => Number(number))
}

function downFrom(newest: number): number[] {
  return Array.from({ length: newest }, (_, at) => newest - at)
}

test('entries of the same millisecond are all shown, once and in order', async () => {
  const { page, addEntries } = await showLongHistory({ apartMs: 0 })
  expect(await shownEntries(page)).toEqual(downFrom(55))
  await addEntries(56, 58)
  await expect.poll(() => shownEntries(page)).toEqual(downFrom(58))
})

test('an error that the viewer has collapsed stays collapsed when a new entry moves it', async () => {
  const { mill, page, go } = await show()
  const { id } = await mill.enqueue(charge, { order: 'a', amount: 1 })
  await fail(mill, 1, 'card declined')
  await go(`/jobs/${id}`)
  const error = page.locator(HISTORY).locator('details')
  await error.locator('summary').click()
  await mill.jobs.retry(id)
  await page.locator(HISTORY).getByText('It was retried manually').waitFor()
  expect(await error.getAttribute('open')).toBeNull()
})

test('while older entries are loaded again, the newest are shown and the gap is marked', async () => {
  const { page, addEntries } = await showLongHistory({ apartMs: 1_000 })
  using response = gate()
  await page.route('**/api/jobs/*/journal?*', async (route) => {
    await response.enter('older entries')
    await route.continue().catch(() => undefined)
  })
  await addEntries(56, 58)
  await until(() => response.now > 0)
  const history = page.locator(HISTORY)
  expect(await history.innerText()).toMatch(/entry 58.*entry 9\s+Loading the entries in between…/s)
  response.open()
  await expect.poll(() => shownEntries(page)).toEqual(downFrom(58))
  expect(await history.innerText()).not.toContain('Loading')
})

test('a completed job shows the error that followed its transaction', async () => {
  const { mill, page, go } = await show()
  const { id } = await mill.enqueue(charge, { order: 'a', amount: 1 })
  const worker = mill.worker().handle(charge, async (_input, run) => {
    await run.transaction(async () => undefined)
    throw new Error('the mail server is down')
  })
  await worker.run({ until: 'idle' })
  await go(`/jobs/${id}`)
  expect(await page.getByRole('group', { name: 'Last error' }).innerText()).toMatch(
    /nothing was retried[^]+the mail server is down/,
  )
  expect(await page.locator(HISTORY).innerText()).toMatch(/completed[^]+the mail server is down/)
})
