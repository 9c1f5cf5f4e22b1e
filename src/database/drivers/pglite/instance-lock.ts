import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { shareWithAllCopies } from '../../../core/copies.ts'
import { describeMissingInternal } from '../../../core/missing-internal.ts'
import type { Warn } from '../../../core/warn.ts'
import { textProperty } from '../property.ts'
import { lockDirectory, type DirectoryLock } from './directory-lock.ts'

/** The file system of a PGlite. Only that of a directory has `rootDir`, an absolute path. */
export interface PgliteFiles {
  readonly rootDir?: string
  closeFs(): Promise<void>
}

interface SharedLock {
  readonly locking: Promise<DirectoryLock>
  clients: number
}

const locks = shareWithAllCopies('instance-locks', () => new WeakMap<PgliteFiles, SharedLock>())

/** Locks the directory of the caller's PGlite, until each client has released it or the instance closes. */
export async function lockInstance(files?: PgliteFiles): Promise<DirectoryLock | undefined> {
  if (typeof files?.rootDir !== 'string') return undefined
  let shared = locks.get(files)
  if (shared === undefined) releaseOnClose(files)
  if (shared === undefined || shared.clients === 0)
    shared = { locking: lockDirectory(files.rootDir), clients: 0 }
  locks.set(files, shared)
  shared.clients += 1
  const lock = await shared.locking.catch((error: unknown) => {
    shared.clients -= 1
    throw error
  })
  return { ...lock, release: () => (--shared.clients === 0 ? lock.release() : undefined) }
}

/** For an instance that got no lock. Its `dataDir` may also name a storage that needs none, such as `memory://`. */
export function warnOfUnlockedDirectory(database: object, warn: Warn): void {
  const directory = textProperty(database, 'dataDir')?.replace(/^file:\/\//, '')
  if (directory === undefined || !existsSync(join(directory, 'PG_VERSION'))) return
  const loss = 'the directory is not locked, and a second process can damage it'
  warn(describeMissingInternal('PGlite', 'fs.rootDir', loss), { directory })
}

// PGlite has no event for closing, and the caller may reopen the directory as soon as `close()` resolves.
function releaseOnClose(files: PgliteFiles): void {
  const closeFs = files.closeFs.bind(files)
  files.closeFs = async () => {
    const lock = await locks.get(files)?.locking.catch(() => undefined)
    await closeFs().finally(lock?.release)
  }
}
