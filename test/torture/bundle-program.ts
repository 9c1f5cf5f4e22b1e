import { renameSync } from 'node:fs'
import { join } from 'node:path'
import { buildSync } from 'esbuild'
import type { BuildOptions } from 'esbuild'

const bundled = new Set<string>()

/**
 * Compiles a torture program once, and returns its path. Scenarios start hundreds of processes, and
 * each would otherwise strip the types of all its files.
 */
export function bundleProgram(
  packageFolder: string,
  program: string,
  options: BuildOptions = {},
): string {
  const extension = options.format === 'cjs' ? '.cjs' : '.mjs'
  // Inside the package, so that `millrace` resolves to that version.
  const path = join(packageFolder, 'build', 'torture', program.replace(/\.ts$/, extension))
  if (bundled.has(path)) return path
  // Another test may be starting the same program.
  const outfile = `${path}.${process.pid}`
  buildSync({
    entryPoints: [join(packageFolder, 'test', 'torture', program)],
    outfile,
    bundle: true,
    packages: 'external',
    // The paths of tsconfig.json would map `millrace` to the source.
    tsconfigRaw: {},
    format: 'esm',
    platform: 'node',
    target: 'node26',
    ...options,
  })
  renameSync(outfile, path)
  bundled.add(path)
  return path
}
