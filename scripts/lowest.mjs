// A copy of the repository in which our dependencies are the oldest releases that package.json allows: a
// package of their own with a lock file, test/lowest, so that `npm ci` stays small.
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { packageFolder, run } from './tools.mjs'

const COPIED = ['dist', 'examples', 'scripts', 'src', 'test', 'package.json', 'vitest.config.ts']

/**
 * Recreates the copy on every call.
 *
 * @returns {string} Its folder.
 */
export function lowestFolder() {
  const lowest = join(packageFolder, 'test', 'lowest')
  run('npm', ['ci', '--no-audit', '--no-fund'], { cwd: lowest })
  const folder = join(packageFolder, 'build', 'lowest')
  rmSync(folder, { recursive: true, force: true })
  for (const name of COPIED) {
    cpSync(join(packageFolder, name), join(folder, name), { recursive: true, filter: isOurs })
  }
  const manifest = JSON.parse(readFileSync(join(lowest, 'package.json'), 'utf8'))
  const replaced = new Set(Object.keys(manifest.dependencies))
  for (const name of installedIn(packageFolder)) {
    const from = replaced.has(name) ? lowest : packageFolder
    const link = join(folder, 'node_modules', name)
    mkdirSync(dirname(link), { recursive: true })
    symlinkSync(join(from, 'node_modules', name), link)
  }
  return folder
}

/** @param {string} path */
function isOurs(path) {
  return !path.includes('node_modules')
}

/**
 * @param {string} folder
 * @returns {readonly string[]} Names of packages, with their scopes.
 */
function installedIn(folder) {
  const modules = join(folder, 'node_modules')
  return readdirSync(modules).flatMap((name) =>
    name.startsWith('@') ? readdirSync(join(modules, name)).map((each) => `${name}/${each}`) : name,
  )
}
