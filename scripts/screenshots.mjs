// Takes the pictures of the dashboard in docs/images: `npm run build && node scripts/screenshots.mjs [chromium]`.
// `pngquant --force --ext .png docs/images/*.png` then makes them a third as large.
// With `--all` it takes every page instead, wide and on a phone, into build/screenshots.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { chromium } from 'playwright-core'
import { packageFolder } from './tools.mjs'

const PAGES =
  'overview jobs failures queues queues&id=reports workers schedules streams locks outboxes audit server'

const { values, positionals } = parseArgs({
  options: { all: { type: 'boolean' } },
  allowPositionals: true,
})
const [executablePath = '/usr/bin/chromium'] = positionals
const command = join(packageFolder, 'dist', 'cli', 'main.js')
const browser = await chromium.launch({ executablePath, args: ['--no-sandbox'] })
const dashboard = spawn(process.execPath, [command, 'dashboard', '--demo', '--json'], {
  stdio: ['ignore', 'pipe', 'inherit'],
})
try {
  const [line] = await once(dashboard.stdout, 'data')
  const { url } = JSON.parse(String(line))
  if (values.all === true) {
    await takeAll(url, 1280, 'light')
    await takeAll(url, 375, 'dark')
  } else await takeForDocs(url)
} finally {
  await browser.close()
  dashboard.kill('SIGTERM')
}

/** @param {string} url */
async function takeForDocs(url) {
  const folder = join(packageFolder, 'docs', 'images')
  const page = await browser.newPage({ viewport: { width: 1280, height: 980 } })
  await page.goto(url)
  await page.getByText('need attention').waitFor()
  await page.locator('canvas').nth(3).waitFor()
  await page.screenshot({ path: join(folder, 'dashboard-overview.png') })
  await openDeadJob(page, url)
  await page.screenshot({ path: join(folder, 'dashboard-job.png') })
  await openWorkflow(page, url)
  await page.evaluate('scrollTo(0, 0)')
  await page.screenshot({ path: join(folder, 'dashboard-workflow.png') })
  const timeline = page.getByRole('region', { name: 'Timeline' })
  await timeline.getByRole('button', { name: 'charge' }).click()
  await timeline.screenshot({ path: join(folder, 'dashboard-timeline.png') })
  await page.emulateMedia({ colorScheme: 'dark' })
  await timeline.screenshot({ path: join(folder, 'dashboard-timeline-dark.png') })
}

/**
 * @param {string} url
 * @param {number} width
 * @param {'light' | 'dark'} colorScheme
 */
async function takeAll(url, width, colorScheme) {
  const folder = join(packageFolder, 'build', 'screenshots')
  const page = await browser.newPage({ viewport: { width, height: 980 }, colorScheme })
  for (const name of PAGES.split(' ')) {
    await page.goto(`${url}?page=${name}`, { waitUntil: 'networkidle' })
    await page.screenshot({ path: join(folder, `${width}-${name.replace('&id=', '-')}.png`) })
  }
  await openDeadJob(page, url)
  await page.screenshot({ path: join(folder, `${width}-job.png`) })
  await openWorkflow(page, url)
  await page.screenshot({ path: join(folder, `${width}-workflow.png`) })
}

/**
 * @param {import('playwright-core').Page} page
 * @param {string} url
 */
async function openDeadJob(page, url) {
  await page.goto(`${url}?page=jobs&state=dead&kind=charge-card`)
  await page.getByRole('link', { name: 'charge-card' }).first().click()
  await page.getByRole('heading', { name: 'History' }).waitFor()
}

/**
 * @param {import('playwright-core').Page} page
 * @param {string} url
 */
async function openWorkflow(page, url) {
  await page.goto(`${url}?page=jobs&kind=fulfil-order`)
  await page.getByRole('link', { name: 'fulfil-order' }).first().click()
  await page.getByText(/^It waits for the signal/).waitFor()
  await page.getByRole('button', { name: 'Child jobs of prepare-parcel' }).click()
  await page.locator('.tree .state.completed').nth(4).waitFor()
}
