// Keeps only the declaration files that are reachable from the public entry points, and adds one
// for each entry point for programs that compile to CommonJS.
import { readdirSync, readFileSync, unlinkSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'

/**
 * @param {string} dist
 * @param {readonly string[]} entryPoints
 */
export function keepPublicTypes(dist, entryPoints) {
  const reachable = new Set(entryPoints.map((entryPoint) => join(dist, `${entryPoint}.d.ts`)))
  // Iteration also visits the paths that are added during it.
  for (const path of reachable) {
    const text = readFileSync(path, 'utf8').replaceAll(RELATIVE, '$1.js$2')
    writeFileSync(path, text)
    for (const [, , imported = ''] of text.matchAll(IMPORT)) {
      reachable.add(join(dirname(path), `${imported}.d.ts`))
    }
  }
  for (const name of readdirSync(dist, { recursive: true, encoding: 'utf8' })) {
    const path = join(dist, name)
    if (name.endsWith('.d.ts') && !reachable.has(path)) unlinkSync(path)
  }
  for (const entryPoint of entryPoints)
    writeFileSync(join(dist, `${entryPoint}.d.cts`), typesForRequire(dist, entryPoint))
}

// `tsc` leaves `.ts` in declarations, where not every compiler finds them.
const RELATIVE = /((?:from |import\()['"]\.{1,2}\/[^'"]+)\.ts(['"])/g
const IMPORT = /(from |import\()['"](\.{1,2}\/[^'"]+)\.js['"]/g
const VALUES = /export \{([^}]*)\} from '(.+)\.js';/g

/**
 * Re-exports the ESM types: a program may get some values by `import` and others by `require`, and
 * their types must be compatible.
 *
 * @param {string} dist
 * @param {string} entryPoint
 * @returns {string}
 */
function typesForRequire(dist, entryPoint) {
  const esm = `'./${basename(entryPoint)}.js' with { 'resolution-mode': 'import' };`
  const lines = [`import type * as esm from ${esm}`, `export type * from ${esm}`]
  const text = readFileSync(join(dist, `${entryPoint}.d.ts`), 'utf8')
  for (const [, list = '', from = ''] of text.matchAll(VALUES)) {
    const source = readFileSync(join(dist, dirname(entryPoint), `${from}.d.ts`), 'utf8')
    for (const name of list.match(/\w+/g) ?? []) {
      lines.push(`export declare const ${name}: typeof esm.${name};`)
      // A class is a type as well.
      if (source.includes(`class ${name} `)) lines.push(`export type ${name} = esm.${name};`)
    }
  }
  return `${lines.join('\n')}\n`
}
