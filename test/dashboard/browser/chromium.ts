import { existsSync } from 'node:fs'
import { chromium } from 'playwright-core'
import type { Browser } from 'playwright-core'
import { checkInstalled } from '../../support/installed.ts'

const PATH = process.env['CHROMIUM'] ?? '/usr/bin/chromium'

/** The long tests skip the browser if there is none, except in CI. `npm run test:browser` fails without it. */
export const hasNoBrowser: boolean =
  !checkInstalled(PATH, existsSync(PATH)) && process.env['CI'] === undefined

export async function startChromium(): Promise<Browser> {
  if (!existsSync(PATH))
    throw new Error(`${PATH} does not exist. Install Chromium, or set CHROMIUM to its path.`)
  const args = [
    '--headless',
    '--disable-gpu',
    '--no-sandbox',
    '--disable-background-networking',
    '--disable-component-update',
    '--disable-sync',
    '--no-first-run',
  ]
  return chromium.launch({ executablePath: PATH, args })
}
