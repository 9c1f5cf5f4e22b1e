import { defineJob, defineStream, typed } from 'millrace'
import type { Locator, Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { collect } from '../../support/collect.ts'
import { useBrowser } from './fixture.ts'
import { charge, fail, orders } from './shop.ts'

const { show } = useBrowser()

const SEED = Number(process.env['SEED'] ?? 1)

function button(page: Page, name: string): Locator {
  return page.locator(`button:text-is("${name}")`)
}

/** Returns a function that picks about `share` of some items. */
function createPicker(seed: number): <T>(items: readonly T[], share: number) => T[] {
  let state = seed
  const random = (): number => (state = (state * 48_271) % 2_147_483_647) / 2_147_483_647
  return (items, share) => items.filter(() => random() < share)
}

// Dead jobs are ordered by when they died, and all others by id.
test.each(['due', 'dead'] as const)(
  `paging through %s jobs that change under a selection shows each job once, in both directions (seed ${SEED})`,
  async (state) => {
    const pick = createPicker(SEED)
    const { mill, page, go } = await show({ at: '/locks' })
    async function add(count: number): Promise<void> {
      await mill.enqueueMany(charge, orders(count))
      if (state === 'dead') await fail(mill, count, 'card declined')
    }
    const matching = async (): Promise<string[]> => {
      const list = state === 'dead' ? mill.jobs.dead() : mill.jobs.list({ state: 'pending' })
      return (await collect<{ id: string }>(list)).map(({ id }) => id)
    }
    const shownIds = (): Promise<string[]> => page.locator('.job-id').allTextContents()

    /** Selects the first row, and lets others leave and arrive until the page shows that. */
    async function change(shown: readonly string[]): Promise<void> {
      await page.locator('.box input').first().dispatchEvent('click')
      await page.getByText('1 job selected').waitFor()
      const others = (await matching()).filter((id) => id !== shown[0])
      const left = pick(others, 0.1)
      await add(pick(others, 0.05).length)
      await mill.jobs.remove({ id: left })
      // Switching it on reads the list at once.
      for (const _ of ['off', 'on']) await page.locator('[role=switch]').dispatchEvent('click')
      const gone = shown.filter((id) => left.includes(id))
      await expect.poll(() => page.locator('tr.gone .job-id').allTextContents()).toEqual(gone)
    }

    async function walk(direction: 'Older' | 'Newer'): Promise<void> {
      const before = await matching()
      const pages: string[][] = []
      for (;;) {
        const shown = await shownIds()
        pages.push(shown)
        if (shown.length > 0) await change(shown)
        if ((await button(page, direction).count()) === 0) break
        await button(page, direction).dispatchEvent('click')
        await page.locator('table.old').waitFor({ state: 'detached' })
      }
      const seen = (direction === 'Older' ? pages : pages.toReversed()).flat()
      const throughout = (await matching()).filter((id) => before.includes(id))
      expect(pages.length).toBeGreaterThan(2)
      expect(seen.filter((id) => throughout.includes(id))).toEqual(throughout)
      await page.keyboard.press('Escape')
      await expect.poll(() => page.locator('tr.gone').count()).toBe(0)
    }

    await add(170)
    await go(`/jobs?state=${state}`)
    await page.locator('.job-id').first().waitFor()
    await walk('Older')
    // The first page can no longer hold all jobs above the second.
    await add(60)
    await walk('Newer')
  },
)

test('while all matching jobs are selected, no box can be changed', async () => {
  const { page } = await show({
    at: '/jobs?state=due',
    fill: (mill) => mill.enqueueMany(charge, orders(3)),
  })
  await button(page, 'Select all matching jobs').click()
  await page.getByText('All matching jobs are selected').waitFor()
  expect(await page.getByRole('checkbox', { checked: true, disabled: true }).count()).toBe(3)
})

test('paging shows each event once, and ends where the stream was trimmed', async () => {
  const sales = defineStream('sales', { data: typed<number>() })
  const { page } = await show({
    at: '/streams/sales',
    async fill(mill) {
      await mill.publishMany(
        sales,
        Array.from({ length: 130 }, (_, data) => ({ data })),
      )
      await mill.streams.read(sales)
      await mill.streams.trim(sales, { before: 71 })
    },
  })
  const ends = async (): Promise<unknown> => {
    const offsets = await page.locator('.events .n').allTextContents()
    return [offsets.at(0), offsets.at(-1)]
  }
  await expect.poll(ends).toEqual(['130', '81'])
  await button(page, 'Older').click()
  await expect.poll(ends).toEqual(['80', '71'])
  await page.getByText('Earlier events were trimmed.').waitFor()
  expect(await button(page, 'Older').count()).toBe(0)
  await button(page, 'Newer').click()
  await expect.poll(ends).toEqual(['130', '81'])
})

test('the overview counts expired jobs as jobs, because they have no failed run', async () => {
  const { page, sql, mill, go } = await show({ at: '/locks' })
  await mill.enqueueMany(defineJob('code'), [undefined, undefined, undefined])
  await mill.jobs.cancel({ kind: 'code' })
  await sql.query("update finished set state = 'dead', reason = 'expired'")
  await go('/')
  expect(await page.locator('.causes .n').innerText()).toBe('3 jobs')
})
