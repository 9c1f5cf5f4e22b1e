import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PGlite } from '@electric-sql/pglite'
import { encodeTime } from 'ulid'
import { sqlQueueOf } from '../../../core/stored-queue.ts'
import { open } from '../../../index.ts'
import type { Mill } from '../../../index.ts'
import { createRandom } from './random.ts'
import { generateHistory } from './history.ts'
import { startShop, uploadListings } from './start-shop.ts'
import { LISTINGS_BACKLOG, REPORTS_BACKLOG } from './workloads.ts'
import type { History } from './history.ts'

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
    await addListings(database)
    // Failures are part of the demo: they appear in the dashboard, not in the terminal.
    const mill = await open(database, { logger: false, documents: 'text' })
    const simulation = await startShop(mill, random)
    await backdate(database, 'reports', REPORTS_BACKLOG.ageMs)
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

/** The upload is backdated, so the charts must not count it now. Its client writes its counts as it closes. */
async function addListings(database: PGlite): Promise<void> {
  const uploader = await open(database, { logger: false })
  try {
    await uploadListings(uploader)
  } finally {
    await uploader.close()
  }
  await backdate(database, 'listings', LISTINGS_BACKLOG.ageMs)
  await database.query('delete from millrace.rollups where enqueued >= $1 and completed = 0', [
    LISTINGS_BACKLOG.jobs,
  ])
}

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
  await (await open(directory, { durable: false, logger: false })).close()
}

async function databaseTime(database: PGlite): Promise<number> {
  const { rows } = await database.query<{ now: Date }>('select now()')
  return rows[0]?.now.getTime() ?? 0
}

/** Writes the generated history into the tables of a database that no worker uses yet. */
async function storeHistory(database: PGlite, history: History): Promise<void> {
  await database.transaction(async (tx) => {
    await tx.query(JOBS, [JSON.stringify(history.jobs)])
    await tx.query(FINISHED, [JSON.stringify(history.finished)])
    await tx.query(JOURNAL, [JSON.stringify(history.journal)])
    await tx.query(ROLLUPS, [JSON.stringify(history.rollups)])
    await tx.query(STEPS, [JSON.stringify(history.steps)])
  })
  await database.exec('analyze millrace.jobs, millrace.finished, millrace.journal')
}

const JOBS = `
insert into millrace.jobs (id, kind, queue, payload, priority, created_at, options)
select id, kind, queue, payload, 5, created_at, options
from json_populate_recordset(null::millrace.jobs, $1::text::json)`

const FINISHED = `
insert into millrace.finished
  (job_id, state, kind, queue, finished_at, started_at, prune_at, run, failures, reason, worker, error)
select job_id, state, kind, queue, finished_at, started_at, prune_at, run, failures, reason, worker, error
from json_populate_recordset(null::millrace.finished, $1::text::json)`

const JOURNAL = `
insert into millrace.journal
  (job_id, at, started_at, due_at, run, failures, outcome, worker, error)
select job_id, at, started_at, due_at, run, failures, outcome, worker, error
from json_populate_recordset(null::millrace.journal, $1::text::json)`

const ROLLUPS = `
insert into millrace.rollups
  (at, queue, kind, enqueued, completed, failed, dead, run_ms, wait_ms, run_times, waits, fine_run_times, fine_waits)
select at, queue, kind, enqueued, completed, failed, dead, run_ms, wait_ms, run_times, waits, fine_run_times, fine_waits
from json_populate_recordset(null::millrace.rollups, $1::text::json)`

const STEPS = `
insert into millrace.time_series (every_ms, at, queue, kind, enqueued, completed, failed, dead, waits, fine_waits, due)
select every_ms, at, queue, kind, enqueued, completed, failed, dead, waits, fine_waits, due
from json_populate_recordset(null::millrace.time_series, $1::text::json)`
