// Copies of the repository with other releases of its dependencies, for the matrix. Each call recreates its copy.
import { execFileSync } from 'node:child_process'
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { packageFolder, run, tryRun } from './tools.mjs'

const COPIED = [
  'dist',
  'docs',
  'examples',
  'scripts',
  'src',
  'test',
  'README.md',
  'package.json',
  'tsconfig.json',
  'tsconfig.build.json',
  'vitest.config.ts',
  'vitest.long.config.ts',
]
// Tests import both major versions of postgres.js, so the latest must not replace the older one.
const POSTGRES_JS = { postgres: '>=4', 'postgres-3': 'npm:postgres@3' }
// These stay on version 7. Later versions are tested through `@prisma/orm-postgres`.
const PRISMA_7 = new Set(['prisma', '@prisma/client', '@prisma/adapter-pg'])

/**
 * With the oldest releases that package.json allows. test/lowest locks them, so that `npm ci` stays small.
 *
 * @returns {string} The folder of the copy.
 */
export function lowestFolder() {
  const lowest = join(packageFolder, 'test', 'lowest')
  run('npm', ['ci', '--no-audit', '--no-fund'], { cwd: lowest })
  return copyWith(lowest, join(packageFolder, 'build', 'lowest'))
}

/**
 * With what an application would install today: the newest dependencies that package.json allows, and the latest Nest,
 * OpenTelemetry, postgres.js, Bun, ORMs and query builders. Nothing is locked, so no install script runs.
 *
 * @returns {string | undefined} The folder of the copy, or undefined if npm failed.
 */
export function newestFolder() {
  const packages = join(packageFolder, 'build', 'newest-packages')
  rmSync(packages, { recursive: true, force: true })
  mkdirSync(packages, { recursive: true })
  const { dependencies } = manifestIn(packageFolder)
  const nest = { '@nestjs/common': '*', '@nestjs/core': '*', 'reflect-metadata': '*', rxjs: '*' }
  const own = { ...dependencies, ...nest, '@opentelemetry/api': '*', ...POSTGRES_JS }
  if (!install(packages, { dependencies: own }, [])) return undefined
  const folder = copyWith(packages, join(packageFolder, 'build', 'newest'))

  // Their test installs them itself, from the lock file.
  const libraries = join(folder, 'test', 'libraries')
  const manifest = manifestIn(libraries)
  for (const [name, version] of Object.entries(manifest.dependencies)) {
    // The packages of nestjs-cls accept only certain major versions of each other. `untestedMajors` watches the one
    // whose transactions we accept.
    if (PRISMA_7.has(name) || name.includes('nestjs-cls'))
      manifest.dependencies[name] = `^${version}`
    else if (!version.startsWith('npm:')) manifest.dependencies[name] = `>=${version}`
  }
  Object.assign(manifest.dependencies, POSTGRES_JS)
  Object.assign(manifest.optionalDependencies ?? {}, { '@oven/bun-linux-x64': '*' })
  rmSync(join(libraries, 'package-lock.json'))
  return install(libraries, manifest, ['--package-lock-only']) ? folder : undefined
}

/**
 * The packages whose latest major version no test uses, with that version. `newestFolder` cannot show these:
 * each major version needs its own setup, and Prisma has also moved its client to another package.
 *
 * @returns {readonly string[]}
 */
export function untestedMajors() {
  const libraries = manifestIn(join(packageFolder, 'test', 'libraries')).dependencies
  const importer = manifestIn(join(packageFolder, 'test/importer/redis/releases')).dependencies
  const tested = {
    prisma: [libraries['@prisma/orm-postgres']],
    '@nestjs-cls/transactional': [libraries['@nestjs-cls/transactional']],
    bullmq: Object.values(importer).filter((version) => version.startsWith('npm:bullmq@')),
  }
  return Object.entries(tested).flatMap(([name, versions]) => {
    const latest = execFileSync('npm', ['view', name, 'version'], { encoding: 'utf8' }).trim()
    return versions.some((version) => majorOf(version) >= majorOf(latest))
      ? []
      : `${name} ${latest}`
  })
}

/** @param {string | undefined} version It may be an alias, such as `npm:bullmq@6.9.0`. */
function majorOf(version) {
  return Number.parseInt(version?.split('@').at(-1) ?? '')
}

/** @typedef {{ dependencies: Record<string, string>, optionalDependencies?: Record<string, string> }} Manifest */

/**
 * Prints the versions that npm chose. Returns false if it failed.
 *
 * @param {string} cwd
 * @param {Manifest} manifest
 * @param {readonly string[]} flags
 */
function install(cwd, manifest, flags) {
  writeFileSync(join(cwd, 'package.json'), JSON.stringify(manifest))
  const args = ['install', '--ignore-scripts', '--no-audit', '--no-fund', ...flags]
  if (tryRun('npm', args, { cwd }) !== 0) return false
  tryRun('npm', ['ls', ...flags], { cwd })
  return true
}

/**
 * @param {string} folder
 * @returns {Manifest}
 */
function manifestIn(folder) {
  return JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
}

/**
 * @param {string} packages An installed package, whose dependencies replace ours.
 * @param {string} folder
 */
function copyWith(packages, folder) {
  rmSync(folder, { recursive: true, force: true })
  for (const name of COPIED) {
    cpSync(join(packageFolder, name), join(folder, name), { recursive: true, filter: isOurs })
  }
  const replaced = new Set(Object.keys(manifestIn(packages).dependencies))
  for (const name of installedIn(packageFolder)) {
    const from = replaced.has(name) ? packages : packageFolder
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
