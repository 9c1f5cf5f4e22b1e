// The sidebar of the manual has the groups and links of docs/index.md.
import { join, posix } from 'node:path'
import { list, read, repository } from './files.mjs'
import { sitePath, titleOf } from './pages.mjs'

/** @import { DefaultTheme } from 'vitepress' */

/**
 * @param {DefaultTheme.SidebarItem[]} entryPoints
 * @returns {DefaultTheme.SidebarItem[]}
 */
export function manualSidebar(entryPoints) {
  const forContributors = ['CONTRIBUTING.md', 'ARCHITECTURE.md', ...pagesIn('docs/contributing')]
  return [
    ...groups().map(({ text, pages }) => ({ text, collapsed: false, items: pages.map(toItem) })),
    { text: 'API', collapsed: false, items: entryPoints },
    { text: 'Contributing', collapsed: true, items: forContributors.map(titledItem) },
    { text: 'Design decisions', collapsed: true, items: pagesIn('docs/adr').map(titledItem) },
  ]
}

/** The pages of the guide and the reference that docs/index.md does not link to. */
export function unlistedPages() {
  const listed = new Set(groups().flatMap(({ pages }) => pages.map(({ path }) => path)))
  return ['docs/guide', 'docs/reference'].flatMap(pagesIn).filter((path) => !listed.has(path))
}

function groups() {
  const [, ...sections] = read('docs/index.md').split(/^## /m)
  return sections.map((section) => ({
    text: section.slice(0, section.indexOf('\n')),
    pages: [...section.matchAll(/^- \[(.+?)\]\((.+?)\)/gm)].map(([, text = '', target = '']) => ({
      text,
      path: posix.join('docs', target),
    })),
  }))
}

/** @param {string} folder */
function pagesIn(folder) {
  return list(join(repository, folder))
    .filter((name) => name.endsWith('.md'))
    .map((name) => `${folder}/${name}`)
}

/** @param {string} path */
function titledItem(path) {
  return toItem({ text: titleOf(path), path })
}

/** @param {{ text: string, path: string }} page */
function toItem({ text, path }) {
  return { text: text.replaceAll(/`(.+?)`/g, '<code>$1</code>'), link: `/${sitePath(path)}` }
}
