import { createHash } from 'node:crypto'
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { builtVersion, checkOut, thisVersion } from '../torture/migrations/earlier-version.ts'
import type { EarlierVersion } from '../torture/migrations/earlier-version.ts'
import type { Sources } from './build-exports.ts'
import { selectTests } from './selection.ts'
import type { Selection } from './selection.ts'
import { CONFIG, withoutUnchanged } from './unchanged.ts'
import type { Changes } from './unchanged.ts'

const PATHS = ['src', 'test', 'package.json', 'tsconfig.json', CONFIG]

/** Writes the release's tests and the current build. The release's code is deleted, so no test can run it. */
export function writeCurrentProject(
  folder: string,
  release: EarlierVersion,
  filters: readonly string[],
): Selection & { readonly changes: Changes } {
  checkOut(release.commit, PATHS, folder)
  const sources = new Map([...readFiles(folder, 'src', '.ts'), ...readFiles(folder, 'test', '.ts')])
  const selection = selectTests(sources, entryPointsOf(folder), filters)
  const changes = changesSince(folder, selection.files)
  rmSync(join(folder, 'src'), { recursive: true })
  writeFiles(folder, selection.shims)
  writeFiles(folder, selection.pruned)
  copyPackage(thisVersion().folder, folder)
  stampTemplate(folder)
  return { ...selection, changes }
}

/** Compares a checkout of the release with the working tree, committed or not. */
function changesSince(release: string, files: readonly string[]): Changes {
  const names = readdirSync(join(release, 'test'), { recursive: true, encoding: 'utf8' })
  const paths = [CONFIG, ...names.map((name) => join('test', name))]
  const readFrom = (folder: string): Sources =>
    new Map(
      paths
        .filter((path) => statSync(join(folder, path), { throwIfNoEntry: false })?.isFile())
        // Unlike UTF-8, Latin-1 keeps every byte of a binary fixture.
        .map((path) => [path, readFileSync(join(folder, path), 'latin1')]),
    )
  return withoutUnchanged(files, readFrom(release), readFrom(thisVersion().folder))
}

/** Writes the same tests with the release's own source and build. */
export function writeControlProject(
  folder: string,
  release: EarlierVersion,
  { pruned }: Selection,
): void {
  checkOut(release.commit, PATHS, folder)
  writeFiles(folder, pruned)
  const built = builtVersion(release)
  copyPackage(built, folder)
  // The dashboard's source reads the built page.
  cpSync(join(built, 'build/page'), join(folder, 'build/page'), { recursive: true })
}

/** The tests cache a migrated database under a hash of these folders. Each build must migrate its own. */
function stampTemplate(folder: string): void {
  const code = [...readFiles(folder, 'dist', '.js').values()].join('')
  const hash = createHash('sha256').update(code).digest('hex')
  const stamps = ['src/database/migrations/build.txt', 'src/database/migrate/build.txt']
  writeFiles(folder, new Map(stamps.map((path) => [path, hash])))
}

function entryPointsOf(folder: string): readonly string[] {
  const { exports }: { exports: Record<string, { import?: { default: string } }> } = JSON.parse(
    readFileSync(join(folder, 'package.json'), 'utf8'),
  )
  return Object.values(exports).flatMap(
    (entry) => entry.import?.default.replace(/^\.\/dist\/(.+)\.js$/, 'src/$1.ts') ?? [],
  )
}

function copyPackage(from: string, to: string): void {
  for (const name of ['dist', 'package.json']) {
    cpSync(join(from, name), join(to, name), { recursive: true })
  }
}

function readFiles(folder: string, directory: string, extension: string): Sources {
  const paths = readdirSync(join(folder, directory), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith(extension))
    .map((name) => join(directory, name))
  return new Map(paths.toSorted().map((path) => [path, readFileSync(join(folder, path), 'utf8')]))
}

function writeFiles(folder: string, files: Sources): void {
  for (const [path, text] of files) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), text)
  }
}
