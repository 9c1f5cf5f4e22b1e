import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PGlite } from '@electric-sql/pglite'
import { encodeTime } from 'ulid'
import { sqlQueueOf } from '../../../core/stored-queue.ts'
import { migrations, open } from '../../../index.ts'
import type { Mill } from '../../../index.ts'
import { createRandom } from './random.ts'
import { generateHistory } from './history.ts'
import { startShop, uploadListings } from './start-shop.ts'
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
    await uploadListings(mill)
    await backdate(database, 'listings', LISTINGS_WAIT_MS)
    const simulation = await startShop(mill, random)
    await backdate(database, 'reports', REPORTS_WAIT_MS)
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
const REPORTS_WAIT_MS = 134 * 60_000
// Longer than the default target, which does not apply to a backlog behind a limit.
const LISTINGS_WAIT_MS = 12 * 60_000

// Lists are in the order of ids, so the time in the ids moves too.
const BACKDATE = `
with due as (
  update millrace.ready set due_at = $1, job_id = $2 || substr(job_id, 11)
  where ${sqlQueueOf('queue')} = $3 and due_at < now() + interval '1 minute'
  returning job_id
)
update millrace.jobs set created_at = $1, id = $2 || substr(id, 11)
where substr(id, 11) in (select substr(job_id, 11) from due)`

/** Makes the due jobs of a queue older. No worker may be claiming them. */
async function backdate(database: PGlite, queue: string, ageMs: number): Promise<void> {
  const since = (await databaseTime(database)) - ageMs
  await database.query(BACKDATE, [new Date(since), encodeTime(since), queue])
}

async function createTables(directory: string): Promise<void> {
  await using tables = migrations(directory)
  await tables.up()
}

async function databaseTime(database: PGlite): Promise<number> {
  const { rows } = await database.query<{ now: Date }>('select now()')
  return rows[0]?.now.getTime() ?? 0
}
