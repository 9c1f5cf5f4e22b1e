// Runs the last release's tests of the public API against the current build, and lists the differences:
// `npm run test:release -- [--all] [--list] [--release <commit>] [part of a test file's path]...`
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { LAST_RELEASE, thisVersion, versionAt } from '../torture/migrations/earlier-version.ts'
import { compare } from './comparison.ts'
import { writeControlProject, writeCurrentProject } from './projects.ts'
import { createReport } from './report.ts'
import { runTests } from './run-tests.ts'

try {
  process.exitCode = await main()
} catch (error) {
  process.stderr.write(`The comparison failed. ${String(error)}\n`)
  process.exitCode = 2
}

async function main(): Promise<number> {
  const { values, positionals: filters } = parseArgs({
    options: {
      release: { type: 'string', default: LAST_RELEASE },
      all: { type: 'boolean' },
      list: { type: 'boolean' },
    },
    allowPositionals: true,
  })
  const release = versionAt(values.release)
  if (release === undefined) {
    throw new Error(
      `the git history has no release ${values.release}. In a shallow clone, run: git fetch --unshallow`,
    )
  }
  const folder = mkdtempSync(join(thisVersion().folder, 'build', 'release-'))
  process.on('exit', () => rmSync(folder, { recursive: true, force: true }))
  const current = join(folder, 'current')
  const control = join(folder, 'control')

  const selection = writeCurrentProject(current, release, filters)
  const { files: selected, ignored } = values.all
    ? { files: selection.files, ignored: [] }
    : selection.changes
  const unchanged = selection.files.length - selected.length
  if (unchanged > 0) {
    print(
      `Skipping ${unchanged} of ${selection.files.length} files, which are unchanged with their fixtures.`,
    )
    print('npm test and npm run test:slow run them. Pass --all to compare them too.')
    if (ignored.length > 0)
      print(`Ignoring edits of files that only provide databases: ${ignored.join(' ')}`)
  }
  if (values.list) for (const file of selected) print(file)
  if (values.list || selected.length === 0) return 0

  const comparison = await compare(selected, {
    current(files) {
      print(`Running ${files.length} files of ${release.commit.slice(0, 8)} on the current build`)
      return runTests(current, files)
    },
    release(files) {
      print(`Running the files with failures on the release: ${files.join(' ')}`)
      writeControlProject(control, release, selection)
      return runTests(control, files)
    },
  })
  const { text, exitCode } = createReport(comparison, selection.leftOut)
  print(text)
  return exitCode
}

function print(line: string): void {
  process.stdout.write(`${line}\n`)
}
