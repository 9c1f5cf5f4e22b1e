// A module of src named `packed-<name>.ts` reads files of the repository when it is imported. A
// bundled program does not have those files, so dist contains the exported values instead: strings,
// numbers, and objects and arrays of them.
import { runnerImport } from 'vite'

/**
 * Replaces each such module with its values.
 *
 * @type {import('rolldown').Plugin}
 */
export const packedModules = {
  name: 'packed-modules',
  load: {
    filter: { id: /[/\\]packed-[a-z-]+\.ts$/ },
    handler: async (id) => ({ code: await packedCode(id), moduleType: 'js' }),
  },
}

/**
 * Returns source code that exports the module's values as literals.
 *
 * @param {string} path
 * @returns {Promise<string>}
 */
export async function packedCode(path) {
  /** @type {{ module: Record<string, unknown> }} */
  const { module } = await runnerImport(path, { configFile: false, logLevel: 'error' })
  const lines = Object.entries(module).map(
    ([name, value]) => `export const ${name} = ${JSON.stringify(value, null, 2)}\n`,
  )
  return lines.join('')
}
