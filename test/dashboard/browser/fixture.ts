import type { Mill } from 'millrace'
import { dashboard } from 'millrace/dashboard'
import type { DashboardOptions } from 'millrace/dashboard'
import type { Browser, BrowserContextOptions, Page } from 'playwright-core'
import { afterAll, afterEach, expect } from 'vitest'
import { setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { startChromium } from './chromium.ts'
import { serve } from './serve.ts'

export interface ShowOptions extends Partial<DashboardOptions<unknown>> {
  /** The route to open: `/jobs?state=dead`. */
  readonly at?: string
  /** Stores the data before the page is opened. */
  readonly fill?: (mill: Mill) => Promise<unknown>
  /** Wraps the client that is passed to the dashboard. */
  readonly as?: (mill: Mill) => Mill
  /** The database URL. Defaults to the database of the test file. */
  readonly database?: string
  readonly browser?: BrowserContextOptions
}

export interface OpenDashboard extends Setup {
  readonly page: Page
  /** The dashboard's URL: `http://127.0.0.1:<port>/admin/jobs` */
  readonly address: string
  /** Opens a route, as a link in the page does, and waits for its data. */
  go(route: string): Promise<void>
}

/** The browser fixture of a test file. */
export interface BrowserFixture {
  /** A dashboard with its own data, in its own page. Both are closed after the test. */
  show(options?: ShowOptions): Promise<OpenDashboard>
  /** Another page, such as one of another viewer. It fails the test if it sends a request to another host. */
  open(address: string, options?: BrowserContextOptions): Promise<Page>
  /** Registers a cleanup function that runs after the test. */
  onCleanup(close: () => unknown): void
}

/** One browser for the tests of a file. A test fails if its page throws or violates its security headers. */
export function useBrowser(): BrowserFixture {
  let browser: Promise<Browser> | undefined
  const cleanups: (() => unknown)[] = []
  const problems: string[] = []
  const pages: Page[] = []

  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') for (const page of pages) await printPage(page)
    pages.length = 0
    for (const end of cleanups.splice(0).toReversed()) await end()
    expect(problems.splice(0), 'what went wrong in the page').toEqual([])
  })
  afterAll(async () => {
    await (await browser)?.close()
    browser = undefined
  })

  async function open(address: string, options: BrowserContextOptions = {}): Promise<Page> {
    browser ??= startChromium()
    const context = await (
      await browser
    ).newContext({
      viewport: { width: 1280, height: 900 },
      colorScheme: 'light',
      ...options,
    })
    cleanups.push(() => context.close())
    context.setDefaultTimeout(60_000)
    const page = await context.newPage()
    pages.push(page)
    const { origin } = new URL(address)
    page.on('pageerror', (error) => problems.push(error.stack || String(error)))
    page.on('console', (message) => {
      // The browser reports each response with a status of 400 or above.
      const isHttpError = message.text().startsWith('Failed to load resource')
      if (message.type() === 'error' && !isHttpError) problems.push(message.text())
    })
    page.on('request', (request) => {
      const isOwn = request.url().startsWith(`${origin}/`) || request.url().startsWith('data:')
      if (!isOwn) problems.push(`it requested ${request.url()}`)
    })
    await page.goto(address)
    return page
  }

  return {
    open,
    onCleanup: (close) => cleanups.push(close),
    async show({ at = '/', fill, as = same, database, browser: context, ...options } = {}) {
      const fixture = await setup({ database })
      cleanups.push(fixture.close)
      await fill?.(fixture.mill)
      const board = dashboard(as(fixture.mill), {
        access: () => 'operate',
        allowDelete: true,
        title: 'shop',
        ...options,
      })
      const { origin, close } = await serve((request, response) => {
        void board.node(request, response)
      })
      cleanups.push(close)
      const address = `${origin}/admin/jobs`
      const page = await open(address + urlOf(at), context)
      const go = async (route: string): Promise<void> => {
        await page.evaluate(`history.pushState(null, '', ${JSON.stringify(urlOf(route))})
          dispatchEvent(new PopStateEvent('popstate'))`)
        await page.locator('.live time').waitFor()
        await expect.poll(() => page.locator('[aria-busy=true]').count()).toBe(0)
      }
      return { ...fixture, page, address, go }
    },
  }
}

/** The URL of a route that is written as a path: `/queues/mail?last=7d` is `?page=queues&id=mail&last=7d`. */
export function urlOf(route: string): string {
  const [, page, id, query] = /^\/([^/?]*)(?:\/([^?]*))?(?:\?(.*))?$/.exec(route) ?? []
  return `?${[`page=${page || 'overview'}`, id && `id=${id}`, query].filter(Boolean).join('&')}`
}

function same(mill: Mill): Mill {
  return mill
}

/** A locator that timed out does not say what the page showed instead. */
async function printPage(page: Page): Promise<void> {
  const text = await page.locator('body').innerText()
  process.stderr.write(`${page.url()} showed:\n${text.replaceAll(/\n+/g, '\n')}\n`)
}
