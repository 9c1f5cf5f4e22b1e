// Finds links to pages, images and anchors that do not exist. External links are not requested.
import { base } from './files.mjs'

const ORIGIN = 'https://site.invalid'

/**
 * @param {ReadonlyMap<string, string>} files The HTML of each page by its path; '' for other files.
 * @returns {{ page: string, target: string, problem: string }[]}
 */
export function findDeadLinks(files) {
  const anchors = new Map(
    [...files].map(([path, html]) => [base + path, values(html, /<\w[^<>]*? id="([^"]*)"/g)]),
  )
  return [...files].flatMap(([page, html]) =>
    [...values(content(html), /<(?:a|img)\b[^<>]*? (?:href|src)="([^"]*)"/g)].flatMap((target) => {
      const url = new URL(target, ORIGIN + base + page)
      if (url.origin !== ORIGIN) return []
      const ids = anchors.get(decodeURI(url.pathname).replace(/\/$/, '/index.html'))
      if (ids === undefined) return [{ page, target, problem: 'no such page or file' }]
      if (url.hash === '' || ids.has(decodeURIComponent(url.hash.slice(1)))) return []
      return [{ page, target, problem: 'no such anchor' }]
    }),
  )
}

/**
 * @param {string} html
 * @param {RegExp} attribute
 */
function values(html, attribute) {
  return new Set([...html.matchAll(attribute)].map(([, value = '']) => value))
}

/**
 * A page without the navigation, so that a dead link there is reported once and not for each page.
 * The front page has no `main` element and is checked whole; the sidebar repeats docs/index.md.
 *
 * @param {string} html
 */
function content(html) {
  return /<main\b[^]*<\/main>/.exec(html)?.[0] ?? html
}
