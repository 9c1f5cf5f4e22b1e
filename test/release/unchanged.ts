import { basename } from 'node:path'
import type { Sources } from './build-exports.ts'
import { resolveImport } from './syntax.ts'

export interface Changes {
  /** The test files that the current suites do not run as the release did. */
  readonly files: readonly string[]
  /** The changed files of `PROVISIONING`, for which no test runs. */
  readonly ignored: readonly string[]
}

export const CONFIG = 'vitest.config.ts'

// Nearly every test reaches these. They only provide an empty database and its connections.
// Never add a file that sets a client's options or observes a result: its edit can hide a difference.
const PROVISIONING = new Set([
  'test/support/file-database.ts',
  'test/support/kept-clients.ts',
  'test/support/migrated-template.ts',
  'test/support/schema-reuse.ts',
])
// Not only imports, because tests also start programs and read data.
const QUOTED_FILE = /(?<=['"`])[\w./-]+\.\w+(?=['"`])/g

/** Drops the test files that are unchanged, as is every file that they name, directly or not. */
export function withoutUnchanged(
  files: readonly string[],
  release: Sources,
  current: Sources,
): Changes {
  const changed = [...release.keys()].filter((path) => release.get(path) !== current.get(path))
  if (changed.includes(CONFIG)) return { files, ignored: [] }
  const users = usersByFixture(release)
  const affected = new Set(changed.filter((path) => !PROVISIONING.has(path)))
  // Iteration also visits the paths that are added during it.
  for (const path of affected) for (const user of users.get(path) ?? []) affected.add(user)
  return {
    files: files.filter((path) => affected.has(path)),
    ignored: changed.filter((path) => !affected.has(path)),
  }
}

function usersByFixture(sources: Sources): ReadonlyMap<string, readonly string[]> {
  const fixtures = [...sources.keys()].filter((path) => !path.endsWith('.test.ts'))
  const users = new Map<string, string[]>()
  for (const [user, text] of sources) {
    for (const name of new Set(text.match(QUOTED_FILE))) {
      // The folder of a bare name is unknown, so it stands for every file of that name.
      const suffix = `/${basename(name)}`
      const paths = name.startsWith('.')
        ? [resolveImport(user, name)]
        : fixtures.filter((path) => path.endsWith(suffix))
      for (const path of paths) users.set(path, [...(users.get(path) ?? []), user])
    }
  }
  return users
}
