import { closeSync, openSync } from 'node:fs'
import { property } from '../property.ts'
import { importUnbundled } from './unbundled.ts'

interface Addon {
  /** If the file is locked, the package returns false and its bare binary throws EAGAIN. */
  tryLock(descriptor: number, offset: number, length: number, isExclusive: true): boolean | void
}

type KernelLock =
  | { readonly state: 'held'; release(): void }
  | { readonly state: 'busy' | 'unsupported' }

/** Locks a file until its release or the end of this thread. The file stays, so that all processes lock the same one. */
export async function takeKernelLock(path: string): Promise<KernelLock> {
  // The addon calls libuv. In Deno and before Bun 1.5, a missing function may abort the process.
  if ('deno' in process.versions || /^1\.[0-4]\./.test(process.versions['bun'] ?? ''))
    return { state: 'unsupported' }
  try {
    const addon = await importUnbundled<Addon>('fs-native-extensions').catch(loadBinary)
    const descriptor = openSync(path, 'a+')
    let isHeld = false
    try {
      // Windows forbids reading a locked range, which would fail a copy of the directory.
      const [offset, length] = process.platform === 'win32' ? [2 ** 30, 1] : [0, 0]
      isHeld = addon.tryLock(descriptor, offset, length, true) !== false
    } finally {
      if (!isHeld) closeSync(descriptor)
    }
    return isHeld ? { state: 'held', release: () => closeSync(descriptor) } : { state: 'busy' }
  } catch (error) {
    const code = property(error, 'code')
    if (code === 'EBUSY' || code === 'EAGAIN') return { state: 'busy' }
    // The addon has no build for this platform, or the file system has no locks.
    return { state: 'unsupported' }
  }
}

// On Alpine the package's loader accepts only a musl build. There is none, but the Linux build works.
// The package does not export that file, so its path starts from the loader, which the error names.
function loadBinary(error: unknown): Addon {
  const loader = property(property(error, 'referrer'), 'href')
  if (typeof loader !== 'string') throw error
  const path = `./prebuilds/${process.platform}-${process.arch}/fs-native-extensions.node`
  return process.getBuiltinModule('node:module').createRequire(loader)(path)
}
