import { join } from 'node:path'
import { argv, cwd, getBuiltinModule } from 'node:process'
import { property } from '../property.ts'
import { isJestWithoutImport, requireWithoutImport } from './jest-sandbox.ts'

/**
 * Imports a module that reads files beside its own code. A bundle would contain only the code, so
 * bundlers must not follow this import: the name is known only at run time, and the comment in the
 * `import` silences their warnings. The module must be installed where the program runs. Rejects
 * with the error of the import.
 */
export async function importUnbundled<Module>(name: string): Promise<Module> {
  const sandboxed = isJestWithoutImport() ? requireFromPackage<Module>(name, true) : undefined
  if (sandboxed !== undefined) return sandboxed
  try {
    return await import(/* @vite-ignore */ name)
  } catch (cause) {
    const found = requireFromPackage<Module>(name)
    if (found === undefined) throw cause
    return found
  }
}

/** Functions that load the application's own dependency of that name. Each returns undefined if it finds none. */
export function applicationLoaders<Module>(name: string): readonly (() => Module | undefined)[] {
  const isSandboxed = isJestWithoutImport()
  return basePaths().map((base) => () => requireVia<Module>(name, { base, via: name, isSandboxed }))
}

// With pnpm and Yarn a package can import only its own dependencies. A bundle belongs to the
// application, which depends on this package, and this package depends on PGlite. So the module is
// looked up from here.
function requireFromPackage<Module>(name: string, isSandboxed = false): Module | undefined {
  for (const base of basePaths()) {
    const found = requireVia<Module>(name, { base, via: 'millrace', isSandboxed })
    if (found !== undefined) return found
  }
  return undefined
}

// The main module may be our command line, which is not part of the application.
function basePaths(): readonly string[] {
  return [...argv.slice(1, 2), join(cwd(), 'package.json')]
}

/** Finds the package `via` from the path `base`, and loads `name` from there. */
function requireVia<Module>(
  name: string,
  { base, via, isSandboxed }: { base: string; via: string; isSandboxed: boolean },
): Module | undefined {
  // Not imported, because many bundles begin with an import of the same name, which the bundler
  // does not notice.
  const { createRequire } = getBuiltinModule('node:module')
  try {
    const load = createRequire(createRequire(base).resolve(via))
    const found: Module = isSandboxed ? requireWithoutImport(load.resolve(name)) : load(name)
    return found
  } catch (error) {
    // The package is installed, and only its binary is missing.
    if (property(error, 'code') === 'ADDON_NOT_FOUND') throw error
    return undefined
  }
}
