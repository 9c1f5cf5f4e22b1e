import { spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

/**
 * An earlier version of the package, checked out from git history and built with its own scripts.
 * Until there are releases, the last commit with the first n migrations stands in for the release
 * before migration n + 1.
 */
export interface EarlierVersion {
  /** The number of the newest migration that it knows. */
  readonly newest: number
  readonly commit: string
}

/** Oldest first. Empty without git history, as in a shallow clone. */
export function earlierVersions(): readonly EarlierVersion[] {
  const current = currentMigrations()
  const found = new Map<number, EarlierVersion>()
  // Newest first: for each state of the migrations folder, the last commit that had it.
  for (const commit of commitsByFolder().values()) {
    const then = migrationsOf(commit)
    const newest = then.length
    const isPrefix = then.every((migration, index) => migration === current[index])
    if (newest < MIN_VERSION || newest === current.length || !isPrefix) continue
    if (!found.has(newest)) found.set(newest, { newest, commit })
  }
  return [...found.values()].toSorted((one, other) => one.newest - other.newest)
}

// The first version lacks features that the scenario uses. Also, the migration after it locks two
// busy tables, which no later one does (test/database/migration-locks.test.ts).
const MIN_VERSION = 2

const FIRST_RELEASE = '501e3d8d810a0940b5dfae4d7eb4bc41e0b1bdaa'
const SECOND_RELEASE = '417aaf645091551af3262a5954b182d191c156a6'
const THIRD_RELEASE = 'd379894157e1d03c21e4b79cf10905f7b6f34dbe'
const FOURTH_RELEASE = 'd04c360956ce8f833e764b04f9097cc2ef13a8ae'
const FIFTH_RELEASE = '55db060dd0e3bf80bfb33c19b8d9baa32a5e8562'
const SIXTH_RELEASE = 'f8812e12405e21198824a0227418d74856d33ed0'
/** Release 0.7.0. When you replace it, keep its commit in `RELEASES`. */
export const LAST_RELEASE = 'a660b3d54674da08130cc03764bb7d460f5d23f1'
const RELEASES = [
  FIRST_RELEASE,
  SECOND_RELEASE,
  THIRD_RELEASE,
  FOURTH_RELEASE,
  FIFTH_RELEASE,
  SIXTH_RELEASE,
  LAST_RELEASE,
]

/** The releases that the history has, oldest first. */
export function releases(): readonly EarlierVersion[] {
  return RELEASES.flatMap((commit) => versionAt(commit) ?? [])
}

/** Undefined if the history does not have it, as in a shallow clone. */
export function lastRelease(): EarlierVersion | undefined {
  return versionAt(LAST_RELEASE)
}

/** Release 0.1.0, which knows neither groups nor limits. */
export function firstRelease(): EarlierVersion | undefined {
  return versionAt(FIRST_RELEASE)
}

/** Release 0.2.0, which locks dedup keys only with advisory locks. */
export function releaseBeforeRowLocks(): EarlierVersion | undefined {
  return versionAt(SECOND_RELEASE)
}

/** The version at a commit, tag or branch. Undefined if the history does not have it. */
export function versionAt(revision: string): EarlierVersion | undefined {
  const commit = git(['rev-parse', '--verify', `${revision}^{commit}`]).trim()
  const newest = migrationsOf(commit).length
  return newest === 0 ? undefined : { newest, commit }
}

/** This version. */
export function thisVersion(): { readonly folder: string; readonly newest: number } {
  return { folder: root, newest: currentMigrations().length }
}

/** The error message if there is no earlier version. */
export const NO_HISTORY =
  'the history of the repository holds no commit from before the newest migration. Run in a full clone: git fetch --unshallow'

/**
 * Builds that version once, in `build`, and returns its folder. The current torture programs are
 * copied into it, so that they import that version as `millrace`.
 */
export function builtVersion({ newest, commit }: EarlierVersion): string {
  const folder = join(root, 'build', 'earlier', `${newest}-${commit.slice(0, 12)}`)
  if (!existsSync(folder)) build(commit, folder)
  for (const name of ['torture', 'support']) {
    cpSync(join(root, 'test', name), join(folder, 'test', name), { recursive: true })
  }
  return folder
}

/** Writes these paths of a commit into a new folder. */
export function checkOut(commit: string, paths: readonly string[], folder: string): void {
  mkdirSync(folder, { recursive: true })
  const packed = run('git', ['archive', '--format=tar', commit, ...paths])
  run('tar', ['-xf', '-', '-C', folder], { input: packed })
  // Uses the installed packages, which are a newer superset of those in its lock file.
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
}

const root = fileURLToPath(new URL('../../../', import.meta.url))
const MIGRATIONS = 'src/database/migrations'

// Builds in a temporary folder and renames it, because other processes may build the same version
// concurrently.
function build(commit: string, folder: string): void {
  const temporary = `${folder}-${process.pid}`
  try {
    const files = ['src', 'scripts', 'package.json', 'tsconfig.json', 'tsconfig.build.json']
    checkOut(commit, files, temporary)
    run(process.execPath, ['scripts/build.mjs'], { cwd: temporary })
    if (!existsSync(folder)) renameSync(temporary, folder)
  } finally {
    rmSync(temporary, { recursive: true, force: true })
  }
}

/** Maps each tree of the migrations folder to the newest commit with it, newest first. */
function commitsByFolder(): ReadonlyMap<string, string> {
  const commits = lines(git(['rev-list', 'HEAD']))
  const paths = commits.map((commit) => `${commit}:${MIGRATIONS}\n`).join('')
  const folders = lines(git(['cat-file', '--batch-check'], paths))
  const newest = new Map<string, string>()
  for (const [index, commit] of commits.entries()) {
    const folder = folders[index] ?? ''
    if (folder.includes(' tree ') && !newest.has(folder)) newest.set(folder, commit)
  }
  return newest
}

/** The migrations of a commit, each its hash and its name, in order. */
function migrationsOf(commit: string): readonly string[] {
  const files = lines(git(['ls-tree', commit, `${MIGRATIONS}/`]))
  return files.flatMap((file) => FILE.exec(file)?.slice(1).join(' ') ?? [])
}

/** The same for the working tree, committed or not. */
function currentMigrations(): readonly string[] {
  const files = readdirSync(join(root, MIGRATIONS))
  const names = files.filter((name) => MIGRATION.test(name)).toSorted()
  const hashes = lines(git(['hash-object', ...names.map((name) => `${MIGRATIONS}/${name}`)]))
  return names.map((name, index) => `${hashes[index]} ${name}`)
}

const MIGRATION = /^\d{4}-.+\.sql$/
/** As `ls-tree` shows one. */
const FILE = /^\d+ blob (\w+)\t.*\/(\d{4}-[^/]+\.sql)$/

/** Returns an empty string without git or a repository. */
function git(args: readonly string[], input?: string): string {
  const result = spawnSync('git', args, { cwd: root, encoding: 'utf8', input })
  return result.status === 0 ? result.stdout : ''
}

function run(
  command: string,
  args: readonly string[],
  options: { readonly cwd?: string; readonly input?: Buffer } = {},
): Buffer {
  const result = spawnSync(command, args, { cwd: root, maxBuffer: 1e9, ...options })
  if (result.status === 0) return result.stdout
  throw new Error(
    `${command} ${args.join(' ')} failed: ${String(result.stdout)}${String(result.stderr)}`,
  )
}

function lines(text: string): readonly string[] {
  return text.split('\n').filter((line) => line !== '')
}
