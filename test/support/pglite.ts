import type { PGlite } from '@electric-sql/pglite'
import { startPglite as start } from '../../src/database/drivers/pglite/start-pglite.ts'

/** A PGlite of the test's own, in memory and without anything of Millrace. */
export async function startPglite(): Promise<PGlite> {
  const { database } = await start()
  return database
}

/** The same with the tables of the default namespace, which saves the migrations. */
export async function startMigratedPglite(): Promise<PGlite> {
  const { database } = await start({ withTables: true })
  return database
}
