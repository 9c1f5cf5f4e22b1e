import { randomUUID } from 'node:crypto'
import {
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { hostname } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { createSharedController } from '../../../core/async/signals.ts'
import { shareWithAllCopies } from '../../../core/copies.ts'
import { clientError, InvalidOptionError } from '../../../errors.ts'
import { property } from '../property.ts'
import { recordExit } from './exit-log.ts'
import { takeKernelLock } from './kernel-lock.ts'

export interface DirectoryLock {
  readonly hasKernelLock: boolean
  /** Aborts when `whileHeld` finds the lock lost, which is final. */
  readonly lost: AbortSignal
  /** Checks the lock after `send` too: a new owner recovers only what was committed before it took over. */
  whileHeld<T>(send: () => Promise<T>): Promise<T>
  /** False if the lock file was replaced or removed. Another process may have changed the data since. */
  isHeld(): boolean
  release(): void
}

/**
 * Locks a data directory, because a second PGlite would overwrite the data of the first. A kernel lock
 * proves that the owner lives. The lock file names the owner, and is all that a process without kernel
 * locks sees. That process may take it over, so owners check `isHeld` (ADR 65).
 */
export async function lockDirectory(directory: string): Promise<DirectoryLock> {
  const host = requireHostname()
  mkdirSync(resolve(directory), { recursive: true })
  // Without links, so that this process recognises its own lock under any path.
  const path = join(realpathSync.native(directory), 'millrace.lock')
  const kernelLock = await takeKernelLock(join(dirname(path), 'millrace.guard'))
  if (kernelLock.state === 'busy') throw inUseError(directory, writtenOwnerOf(path))
  const hasKernelLock = kernelLock.state === 'held'
  const owner = `${process.pid} ${host} ${randomUUID()}@${inodeOf(path)}${hasKernelLock ? KERNEL_MARK : '\n'}`
  try {
    if (!createLockFile(path, owner)) {
      takeOver(path, directory, hasKernelLock)
      if (!createLockFile(path, owner)) throw inUseError(directory, ownerOf(path))
    }
  } catch (error) {
    if (hasKernelLock) kernelLock.release()
    throw error
  }
  held.add(path)
  const isHeld = (): boolean => !isLost(path, owner)
  const stopRecording = recordExit(directory, Math.floor(statSync(path).mtimeMs), isHeld)
  let isReleased = false
  function release(): void {
    if (isReleased) return
    isReleased = true
    stopRecording()
    try {
      if (isHeld() && held.delete(path)) rmSync(path, { force: true })
    } finally {
      if (hasKernelLock) kernelLock.release()
    }
  }
  const loss = createSharedController()
  function check(facts?: Parameters<typeof clientError>[1]): void {
    if (!isReleased && !isHeld()) loss.abort(clientError(LOCK_LOST))
    if (loss.signal.aborted) throw clientError(LOCK_LOST, facts)
  }
  async function whileHeld<T>(send: () => Promise<T>): Promise<T> {
    check()
    const result = await send()
    check({ outcomeUnknown: true, unsent: false })
    return result
  }
  return { hasKernelLock, lost: loss.signal, whileHeld, isHeld, release }
}

const LOCK_LOST =
  'this client has lost the lock of its embedded database: another process opened the directory, or removed millrace.lock. ' +
  'Close the client. Several processes need a PostgreSQL server (DATABASE_URL).'

// With a placeholder, other processes on this host would treat the owner as ended.
function requireHostname(): string {
  try {
    return hostname()
  } catch (cause) {
    const message = `the lock of an embedded directory needs the host name, which this process may not read. Allow it (in Deno: --allow-sys=hostname), or use "memory:" or a PostgreSQL server.`
    throw clientError(message, { cause })
  }
}

const inodeOf = (lockPath: string): string => String(statSync(dirname(lockPath)).ino)

function isLost(path: string, owner: string): boolean {
  try {
    return readFileSync(path, 'utf8') !== owner
  } catch (error) {
    // A removed directory has no other owner, and tests often remove it before they close the client.
    return property(error, 'code') === 'ENOENT' && existsSync(dirname(path))
  }
}

// The locks of this process, in all copies of this package. A lock file with our process id that is
// not in this set was left by an earlier process with the same id.
const held = shareWithAllCopies('held-directories', () => new Set<string>())

const WRITE_WAIT_MS = 100
// Ends the lock file of an owner that has the kernel lock too.
const KERNEL_MARK = ' kernel\n'

// `wx` creates the file or fails, so only one process succeeds.
function createLockFile(path: string, owner: string): boolean {
  try {
    writeFileSync(path, owner, { flag: 'wx' })
    return true
  } catch (error) {
    if (property(error, 'code') === 'EEXIST') return false
    throw error
  }
}

// Renames the file before removing it. Another process may have taken over the same lock just now,
// and then the file is its new lock and must be put back.
function takeOver(path: string, directory: string, hasKernelLock: boolean): void {
  const owner = writtenOwnerOf(path)
  const hasEnded = hasKernelLock && owner.endsWith(KERNEL_MARK)
  if (!hasEnded && isLive(path, owner)) throw inUseError(directory, owner)
  const renamed = `${path}.${process.pid}`
  try {
    renameSync(path, renamed)
  } catch {
    return
  }
  if (readText(renamed) === owner) rmSync(renamed, { force: true })
  else renameSync(renamed, path)
}

// Another host counts as ended, or a container that restarts under a new name could never open its data.
function isLive(path: string, owner: string): boolean {
  const [pid = '', host = ''] = owner.trim().split(' ', 2)
  if (host !== hostname()) return false
  // A copy of an open directory, as from `dumpDataDir`, contains the lock file of the original.
  if (/@\d/.test(owner) && /@(\d+)/.exec(owner)?.[1] !== inodeOf(path)) return false
  if (Number(pid) === process.pid) return held.has(path)
  try {
    process.kill(Number(pid), 0)
    return true
  } catch (error) {
    return property(error, 'code') === 'EPERM'
  }
}

/**
 * A process writes its id at once after creating the file. If the file stays empty, the machine
 * lost power in between.
 */
function writtenOwnerOf(path: string): string {
  if (readText(path) === '')
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, WRITE_WAIT_MS)
  return ownerOf(path)
}

function ownerOf(path: string): string {
  return readText(path) ?? ''
}

function readText(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return undefined
  }
}

function inUseError(directory: string, owner: string): InvalidOptionError {
  const [pid, host = hostname()] = owner.trim().split(' ', 2)
  const where = host === hostname() ? '' : ` on ${host}`
  const advice = held.has(join(realpathSync.native(directory), 'millrace.lock'))
    ? 'That is this process. After a hot reload, close the previous client before open(), or its workers keep running the old code (docs/guide/local-development.md). Otherwise call open() only once.'
    : 'Stop it, or use a PostgreSQL server (DATABASE_URL).'
  return new InvalidOptionError(
    'database',
    directory,
    `process ${pid || 'unknown'}${where} has this embedded database open, and only one can. ${advice}`,
  )
}
