import { readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { env, getBuiltinModule } from 'node:process'

/** Without --experimental-vm-modules, Jest rejects every `import()`. */
export function isJestWithoutImport(): boolean {
  return env['JEST_WORKER_ID'] !== undefined && !('SourceTextModule' in getBuiltinModule('node:vm'))
}

const loaded = new Map<string, object>()

/**
 * Loads a CommonJS file, with `require()` in place of each `import()`. PGlite imports modules of Node
 * while it starts, and a rejection there ends the process. It must stay inside the sandbox, or it
 * would not recognise a `Date` of the test.
 */
export function requireWithoutImport(file: string): object {
  const known = loaded.get(file)
  if (known !== undefined) return known
  const fromFile = getBuiltinModule('node:module').createRequire(file)
  const commonJs = { exports: {} }
  const scope = {
    module: commonJs,
    exports: commonJs.exports,
    require: fromFile,
    __filename: file,
    __dirname: dirname(file),
    importByRequire: async (name: string): Promise<unknown> => fromFile(name),
  }
  const code = readFileSync(file, 'utf8').replaceAll(/\bimport\(/g, 'importByRequire(')
  // oxlint-disable-next-line typescript/no-implied-eval -- node:vm cannot compile into the sandbox
  Reflect.apply(new Function(...Object.keys(scope), code), undefined, Object.values(scope))
  loaded.set(file, commonJs.exports)
  return commonJs.exports
}
