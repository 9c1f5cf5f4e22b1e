import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PGlite } from '@electric-sql/pglite'
import { encodeTime } from 'ulid'
import { migrations, open } from '../../../index.ts'
import type { Mill } from '../../../index.ts'
import { createRandom } from './random.ts'
import { generateHistory } from './history.ts'
import { startShop } from './start-shop.ts'
import { storeHistory } from './store-history.ts'

/**
 * A simulated shop: a temporary database with an hour of generated history, running workers, and some
 * problems that need attention. Closing it deletes the database.
 */
export interface Shop extends AsyncDisposable {
  readonly mill: Mill
}

export async function openShop(): Promise<Shop> {
  const directory = await mkdtemp(join(tmpdir(), 'millrace-shop-'))
  const removeDirectory = (): Promise<void> => rm(directory, { recursive: true, force: true })
  try {
    await createTables(directory)
    const database = new PGlite(directory)
    const random = createRandom(7)
    await storeHistory(database, generateHistory(await databaseTime(database), random))
    // Failures are part of the demo: they appear in the dashboard, not in the terminal.
    const mill = await open(database, { logger: false, documents: 'text' })
    const simulation = await startShop(mill, random)
    const since = (await databaseTime(database)) - REPORTS_WAIT_MS
    await database.query(BACKDATE_REPORTS, [new Date(since), encodeTime(since)])
    return {
      mill,
      async [Symbol.asyncDispose]() {
        await simulation[Symbol.asyncDispose]()
        await mill.close()
        await database.close()
        await removeDirectory()
      },
    }
  } catch (error) {
    await removeDirectory()
    throw error
  }
}

// No worker of the shop claims reports, which should look like an outage of a few hours.
// Lists are in the order of ids, so the time in the ids moves too.
const BACKDATE_REPORTS = `
with due as (
  update millrace.ready set due_at = $1, job_id = $2 || substr(job_id, 11) where queue = 'reports'
)
update millrace.jobs set created_at = $1, id = $2 || substr(id, 11) where queue = 'reports'`
const REPORTS_WAIT_MS = 134 * 60_000

async function createTables(directory: string): Promise<void> {
  await using tables = migrations(directory)
  await tables.up()
}

async function databaseTime(database: PGlite): Promise<number> {
  const { rows } = await database.query<{ now: Date }>('select now()')
  return rows[0]?.now.getTime() ?? 0
}
