import type { Locator, Page } from 'playwright-core'
import { expect } from 'vitest'

const MAX_CLICKS_TO_CAUSE = 3
const MAX_CLICKS_TO_CURE = 4

/** A person on call, who begins at the overview. Each click and each search is counted. */
export interface Operator {
  follow(name: string | RegExp, within?: Locator): Promise<void>
  press(name: string | RegExp, within?: Locator): Promise<void>
  search(text: string): Promise<void>
  /** The page shows these texts after at most 3 clicks. */
  findsCause(...texts: readonly (string | RegExp)[]): Promise<void>
  /** The page shows this text after at most 4 more clicks. */
  cures(text: string | RegExp): Promise<void>
}

export function createOperator(page: Page): Operator {
  let clicks = 0

  async function click(
    role: 'link' | 'button',
    name: string | RegExp,
    within?: Locator,
  ): Promise<void> {
    clicks += 1
    await (within ?? page.locator('body')).getByRole(role, { name, exact: true }).first().click()
  }

  async function reach(texts: readonly (string | RegExp)[], maxClicks: number): Promise<void> {
    for (const text of texts) await page.getByText(text).filter({ visible: true }).first().waitFor()
    expect(clicks, 'clicks').toBeLessThanOrEqual(maxClicks)
    clicks = 0
  }

  return {
    follow: (name, within) => click('link', name, within),
    press: (name, within) => click('button', name, within),
    async search(text) {
      clicks += 1
      await page.locator('header').getByRole('combobox').click()
      await page.keyboard.type(`${text}\n`)
    },
    findsCause: (...texts) => reach(texts, MAX_CLICKS_TO_CAUSE),
    cures: (text) => reach([text], MAX_CLICKS_TO_CURE),
  }
}
