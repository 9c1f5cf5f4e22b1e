import type * as pglite from '@electric-sql/pglite'
import { clientError, type DatabaseError } from '../../../errors.ts'
import { importUnbundled } from './unbundled.ts'

export type PgliteLibrary = typeof pglite

/**
 * Imports PGlite without bundling it, because it reads WebAssembly and data from files beside its
 * code.
 */
export async function importPglite(): Promise<PgliteLibrary> {
  const name = NAME.join('/')
  try {
    return await importUnbundled<PgliteLibrary>(name)
  } catch (cause) {
    throw notInstalledError(name, cause)
  }
}

const NAME = ['@electric-sql', 'pglite']

function notInstalledError(name: string, cause: unknown): DatabaseError {
  return clientError(
    `the embedded database could not be loaded: ${name} is not installed where the program runs. ` +
      'It cannot be bundled: install it next to the bundle, or pass your own PGlite or the URL of a server to open().',
    { cause },
  )
}
