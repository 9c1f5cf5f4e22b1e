import axe from 'axe-core'
import { defineJob } from 'millrace'
import type { FleetMember } from 'millrace'
import { dashboard } from 'millrace/dashboard'
import { expect, test } from 'vitest'
import { freshMember, setupFleet } from '../../fleet/setup.ts'
import { findProblems } from './every-page.ts'
import { useBrowser } from './fixture.ts'
import { HOSTILE } from './hostile.ts'
import { assertQueuePauses } from './mounted.ts'
import { serve } from './serve.ts'

const browser = useBrowser()
const NAME = '../api/jobs?a#b&c=%2F+ <i>'

async function serveFleet(members: Record<string, FleetMember>) {
  const fleet = await setupFleet({ members: () => members })
  const board = dashboard(fleet, {
    title: 'shop',
    access: (_request, _context, member) => (member === undefined ? 'none' : 'operate'),
  })
  const { origin, close } = await serve((request, response) => void board.node(request, response))
  browser.onCleanup(close)
  return { fleet, origin }
}

test.each(['/', '/admin/members'])(
  'at %s an operator opens a member, acts and returns',
  async (path) => {
    const { fleet, origin } = await serveFleet({ [NAME]: await freshMember() })
    await (await fleet.get(NAME)).enqueue(defineJob('mounted'))
    const page = await browser.open(`${origin}${path}?page=queues&id=default`)
    await page.getByRole('link', { name: NAME }).click()
    await page.getByRole('banner').getByText(NAME).waitFor()
    await expect.poll(() => page.title()).toContain(NAME)
    await page.getByRole('button', { name: 'Pause queue' }).click()
    const dialog = page.getByRole('dialog', { name: `Pause default (member ${NAME})` })
    await dialog.getByRole('button', { name: 'Close' }).click()
    await assertQueuePauses(page)
    await page.getByRole('banner').getByRole('link', { name: 'Locks' }).click()
    expect(Object.fromEntries(new URL(page.url()).searchParams)).toEqual({
      page: 'locks',
      member: NAME,
    })
    await page.getByRole('link', { name: 'All members' }).click()
    await page.getByRole('table', { name: 'Members' }).waitFor()
    expect(page.url()).toBe(origin + path)
  },
)

test('names stay text, the list follows the fleet, and a member that is down says why', async () => {
  const acme = await freshMember()
  const members = Object.fromEntries(
    HOSTILE.map((name, at) => [name, { ...acme, schema: `missing_${at}` }]),
  )
  const { fleet, origin } = await serveFleet(members)
  const page = await browser.open(origin)
  const links = page.getByRole('table', { name: 'Members' }).getByRole('link')
  async function expectNoProblems(): Promise<void> {
    await page.getByText('is not migrated').first().waitFor()
    await page.evaluate(axe.source)
    for (const width of [360, 1_280]) {
      await page.setViewportSize({ width, height: 800 })
      expect(await findProblems(page)).toEqual([])
    }
  }
  await expectNoProblems()
  expect(new Set(await links.allTextContents())).toEqual(new Set(HOSTILE))
  delete members['__proto__']
  members['acme'] = acme
  await fleet.refresh()
  await links.getByText('acme').waitFor()
  expect(await links.allTextContents()).not.toContain('__proto__')
  await page.getByLabel('Name contains').fill('WWW')
  await expect.poll(() => links.count()).toBe(1)
  await links.click()
  await page.getByRole('link', { name: 'All members' }).waitFor()
  await expectNoProblems()
})
