import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import type { Random } from '../../../torture/random.ts'
import type { FileCall } from './file-calls.ts'

/** What is left of a folder after a power cut. */
export type Image = ReadonlyMap<string, Buffer | Image>

/** Which unsynced changes reach the disk: none, only the names of files, or the names and random pages. */
export const ARRIVALS = ['nothing', 'names', 'pages'] as const
export type Arrival = (typeof ARRIVALS)[number]

export interface DiskModel {
  record(call: FileCall, path: string): void
  /** Stores everything below `path`, as the operating system does after a quiet minute. */
  settle(path: string): void
  cut(arrival: Arrival): Image
}

/** The synced state of a file or a folder. */
interface Inode {
  content: Buffer | Map<string, Inode>
}

const PAGE_BYTES = 4_096

/** A disk that may drop every write that was not synced. */
export function createDiskModel(root: string, random: Random): DiskModel {
  const inodes = new Map<string, Inode>()

  function inodeOf(path: string): Inode {
    const key = keyOf(path)
    const inode = inodes.get(key) ?? { content: key.endsWith('/') ? new Map() : Buffer.alloc(0) }
    inodes.set(key, inode)
    return inode
  }

  function sync(path: string): void {
    const inode = inodeOf(path)
    if (inode.content instanceof Map) {
      inode.content = new Map(readdirSync(path).map((name) => [name, inodeOf(join(path, name))]))
      return
    }
    inode.content = readFileSync(path)
    // Syncing a new file also stores its name. PostgreSQL relies on that, but not after a rename.
    const { content: names } = inodeOf(dirname(path))
    if (names instanceof Map && ![...names.values()].includes(inode))
      names.set(basename(path), inode)
  }

  function withLiveNames(path: string, arrival: Arrival): Buffer | Image {
    const { content } = inodeOf(path)
    if (content instanceof Map)
      return new Map(
        readdirSync(path).map((name) => [name, withLiveNames(join(path, name), arrival)]),
      )
    if (arrival === 'names') return content
    const live = readFileSync(path)
    if (live.equals(content)) return content
    const torn = Buffer.concat([content], live.length)
    for (let at = 0; at < live.length; at += PAGE_BYTES)
      if (random() < 0.5) live.copy(torn, at, at, at + PAGE_BYTES)
    return torn
  }

  return {
    record(call, path) {
      if (call === 'sync') sync(path)
      if (call === 'unlink') inodes.delete(keyOf(path))
    },
    settle(path) {
      sync(path)
      for (const name of readdirSync(path, { recursive: true })) sync(join(path, String(name)))
    },
    cut(arrival) {
      const image = arrival === 'nothing' ? syncedOnly(inodeOf(root)) : withLiveNames(root, arrival)
      if (Buffer.isBuffer(image)) throw new Error(`${root} is not a folder`)
      return image
    },
  }
}

function keyOf(path: string): string {
  const stats = statSync(path)
  return `${stats.ino}${stats.isDirectory() ? '/' : ''}`
}

function syncedOnly({ content }: Inode): Buffer | Image {
  if (!(content instanceof Map)) return content
  return new Map([...content].map(([name, inode]) => [name, syncedOnly(inode)]))
}

export function writeImage(path: string, image: Buffer | Image): void {
  if (Buffer.isBuffer(image)) return writeFileSync(path, image)
  mkdirSync(path)
  for (const [name, child] of image) writeImage(join(path, name), child)
}
