import { existsSync, statfsSync } from 'node:fs'

const MEMORY_FOLDER = '/dev/shm'
const MIN_FREE_BYTES = 4e9

/** Tests copy and drop hundreds of databases, which is cheaper in memory. Containers often have too little of it. */
export function memoryFolder(): string | undefined {
  if (!existsSync(MEMORY_FOLDER)) return undefined
  const { bavail, bsize } = statfsSync(MEMORY_FOLDER)
  return bavail * bsize >= MIN_FREE_BYTES ? MEMORY_FOLDER : undefined
}
