import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { gzipSync } from 'node:zlib'

/** A file that the page loads: its media type, and its gzip bytes in base64. */
export interface PackedFile {
  readonly type: string
  readonly gzip: string
}

const TYPES: Readonly<Record<string, string>> = {
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
}

// `npm run build` writes it. The package has no such folder: the build replaces this module with its values.
const folder = new URL('../../build/page/', import.meta.url)
if (!existsSync(folder)) throw new Error('the page was not built. Run: npm run build')

const manifest: { readonly version: string } = JSON.parse(
  readFileSync(new URL('../../package.json', import.meta.url), 'utf8'),
)

/** The version in package.json: `0.1.0`. */
export const RELEASE: string = manifest.version

/** The page itself. It refers to its files as `./assets/<name>`. */
export const HTML: string = readFileSync(new URL('index.html', folder), 'utf8')

/** The files in `assets` by name. Each name contains a content hash. */
export const FILES: Readonly<Record<string, PackedFile>> = Object.fromEntries(
  readdirSync(new URL('assets/', folder)).map((name) => [name, packed(name)]),
)

function packed(name: string): PackedFile {
  const bytes = readFileSync(new URL(`assets/${name}`, folder))
  const type = TYPES[name.slice(name.lastIndexOf('.'))] ?? 'application/octet-stream'
  return { type, gzip: gzipSync(bytes, { level: 9 }).toString('base64') }
}
