import { expect, test } from 'vitest'
import { useBrowser } from './fixture.ts'
import { findProblemsOnAllPages } from './every-page.ts'

const browser = useBrowser()

test('hostile text stays text on every page, in the light theme on a wide screen', async () => {
  expect(await findProblemsOnAllPages(browser, { colorScheme: 'light', width: 1280 })).toEqual({})
})

test('hostile text stays text on every page, in the dark theme on a phone', async () => {
  expect(await findProblemsOnAllPages(browser, { colorScheme: 'dark', width: 375 })).toEqual({})
})
