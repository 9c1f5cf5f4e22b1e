import { expect, test } from 'vitest'
import { useBrowser } from './fixture.ts'
import { hasNoBrowser } from './chromium.ts'
import { findProblemsOnAllPages } from './every-page.ts'
import { isShortRun } from '../../support/short-run.ts'

const browser = useBrowser()

test.skipIf(hasNoBrowser || isShortRun)(
  'hostile text stays text on every page, in the dark theme on a wide screen',
  async () => {
    expect(await findProblemsOnAllPages(browser, { colorScheme: 'dark', width: 1280 })).toEqual({})
  },
)

test.skipIf(hasNoBrowser)(
  'hostile text stays text on every page, in the light theme on a phone',
  async () => {
    expect(await findProblemsOnAllPages(browser, { colorScheme: 'light', width: 375 })).toEqual({})
  },
)
