import type { JobFilter } from 'millrace'
import { dashboard } from 'millrace/dashboard'
import type { Page } from 'playwright-core'
import { expect } from 'vitest'
import { manualSetup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'
import type { BrowserFixture } from './fixture.ts'
import { createOperator } from './operator.ts'
import type { Operator } from './operator.ts'
import { serve } from './serve.ts'

/** An application with real workers and a dashboard, on a manual clock. */
export interface Incident extends ManualSetup {
  readonly page: Page
  readonly operator: Operator
  /** Moves the clock in steps, so that the workers keep reporting. */
  passMinutes(minutes: number): Promise<void>
  untilCount(filter: JobFilter, count: number): Promise<void>
  /** Opens the overview, and expects one finding for each pattern. */
  expectFindings(...patterns: readonly RegExp[]): Promise<void>
  /** Expects no finding five minutes later, and returns the heading of the overview. */
  headlineAfter5Minutes(): Promise<string>
}

const STEP_MS = 10_000
// Workers report each minute, and count as alive for two.
const MAX_REPORT_AGE_MS = 80_000

export async function openIncident({ open, onCleanup }: BrowserFixture): Promise<Incident> {
  const fixture = await manualSetup()
  const { mill, clock } = fixture
  onCleanup(fixture.close)
  const board = dashboard(mill, {
    access: () => ({ level: 'operate', by: 'ada' }),
    allowDelete: true,
  })
  const { origin, close } = await serve((request, response) => void board.node(request, response))
  onCleanup(close)
  const page = await open(`${origin}/`)

  async function step(): Promise<void> {
    clock.advance(STEP_MS)
    await until(async () =>
      (await mill.workers.list()).every(
        ({ isAlive, seenAt }) => !isAlive || clock.now() - seenAt.getTime() < MAX_REPORT_AGE_MS,
      ),
    )
  }

  async function passMinutes(minutes: number): Promise<void> {
    // An open page would poll while the clock jumps, and its requests would time out.
    await page.goto('about:blank')
    for (let ms = 0; ms < minutes * 60_000; ms += STEP_MS) await step()
  }

  async function expectFindings(...patterns: readonly RegExp[]): Promise<void> {
    const expected = patterns.map((pattern): unknown => expect.stringMatching(pattern))
    // The workers write their counts at the first step. The second one expires the dashboard's cache.
    await passMinutes(1 / 6)
    await expect
      .poll(async () =>
        (await mill.health.attention()).map(({ subject, message }) => `${subject}: ${message}`),
      )
      .toEqual(expected)
    await step()
    await page.goto(`${origin}/`)
    await page.getByRole('heading', { name: /needs? attention|No problems detected/ }).waitFor()
    expect(await page.locator('.findings li').allInnerTexts()).toEqual(expected)
  }

  return {
    ...fixture,
    page,
    operator: createOperator(page),
    passMinutes,
    expectFindings,
    untilCount: (filter, count) =>
      expect.poll(async () => (await mill.jobs.count(filter)).value).toBe(count),
    async headlineAfter5Minutes() {
      await passMinutes(4.5)
      await expectFindings()
      return page.getByRole('heading', { level: 1 }).innerText()
    },
  }
}
