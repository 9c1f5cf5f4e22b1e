import axe from 'axe-core'
import type { Mill } from 'millrace'
import type { Page } from 'playwright-core'
import type { BrowserFixture } from './fixture.ts'
import { HOSTILE, fillWith } from './hostile.ts'

interface Appearance {
  readonly colorScheme: 'light' | 'dark'
  readonly width: number
}

/** Opens every page with hostile names in every field. Returns the problems of each page. */
export async function findProblemsOnAllPages(
  { show, onCleanup }: BrowserFixture,
  appearance: Appearance,
): Promise<Readonly<Record<string, unknown>>> {
  const { mill, page, go } = await show({
    browser: {
      colorScheme: appearance.colorScheme,
      viewport: { width: appearance.width, height: 800 },
    },
    fill: async (mill) => onCleanup(await fillWith(mill, HOSTILE)),
  })
  await page.evaluate(axe.source)
  const found: Record<string, unknown> = {}
  for (const fragment of await fragments(mill)) {
    await go(fragment)
    const problems = await findProblems(page)
    if (problems.length > 0) found[fragment.slice(0, 30)] = problems
  }
  return found
}

async function fragments(mill: Mill): Promise<readonly string[]> {
  const lists =
    'jobs failures queues workers schedules streams locks outboxes audit kinds server'.split(' ')
  const { items } = await mill.jobs.list({ state: 'dead' }).page()
  const names = HOSTILE.map((name) => encodeURIComponent(name))
  return [
    '/',
    ...lists.map((name) => `/${name}`),
    ...items.slice(0, 4).map(({ id }) => `/jobs/${id}`),
    ...names.map((name) => `/queues/${name}`),
    `/schedules/${names[3]}`,
    `/kinds/${names[3]}`,
    `/streams/${names[3]}`,
    `/outboxes/${names[0]}`,
    `/jobs?kind=${names[3]}&queue=${names[1]}`,
  ]
}

/** Returns the problems of the current page, which must have loaded axe. */
export async function findProblems(page: Page): Promise<readonly string[]> {
  const wide = await page.evaluate<readonly string[]>(WIDE)
  const { violations } = await page.evaluate<axe.AxeResults>('axe.run()')
  const isHacked = await page.evaluate<boolean>('"hacked" in window')
  return [
    ...(isHacked ? ['a stored script ran'] : []),
    ...wide,
    ...violations.flatMap(({ id, nodes }) =>
      nodes.slice(0, 3).map(({ html, failureSummary }) => `${id}: ${html}\n${failureSummary}`),
    ),
  ]
}

/** The innermost elements that make the page scroll sideways. */
const WIDE = `(() => {
  const { scrollWidth, clientWidth } = document.documentElement
  if (scrollWidth <= clientWidth) return []
  const isWide = (element) => element.getBoundingClientRect().right > clientWidth + 1
  const wide = [...document.querySelectorAll('body *')].filter(isWide)
  const inner = wide.filter((element) => ![...element.children].some(isWide))
  return ['scrolls sideways: ' + scrollWidth, ...inner.slice(0, 3).map((one) => one.outerHTML.slice(0, 300))]
})()`
