import { readFile } from 'node:fs/promises'
import { getBuiltinModule } from 'node:process'
import { promisify } from 'node:util'
import { releasedMigrations } from '../../migration-files.ts'
import { importUnbundled } from './unbundled.ts'

/**
 * The files of a new embedded database. `initdb` and the migrations take the embedded PostgreSQL
 * several seconds. So the build of this package runs them once and packs the data directory, as it
 * is before and after the migrations (scripts/new-database.mjs). A new database starts from a copy.
 *
 * If the packed files are missing, damaged or from other migrations, as in a checkout without a
 * build, PGlite creates the directory itself.
 */
export interface NewDatabase {
  /** True if the default namespace is migrated. False if there are no objects of Millrace. */
  readonly hasTables: boolean
  readonly folders: readonly string[]
  /**
   * `PG_VERSION` comes last. A directory without it is not a database, so an interrupted copy is
   * not mistaken for one.
   */
  readonly files: readonly NewFile[]
}

export interface NewFile {
  readonly path: string
  readonly size: number
  /** The content without the zeros at its end. */
  readonly content: Uint8Array
}

/** The module that the build writes. */
interface PackedDatabase {
  /** The checksums of the migrations, in order. */
  readonly migrations: readonly string[]
  /**
   * A file beside the module, compressed with Brotli: a line of JSON, `PackedIndex`, and then the
   * contents of the files.
   */
  readonly path: string
}

interface PackedIndex {
  readonly bare: PackedState
  readonly migrated: PackedState
}

interface PackedState {
  readonly folders: readonly string[]
  /**
   * `from` is where the content begins, counted from the end of the index. Equal files share their
   * content.
   */
  readonly files: readonly (readonly [path: string, size: number, from: number, length: number])[]
}

// Defined in "imports" of package.json.
const MODULE = '#new-database'

// 13 MB are unpacked. With the default size they come in hundreds of pieces, which takes several
// times as long.
const CHUNK_BYTES = 1_024 ** 2

/** Undefined if there are no packed files for this release. */
export async function readNewDatabase(hasTables: boolean): Promise<NewDatabase | undefined> {
  try {
    const { migrations, path } = await importUnbundled<PackedDatabase>(MODULE)
    const released = await releasedMigrations()
    if (migrations.join() !== released.map(({ checksum }) => checksum).join()) return undefined
    // Not imported, because a program that uses a server does not need it.
    const { brotliDecompress } = getBuiltinModule('node:zlib')
    const bytes = await promisify(brotliDecompress)(await readFile(path), {
      chunkSize: CHUNK_BYTES,
    })
    return unpack(bytes, hasTables)
  } catch {
    return undefined
  }
}

function unpack(bytes: Buffer, hasTables: boolean): NewDatabase {
  const end = bytes.indexOf('\n')
  const index: PackedIndex = JSON.parse(bytes.toString('utf8', 0, end))
  const contents = bytes.subarray(end + 1)
  const { folders, files } = hasTables ? index.migrated : index.bare
  return {
    hasTables,
    folders,
    files: files.map(([path, size, from, length]) => ({
      path,
      size,
      content: contents.subarray(from, from + length),
    })),
  }
}
