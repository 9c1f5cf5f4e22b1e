// Builds the site into build/site, and fails on a dead link or a page that docs/index.md lacks.
//   --serve  serves the last build, and builds only if there is none
//   --check  only checks the Markdown, which is much faster than a build
import { existsSync, writeFileSync } from 'node:fs'
import { cp, rm } from 'node:fs/promises'
import { join, posix, relative } from 'node:path'
import { parseArgs } from 'node:util'
import { build, createMarkdownRenderer, serve } from 'vitepress'
import { writeApi } from './api/index.mjs'
import {
  base,
  list,
  manifest,
  outputFolder,
  pagesFolder,
  read,
  repository,
  siteFolder,
} from './files.mjs'
import { findDeadLinks } from './links.mjs'
import { markdown } from './markdown.mjs'
import { unlistedPages } from './navigation.mjs'
import { writePages } from './pages.mjs'

const { values: flags } = parseArgs({
  options: { serve: { type: 'boolean' }, check: { type: 'boolean' } },
})

if (!flags.serve || !existsSync(join(outputFolder, 'index.html'))) await generate()
if (flags.serve) await serve({ root: siteFolder })

async function generate() {
  await rm(pagesFolder, { recursive: true, force: true })
  const sources = writePages()
  await writeApi()

  const deadLinks = findDeadLinks(flags.check ? await renderPages() : await buildPages())
  const problems = [
    ...unlistedPages().map((path) => `${path}: not listed in docs/index.md`),
    ...deadLinks.map(
      ({ page, target, problem }) =>
        `${sources.get(page.replace(/\.html$/, '.md')) ?? page}: ${target} (${problem})`,
    ),
  ]
  if (problems.length > 0) {
    console.error(`\n${problems.join('\n')}\n\nProblems in the documentation: ${problems.length}`)
    process.exitCode = 1
  } else console.log('\nNo dead links.')

  if (flags.check || flags.serve) return
  console.log(
    `The site is in ${relative(repository, outputFolder)}. To view it: npm run docs:serve`,
  )
}

async function buildPages() {
  await build(siteFolder)
  await writeLlmsText()
  const llmsLinks = read('llms.txt', outputFolder).replaceAll(/\]\(([^)#]+)/g, '<a href="$1">')
  return new Map(
    list(outputFolder).map((path) => [
      path,
      path.endsWith('.html') ? read(path, outputFolder) : path === 'llms.txt' ? llmsLinks : '',
    ]),
  )
}

/** Writes `llms.txt`, the index for language models, and copies the Markdown that it links to. */
async function writeLlmsText() {
  for (const path of ['docs', 'README.md', 'ARCHITECTURE.md', 'CHANGELOG.md', 'CONTRIBUTING.md'])
    await cp(join(repository, path), join(outputFolder, 'markdown', path), { recursive: true })
  const index = read('docs/index.md')
    .replace(/^# .*/, `# Millrace\n\n> ${manifest.description}`)
    .replaceAll(/(?<=\]\()[^):]+(?=\))/g, (path) => posix.join(base, 'markdown/docs', path))
  writeFileSync(join(outputFolder, 'llms.txt'), index)
}

async function renderPages() {
  const md = await createMarkdownRenderer(pagesFolder, { ...markdown, highlight: () => '' }, base)
  return new Map(
    list(pagesFolder).map((path) => [
      path.replace(/\.md$/, '.html'),
      // Only a build adds the base to the paths of images.
      path.endsWith('.md')
        ? md.render(read(path, pagesFolder)).replaceAll('<img src="/', `<img src="${base}`)
        : '',
    ]),
  )
}
