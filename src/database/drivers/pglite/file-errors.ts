import { constants } from 'node:os'
import type { Extension } from '@electric-sql/pglite'
import { property } from '../property.ts'

// PGlite converts an error of `node:fs` to an errno by its `code`. Node has no code for some errors, such as
// EDQUOT and ESTALE. PGlite then returns undefined, which PostgreSQL reads as success.

/** Makes every failed file call fail in PostgreSQL too. An exceeded quota is a full disk, and an unknown error is EIO. */
export function translateFileErrors(module: unknown): void {
  const nodeFs = nodeFsOf(module)
  const convert = property(nodeFs, 'convertNodeCode')
  if (typeof convert !== 'function') return
  const errnoOf = (code: unknown): unknown => convert.call(nodeFs, { code })
  Reflect.set(Object(nodeFs), 'convertNodeCode', (error: unknown) => {
    const code = codeOf(error) === 'EDQUOT' ? 'ENOSPC' : property(error, 'code')
    return errnoOf(code) ?? errnoOf('EIO')
  })
}

/** An extension of PGlite that calls `hook` with the Emscripten module, before PostgreSQL starts. */
export function createPreRunExtension(name: string, hook: (module: unknown) => void): Extension {
  return {
    name,
    setup: async (_database, options) => ({
      emscriptenOpts: { ...options, preRun: [...(options.preRun ?? []), hook] },
    }),
  }
}

/** The message of an error, with the system's name for it if Node has none. */
export function describeFileError(error: unknown): string {
  const message = String(property(error, 'message'))
  const code = codeOf(error)
  return typeof code !== 'string' || code === property(error, 'code')
    ? message
    : `${code}: ${message}`
}

/** The layer of Emscripten that calls `node:fs`. Each instance has its own. */
export function nodeFsOf(module: unknown): unknown {
  const registered = property(property(property(module, 'FS'), 'filesystems'), 'NODEFS')
  return registered ?? property(module, 'NODEFS')
}

function codeOf(error: unknown): unknown {
  const code = property(error, 'code')
  if (typeof code === 'string' && code in constants.errno) return code
  const errno = property(error, 'errno')
  return Object.entries(constants.errno).find(([, number]) => -number === errno)?.[0] ?? code
}
