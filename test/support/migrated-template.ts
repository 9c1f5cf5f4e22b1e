import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { RELEASE } from '../../src/core/packed-release.ts'
import { migrations } from '../../src/migrations.ts'
import { acquireSchema } from '../../src/testing/namespace/schemas.ts'
import { postgresBinaries, publish } from './postgres-binaries.ts'
import { startServer } from './postgres-server.ts'
import { ROW_RULES } from './row-rules.ts'
import { runSql } from './sql.ts'

/** How many schemas it has: `t_1`, `t_2`, … As many tests of a file get one for nothing; to migrate another takes longer than to copy them all. */
export const SCHEMAS = 16

export const TEMPLATE = 'migrated_template'

/** A database with the tables in the default schema, as the migrations leave them. */
export const DEFAULT_TEMPLATE = 'default_template'

/**
 * A data directory with the database `TEMPLATE`, to be copied for each run. Its schemas are migrated
 * already and their rows keep to `ROW_RULES`; each test file gets a copy of the database. Made once for
 * a version of PostgreSQL and of the migrations, and kept beside the binaries.
 */
export async function migratedData(native: string | undefined): Promise<string> {
  const { cache, account } = postgresBinaries(native)
  const path = join(cache, `migrated-${digestOfSources()}`)
  if (existsSync(path)) return path
  await using server = await startServer({ native })
  await makeTemplates(server.url())
  await server.stop()
  publish(path, (unfinished) => {
    execFileSync('cp', ['-Rp', join(server.directory, 'data'), unfinished], account)
  })
  removeEarlier(cache, path)
  return path
}

/** Of earlier migrations. Another run may be about to copy one that is new. */
function removeEarlier(cache: string, latest: string): void {
  const earlier = readdirSync(cache)
    .filter((name) => name.startsWith('migrated-'))
    .map((name) => join(cache, name))
  for (const path of earlier) {
    const isOld = Date.now() - statSync(path).ctimeMs > 3_600_000
    if (isOld && path !== latest) rmSync(path, { recursive: true, force: true })
  }
}

async function makeTemplates(server: string): Promise<void> {
  const url = new URL(server)
  await runSql(server, `create database ${DEFAULT_TEMPLATE}`)
  url.pathname = `/${DEFAULT_TEMPLATE}`
  {
    await using tables = migrations(url.href)
    await tables.up()
  }
  await runSql(server, `create database ${TEMPLATE}`)
  url.pathname = `/${TEMPLATE}`
  for (let number = 1; number <= SCHEMAS; number += 1) {
    await using tables = migrations(url.href, { schema: schemaOf(number) })
    await tables.up()
    await runSql(url.href, `set search_path to ${schemaOf(number)}; ${ROW_RULES}`)
  }
  // Otherwise `testMill()` would migrate its schema in each copy of the database.
  const { schema, release } = await acquireSchema(url.href)
  await using tables = migrations(url.href, { schema })
  await tables.up()
  await release()
}

export function schemaOf(number: number): string {
  return `t_${number}`
}

/** Of all that decides what the template holds. */
function digestOfSources(): string {
  const folders = ['../../src/database/migrations', '../../src/database/migrate'].map(pathOf)
  const files = [
    ...folders.flatMap((folder) => readdirSync(folder).map((name) => join(folder, name))),
    pathOf('../../src/testing/namespace/schemas.ts'),
    pathOf('./row-rules.ts'),
    pathOf('./migrated-template.ts'),
  ]
  // The migration history records the release that applied each migration.
  const hash = createHash('sha256').update(RELEASE)
  for (const file of files) hash.update(readFileSync(file))
  return hash.digest('hex').slice(0, 12)
}

function pathOf(relative: string): string {
  return fileURLToPath(new URL(relative, import.meta.url))
}
