import { readFileSync } from 'node:fs'
import type { BrowserContext, Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { hasNoBrowser, startChromium } from '../dashboard/browser/chromium.ts'
import { until } from '../support/until.ts'
import { createProject } from './project.ts'

const README = readFileSync('examples/ai-report/README.md', 'utf8')
const [, NEW_STEP = ''] = /```ts\n([^]*?)```/.exec(README) ?? []
// The answer on this topic stops half way, so that the reload and the kill cannot come too late.
const STALLING_PAUSE = `pause(topic === 'tides' && delta === 'south, ' ? 1e9 : 10,`

test.skipIf(hasNoBrowser)(
  'after a reload, a kill and a deploy the page has each token once, and the approved text is published',
  async () => {
    using project = createProject('ai-report', { isLocked: true })
    await project.install()
    project.edit('model.ts', (text) => text.replace('pause(TOKEN_MS,', STALLING_PAUSE))
    // Optimising the embedded database takes longer than these processes live.
    project.edit('package.json', (text) => text.replace('node main', 'node --liftoff-only main'))
    const first = project.start('start', '')
    await using browser = await startChromium()
    const baseURL = await first.address()
    const owner = await browser.newContext({ baseURL })

    const waiting = await write(owner, '<b>mills</b>')
    await untilStatus(waiting, 'Ready for review')
    const reviewed = await textOf(waiting)
    expect(reviewed).toContain('Report on <b>mills</b>')
    const stranger = await browser.newContext({ baseURL })
    expect((await stranger.request.get(`${routeOf(waiting)}/events`)).status()).toBe(404)
    expect((await owner.request.get('/reports/unknown/events')).status()).toBe(404)
    expect(await postApproval(stranger, waiting)).toBe(404)

    const streaming = await write(owner, 'tides')
    const beforeReload = await until(() => textOf(streaming))
    await streaming.reload()
    await until(async () => (await textOf(streaming)).includes('east'))
    expect((await textOf(streaming)).slice(0, beforeReload.length)).toBe(beforeReload)
    expect(await postApproval(owner, streaming)).toBe(409)

    expect(await first.stop('SIGKILL')).toBe('SIGKILL')
    await untilStatus(streaming, 'Reconnecting…')
    project.edit('report.ts', (text) => text.replace(/\/\/ The README adds.*/, NEW_STEP))
    project.edit('model.ts', (text) => text.replace(STALLING_PAUSE, 'pause(10,'))
    project.edit('main.ts', (text) => text.replace(/Number\(.*/, new URL(baseURL).port))
    const second = project.start('start', '')
    await project.run('types')
    await untilStatus(streaming, 'Ready for review')
    const rewritten = await textOf(streaming)
    expect(rewritten.match(/Report|north|east|south|west|Summary/g)?.join(' ')).toBe(
      'Report north east south west Summary',
    )

    // Open responses do not hold up a shutdown, and the pages resume after it.
    expect(await second.stop()).toBe(0)
    await project.start('start', '').address()
    const published = await Promise.all([waiting, streaming].map(approve))
    expect(published).toEqual([reviewed, rewritten])
    expect([await textOf(waiting), await textOf(streaming)]).toEqual(published)
  },
)

test('the lock file names no registry, and accepts any build of Millrace', () => {
  const lock = readFileSync('examples/ai-report/package-lock.json', 'utf8')
  expect(lock).not.toContain('"resolved": "http')
  expect(JSON.parse(lock).packages['node_modules/millrace']).not.toHaveProperty('integrity')
})

async function write(user: BrowserContext, topic: string): Promise<Page> {
  const page = await user.newPage()
  await page.goto('/')
  await page.getByLabel('Topic').fill(topic)
  await page.getByRole('button', { name: 'Write' }).click()
  await page.waitForURL(/report=/)
  return page
}

/** Returns the published text, once the server has told the page's EventSource to stop. */
async function approve(page: Page): Promise<string> {
  await Promise.all([
    page.waitForResponse((each) => each.url().endsWith('/events') && each.status() === 204),
    page.getByRole('button', { name: 'Approve' }).click(),
  ])
  await untilStatus(page, 'Published')
  const link = await page.getByRole('link').getAttribute('href')
  return (await page.request.get(link ?? '')).text()
}

async function postApproval(user: BrowserContext, page: Page): Promise<number> {
  const headers = { origin: new URL(page.url()).origin }
  return (await user.request.post(`${routeOf(page)}/approval`, { headers })).status()
}

function routeOf(page: Page): string {
  return `/reports/${new URL(page.url()).searchParams.get('report')}`
}

async function textOf(page: Page): Promise<string> {
  return (await page.locator('article').textContent()) ?? ''
}

async function untilStatus(page: Page, status: string): Promise<void> {
  await expect.poll(() => page.getByRole('status').textContent()).toBe(status)
}
