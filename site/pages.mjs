// Copies the Markdown of the repository into the input folder of VitePress. Links are rewritten to
// the paths of the site, and a linked file or folder that is not Markdown gets a page of its own.
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join, posix } from 'node:path'
import { list, read, repository, writePage } from './files.mjs'

/** @type {Record<string, string>} */
const RENAMED = {
  'README.md': 'index.md',
  'CHANGELOG.md': 'changelog.md',
  'ARCHITECTURE.md': 'architecture.md',
  'CONTRIBUTING.md': 'contributing.md',
  'docs/index.md': 'contents.md',
}
const IMAGE = /\.(?:png|jpe?g|gif|svg|webp)$/
const GENERATED = /^(?:\.|node_modules$|dist$|build$|package-lock\.json$)/
const CODE_COMMENT_OR_LINK =
  /^[ \t>]*(?<fence>`{3,})[^`\n]*\n[^]*?^[ \t>]*\k<fence>$|(?<ticks>`+)[^`][^]*?\k<ticks>|(?<comment><!--[^]*?-->)|(?<=\]\(|^\[[^\]\n]+\]: )(?<target>[^\s)]+)/gm

/** Writes all pages, and returns the path in the repository for each path on the site. */
export function writePages() {
  const docs = list(join(repository, 'docs')).filter((name) => name.endsWith('.md'))
  const paths = new Set([...Object.keys(RENAMED), ...docs.map((name) => `docs/${name}`)])
  // Iteration also visits the paths that are added during it.
  for (const path of paths) {
    if (IMAGE.test(path)) {
      writePage(sitePath(path), readFileSync(join(repository, path)))
      continue
    }
    const folder = isFolder(path) ? path : posix.dirname(path)
    const markdown = mapLinks(markdownOf(path), (target) => {
      if (/^(?:#|[a-z]+:)/.test(target)) return target
      const [file = '', anchor] = target.split('#')
      const linked = posix.join(folder, file).replace(/\/$/, '')
      // A dead link stays as it is, for the link check to report.
      if (linked.startsWith('..') || !existsSync(join(repository, linked))) return target
      paths.add(linked)
      return `/${sitePath(linked)}${anchor === undefined ? '' : `#${anchor}`}`
    })
    writePage(sitePath(path), path === 'README.md' ? homePage(markdown) : markdown)
  }
  return new Map([...paths].map((path) => [sitePath(path), path]))
}

/**
 * The path on the site for a path in the repository.
 *
 * @param {string} path
 */
export function sitePath(path) {
  const moved = RENAMED[path] ?? (path.startsWith('docs/') ? path.slice(5) : `source/${path}`)
  if (isFolder(path)) return `${moved}/index.md`
  if (path.endsWith('.md') || IMAGE.test(path)) return moved
  // VitePress would take `index.html` for the page of the folder.
  return `${moved.replace(/\.html$/, '-html')}.md`
}

/**
 * The first heading of a page, or the name of another file.
 *
 * @param {string} path
 */
export function titleOf(path) {
  return (path.endsWith('.md') && /^# (.+)/m.exec(read(path))?.[1]) || posix.basename(path)
}

/** @param {string} path */
function isFolder(path) {
  return statSync(join(repository, path), { throwIfNoEntry: false })?.isDirectory() === true
}

/**
 * Replaces the targets of links and removes comments. Code is left alone.
 *
 * @param {string} markdown
 * @param {(target: string) => string} replace
 */
function mapLinks(markdown, replace) {
  return markdown.replaceAll(CODE_COMMENT_OR_LINK, (match, ...rest) => {
    const { comment, target } = rest.at(-1)
    if (comment !== undefined) return ''
    return target === undefined ? match : replace(target)
  })
}

/** @param {string} path */
function markdownOf(path) {
  if (path.endsWith('.md')) return read(path)
  const head = `${frontMatter({ search: false, prev: false, next: false })}# ${path}\n\n`
  if (isFolder(path)) {
    const items = filesIn(path).map((file) => {
      const name = posix.relative(path, file)
      return `- [${file.endsWith('.md') ? titleOf(file) : name}](${name})\n`
    })
    return head + items.join('')
  }
  const language = posix.extname(path).slice(1) || 'text'
  return `${head}\`\`\`\`${language}\n${read(path).trimEnd()}\n\`\`\`\`\n`
}

/**
 * The files below a folder, without what running an example leaves there.
 *
 * @param {string} folder
 * @returns {string[]}
 */
function filesIn(folder) {
  return readdirSync(join(repository, folder))
    .filter((name) => !GENERATED.test(name))
    .map((name) => `${folder}/${name}`)
    .flatMap((path) => (isFolder(path) ? filesIn(path) : [path]))
}

/**
 * The title and first paragraph of the README become the hero, and its first list the feature cards.
 * The section "Documentation" is left out, because the site has its own navigation.
 *
 * @param {string} readme
 */
function homePage(readme) {
  const [intro = '', ...sections] = readme.split(/^(?=## )/m)
  const [title = '', tagline = '', items = ''] = intro.split('\n\n')
  const cards = items.split(/\n(?=- )/).map((item) => {
    const [, name, text] = /^- \*\*(.+?)\.?\*\*\s+([^]+)/.exec(item) ?? []
    if (text === undefined)
      throw new Error(`README.md: expected "- **Title.** Text", got "${item}"`)
    return `<div class="card">\n\n**${name}**\n\n${text}\n\n</div>\n`
  })
  const hero = {
    name: title.replace('# ', ''),
    tagline,
    actions: [
      { theme: 'brand', text: 'Get started', link: '/guide/getting-started' },
      { theme: 'alt', text: 'All pages', link: '/contents' },
      { theme: 'alt', text: 'API', link: '/api/' },
    ],
  }
  return [
    frontMatter({ layout: 'home', hero }),
    `<div class="cards">\n${cards.join('')}</div>\n\n`,
    ...sections.filter((section) => !section.startsWith('## Documentation\n')),
  ].join('')
}

/** @param {object} fields */
export function frontMatter(fields) {
  return `---\n${JSON.stringify(fields)}\n---\n\n`
}
