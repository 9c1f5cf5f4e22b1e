import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'

/** Returns `isFound`, so that tests can skip. Throws instead if `MILLRACE_REQUIRE_PROGRAMS=1` forbids that. */
export function checkInstalled(program: string, isFound: boolean): boolean {
  if (isFound || process.env['MILLRACE_REQUIRE_PROGRAMS'] !== '1') return isFound
  throw new Error(
    `${program} is missing. Install it, or unset MILLRACE_REQUIRE_PROGRAMS to skip its tests.`,
  )
}

/** `checkInstalled` for a program in the PATH. */
export function hasProgram(program: string): boolean {
  return checkInstalled(program, spawnSync(program, ['--version']).status === 0)
}

/** The folder of Debian's PostgreSQL. Unlike the one from npm, it has tools such as `pg_dump`. */
export function findSystemPostgres(): string | undefined {
  const folder = [15, 16, 17, 18, 19]
    .map((version) => `/usr/lib/postgresql/${version}`)
    .find((each) => existsSync(`${each}/bin/postgres`))
  checkInstalled('PostgreSQL 15 or later in /usr/lib/postgresql', folder !== undefined)
  return folder
}
