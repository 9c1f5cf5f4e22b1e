// Packs the initial contents of a new embedded database (src/database/drivers/pglite/new-database.ts): the
// data directory after PGlite's `initdb`, and after the migrations. Most files are identical in
// both, and in each of PostgreSQL's three initial databases, so each content is stored once.
import { createHash } from 'node:crypto'
import { existsSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
// On Windows, cpSync and rmSync of some Node releases crash or do nothing if a path is not ASCII.
import { cp, rm } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { basename, join, relative, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { brotliCompressSync, constants } from 'node:zlib'
import { PGlite } from '@electric-sql/pglite'

// The module exports the path of the data file and what it was built from.
const MODULE = 'new-database.cjs'
const DATA = 'new-database.br'

/**
 * Writes both files into `dist`. That takes seconds, so those of the previous build are reused if
 * the migrations, PGlite and this file are unchanged.
 *
 * @param {string} dist
 * @param {string} previousDist
 */
export async function packNewDatabase(dist, previousDist) {
  const metadata = { key: key(), migrations: checksums() }
  if (existsSync(join(previousDist, DATA)) && isUpToDate(join(previousDist, MODULE), metadata)) {
    for (const name of [MODULE, DATA]) await cp(join(previousDist, name), join(dist, name))
    return
  }
  const folder = mkdtempSync(join(tmpdir(), 'millrace-new-database-'))
  try {
    const bare = join(folder, 'bare')
    const migrated = join(folder, 'migrated')
    await inDatabase(bare, async () => {})
    await cp(bare, migrated, { recursive: true })
    await inDatabase(migrated, async (database) => {
      const { migrations } = await import(pathToFileURL(join(dist, 'index.js')).href)
      await migrations(database).up()
    })
    writeFileSync(join(dist, DATA), pack({ bare, migrated }))
    writeFileSync(
      join(dist, MODULE),
      `exports.key = '${metadata.key}'
exports.migrations = ${JSON.stringify(metadata.migrations, null, 2)}
exports.path = require('node:path').join(__dirname, '${DATA}')
`,
    )
  } finally {
    await rm(folder, { recursive: true })
  }
}

/**
 * Ends with a checkpoint that removes the WAL, which is as large as the data files.
 *
 * @param {string} directory
 * @param {(database: PGlite) => Promise<void>} work
 */
async function inDatabase(directory, work) {
  const database = await PGlite.create(directory)
  await work(database)
  await database.exec('set wal_recycle = off; select pg_switch_wal(); checkpoint')
  await database.close()
}

/** @param {Record<string, string>} directories */
function pack(directories) {
  const fileEntries = Object.entries(directories).flatMap(([state, directory]) =>
    readdirSync(directory, { recursive: true, withFileTypes: true }).map((entry) => {
      const path = join(entry.parentPath, entry.name)
      const name = relative(directory, path).split(sep).join('/')
      return { state, name, bytes: entry.isFile() ? readFileSync(path) : undefined }
    }),
  )
  /** @type {Record<string, { folders: string[], files: [string, number, number, number][] }>} */
  const index = Object.fromEntries(
    Object.keys(directories).map((state) => [state, { folders: [], files: [] }]),
  )
  /** @type {Map<string, number>} */
  const offsets = new Map()
  const contents = []
  let end = 0
  // Versions of the same file are adjacent, so that they compress well.
  for (const { state, name, bytes } of fileEntries.toSorted(byFile)) {
    if (bytes === undefined) index[state]?.folders.push(name)
    // PostgreSQL rebuilds this cache at each start.
    if (bytes === undefined || basename(name) === 'pg_internal.init') continue
    const content = trimTrailingZeros(bytes)
    const hash = createHash('sha256').update(content).digest('hex')
    const from = offsets.get(hash) ?? end
    index[state]?.files.push([name, bytes.length, from, content.length])
    if (offsets.has(hash)) continue
    offsets.set(hash, from)
    contents.push(content)
    end += content.length
  }
  for (const { folders, files } of Object.values(index)) {
    folders.sort()
    files.sort(([one], [other]) => Number(one === 'PG_VERSION') - Number(other === 'PG_VERSION'))
  }
  const archive = Buffer.concat([Buffer.from(`${JSON.stringify(index)}\n`), ...contents])
  return brotliCompressSync(archive, {
    params: {
      [constants.BROTLI_PARAM_QUALITY]: 9,
      [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS,
      [constants.BROTLI_PARAM_SIZE_HINT]: archive.length,
    },
  })
}

/**
 * @param {{ state: string, name: string }} one
 * @param {{ state: string, name: string }} other
 */
function byFile(one, other) {
  const [first, second] = [one, other].map(
    ({ state, name }) => `${basename(name)} ${state} ${name}`,
  )
  return first === second ? 0 : (first ?? '') < (second ?? '') ? -1 : 1
}

/** @param {Buffer} bytes */
function trimTrailingZeros(bytes) {
  let end = bytes.length
  while (end > 0 && bytes[end - 1] === 0) end -= 1
  return bytes.subarray(0, end)
}

/**
 * @param {string} path
 * @param {{ key: string, migrations: readonly string[] }} metadata
 */
function isUpToDate(path, metadata) {
  try {
    const { key, migrations } = createRequire(import.meta.url)(path)
    return JSON.stringify({ key, migrations }) === JSON.stringify(metadata)
  } catch {
    return false
  }
}

// The same checksums as in src/database/migration-files.ts.
function checksums() {
  const folder = new URL('../src/database/migrations/', import.meta.url)
  return readdirSync(folder)
    .filter((name) => /^\d/.test(name))
    .toSorted()
    .map((name) => readFileSync(new URL(name, folder), 'utf8').replaceAll('\r\n', '\n'))
    .map((text) => createHash('sha256').update(text).digest('hex'))
}

function key() {
  const library = createRequire(import.meta.url).resolve('@electric-sql/pglite')
  const files = [join(library, '..', '..', 'package.json'), fileURLToPath(import.meta.url)]
  const hash = createHash('sha256')
  for (const path of files) hash.update(readFileSync(path))
  return hash.digest('hex')
}
