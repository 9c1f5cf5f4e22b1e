import { closeSync, fdatasyncSync, fsyncSync, lstatSync, openSync, readdirSync } from 'node:fs'
import { open, readFile, realpath, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { Extension } from '@electric-sql/pglite'
import { callMethod, hasMethod, property } from '../property.ts'
import { createPreRunExtension, describeFileError, nodeFsOf } from './file-errors.ts'

/** Makes a data directory survive a power failure. PGlite itself never syncs a file (ADR 70). */
export interface DiskSync {
  /** Syncs what has changed since the last call, in any process. Call it before PostgreSQL starts. */
  syncDirectory(): Promise<void>
  /** Passes PostgreSQL's calls of `fsync` to the operating system. */
  readonly extension: Extension
  /** Why files are not synced, or undefined if they are. Valid once PostgreSQL has started. */
  unsupportedReason(): string | undefined
}

// These override PGlite's `-F`. Its `fdatasync` does nothing, and cannot be replaced.
export const SYNC_PARAMETERS: readonly string[] = ['-c', 'fsync=on', '-c', 'wal_sync_method=fsync']

const STAMPS_FILE = 'millrace.synced'
// The directory may hold other things too, such as an unreadable `lost+found`.
const POSTGRES_NAME = /^(?:base$|global$|pg_|PG_|postgresql\.)/
// File systems merge concurrent syncs into one flush.
const CONCURRENCY = 16
const UNSUPPORTED_CODE = /^E(?:INVAL|NOTSUP|OPNOTSUPP|NOSYS|NOTTY|PERM|ACCES|ISDIR|BADF|RR_\w+)$/

interface Entry {
  readonly path: string
  readonly isFolder: boolean
  /** Changes when the entry is written, replaced or copied. */
  readonly stamp: string
}

export function createDiskSync(directory: string): DiskSync {
  let isHooked = false
  let syncError: string | undefined
  let canSyncFolders = true

  // Windows cannot sync folders, and does not need to.
  function ignoreUnsupported(error: unknown, isFolder: boolean): void {
    if (!isUnsupported(error)) throw error
    if (isFolder) canSyncFolders = false
    else syncError ??= String(error)
  }

  const syncEntry = ({ path, isFolder }: Omit<Entry, 'stamp'>): Promise<void> =>
    syncPath(path, isFolder).catch((error: unknown) => ignoreUnsupported(error, isFolder))

  async function syncDirectory(): Promise<void> {
    const stampsPath = join(directory, STAMPS_FILE)
    const synced = new Set((await readFile(stampsPath, 'utf8').catch(() => '')).split('\n'))
    const names = readdirSync(directory).filter((name) => POSTGRES_NAME.test(name))
    const entries = names.flatMap((name) => listEntries(join(directory, name)))
    const changed = entries.filter(({ stamp }) => !synced.has(stamp))
    while (changed.length > 0) await Promise.all(changed.splice(0, CONCURRENCY).map(syncEntry))
    await syncEntry({ path: directory, isFolder: true })
    // The parents may be new too. One that is read-only or forbidden was not created for this directory.
    for (let path = await realpath(directory); path !== dirname(path); path = dirname(path))
      await syncPath(dirname(path), true).catch(() => {})
    // Without the stamps, the next start only takes longer.
    if (syncError === undefined)
      await writeFile(stampsPath, entries.map(({ stamp }) => stamp).join('\n')).catch(() => {})
  }

  function addFsync(module: unknown): void {
    const nodeFs = nodeFsOf(module)
    const operations = property(nodeFs, 'stream_ops')
    const write = property(operations, 'write')
    if (typeof write !== 'function') return
    if (!hasMethod(nodeFs, 'tryFSOperation') || !hasMethod(nodeFs, 'realPath')) return
    // After a crash PostgreSQL first syncs every file, one by one. `syncDirectory` has just done that.
    let hasWritten = false

    function sync({ nfd, node }: Stream): void {
      const isFolder = callMethod(property(module, 'FS'), 'isDir', node.mode) === true
      try {
        if (isFolder) syncFolder(String(callMethod(nodeFs, 'realPath', node)))
        else fdatasyncSync(nfd)
      } catch (error) {
        // Once such syncs have worked, no code means "unsupported": NFS reports an expired login as EACCES.
        const hasWorked = isFolder ? canSyncFolders : isHooked && syncError === undefined
        if (hasWorked || !isUnsupported(error)) throw asSyncFailure(error)
        ignoreUnsupported(error, isFolder)
      }
      isHooked ||= !isFolder
    }

    Object.assign(Object(operations), {
      write(stream: Stream, ...rest: unknown[]): unknown {
        hasWritten ||= stream.node.name !== 'postmaster.pid'
        return write.call(operations, stream, ...rest)
      },
      fsync(stream: Stream): number {
        // This turns an error of Node into an errno, on which PostgreSQL aborts.
        if (hasWritten) callMethod(nodeFs, 'tryFSOperation', () => sync(stream))
        return 0
      },
    })
  }

  return {
    syncDirectory,
    extension: createPreRunExtension('millrace-sync', addFsync),
    // Every start syncs `pg_control`, so a working hook has been called.
    unsupportedReason: () =>
      isHooked ? syncError : 'the installed version of PGlite does not support it',
  }
}

/** An open file or folder of Emscripten. In some versions only files have the descriptor `nfd`. */
interface Stream {
  readonly nfd: number
  readonly node: { readonly name: string; readonly mode: number }
}

function isUnsupported(error: unknown): boolean {
  return UNSUPPORTED_CODE.test(String(property(error, 'code')))
}

/** PostgreSQL ignores EINVAL and EBADF for a folder. PGlite converts UNKNOWN to EINVAL, and needs a code. */
function asSyncFailure(error: unknown): unknown {
  const code = property(error, 'code') ?? 'UNKNOWN'
  if (code !== 'UNKNOWN' && !isUnsupported(error)) return error
  return Object.assign(new Error(describeFileError(error), { cause: error }), { code: 'EIO' })
}

function listEntries(path: string): Entry[] {
  const stats = lstatSync(path)
  const stamp = `${stats.ino} ${stats.size} ${stats.mtimeMs} ${stats.ctimeMs}`
  if (!stats.isDirectory()) return stats.isFile() ? [{ path, stamp, isFolder: false }] : []
  const children = readdirSync(path).flatMap((name) => listEntries(join(path, name)))
  return [...children, { path, stamp, isFolder: true }]
}

async function syncPath(path: string, isFolder: boolean): Promise<void> {
  // Windows syncs only files that are open for writing.
  const file = await open(path, process.platform === 'win32' && !isFolder ? 'r+' : 'r')
  try {
    await file.sync()
  } finally {
    await file.close()
  }
}

function syncFolder(path: string): void {
  const descriptor = openSync(path, 'r')
  try {
    fsyncSync(descriptor)
  } finally {
    closeSync(descriptor)
  }
}
