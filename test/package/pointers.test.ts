import { execSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { beforeAll, expect, test } from 'vitest'

const root = new URL('../../', import.meta.url)
// Excludes external links and anchors within the page.
const LINK = /\]\((?!\w+:|#)([^)#\s]+)/g
const PAGE_PATH = /(?<![\w/.-])(?:docs\/[\w/-]+(?:\.\w+)?|(?:ARCHITECTURE|CONTRIBUTING)\.md)/g
// Databases store the checksums of released migrations, so their comments cannot change.
const MIGRATIONS = /^dist\/parts\/packed-migrations\./

let files: readonly string[]

beforeAll(() => {
  const output = execSync('npm pack --dry-run --json --ignore-scripts', {
    cwd: root,
    encoding: 'utf8',
    stdio: 'pipe',
  })
  const [tarball]: [{ files: { path: string }[] }] = JSON.parse(output)
  files = tarball.files.map(({ path }) => path)
}, 60_000)

function isShipped(path: string): boolean {
  return files.some((file) => file === path || file.startsWith(posix.join(path, '/')))
}

function read(path: string): string {
  return readFileSync(new URL(path, root), 'utf8')
}

test('the package has the manual, and no page for contributors', () => {
  expect(files).toContain('docs/index.md')
  const paths = ['docs/adr', 'docs/contributing', 'CONTRIBUTING.md', 'ARCHITECTURE.md']
  expect(paths.filter(isShipped)).toEqual([])
})

test('every link on a page of the package leads to a file or folder in it', () => {
  const links = files
    .filter((file) => file.endsWith('.md'))
    .flatMap((page) => [...read(page).matchAll(LINK)].map(([, target = '']) => ({ page, target })))
  expect(links.length).toBeGreaterThan(100)
  expect(
    links.filter(({ page, target }) => !isShipped(posix.join(posix.dirname(page), target))),
  ).toEqual([])
})

test('every page that a doc comment, a message or an example names is in the package', () => {
  const pointers = files
    .filter((file) => /\.(?:c?[jt]s|tsx|yaml)$/.test(file) && !MIGRATIONS.test(file))
    .flatMap((file) => [...read(file).matchAll(PAGE_PATH)].map(([path]) => ({ file, path })))
  expect(pointers.length).toBeGreaterThan(0)
  expect(pointers.filter(({ path }) => !isShipped(path))).toEqual([])
})

test('the manual cites no design decision', () => {
  const pages = files.filter((file) => file.endsWith('.md'))
  expect(pages.filter((file) => /\bADR \d/.test(read(file)))).toEqual([])
})
