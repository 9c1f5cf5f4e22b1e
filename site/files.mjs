// Where the site reads and writes. Paths in the repository and on the site use `/` on every platform.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, sep } from 'node:path'
import { fileURLToPath } from 'node:url'

export const repository = fileURLToPath(new URL('..', import.meta.url))
export const siteFolder = join(repository, 'site')
/** The input of VitePress. It is below site/, so that the pages find site/node_modules. */
export const pagesFolder = join(siteFolder, 'build', 'pages')
export const apiSidebarFile = join(siteFolder, 'build', 'api-sidebar.json')
export const outputFolder = join(repository, 'build', 'site')

/** The path at which the site is hosted, with a slash at both ends. */
export const base = `/${process.env['DOCS_BASE'] ?? ''}/`.replaceAll(/\/+/g, '/')

/**
 * @type {{ name: string, version: string, description: string,
 *   exports: Record<string, { import?: { types: string } }> }}
 */
export const manifest = JSON.parse(read('package.json'))

/**
 * @param {string} path
 * @param {string} [folder]
 */
export function read(path, folder = repository) {
  return readFileSync(join(folder, path), 'utf8').replaceAll('\r\n', '\n')
}

/**
 * @param {string} path
 * @param {string | Buffer} content
 */
export function writePage(path, content) {
  const file = join(pagesFolder, path)
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, content)
}

/**
 * Lists everything below a folder, as sorted relative paths.
 *
 * @param {string} folder
 */
export function list(folder) {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .map((name) => name.replaceAll(sep, '/'))
    .toSorted()
}
