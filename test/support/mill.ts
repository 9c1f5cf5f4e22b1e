import type { Client, ClientConfig } from 'pg'
import { expect } from 'vitest'
import { connect } from '../../src/client.ts'
import type { Mill } from '../../src/mill.ts'
import { createManualClock } from '../../src/core/time/manual-clock.ts'
import type { ManualClock } from '../../src/core/time/manual-clock.ts'
import { createEngine } from '../../src/database/connect.ts'
import type { Database } from '../../src/database/connect.ts'
import { quoted } from '../../src/database/namespace.ts'
import { openSettings } from '../../src/open-options.ts'
import type { OpenOptions } from '../../src/open-options.ts'
import { keepClient, keptClient, poolOfKept } from './kept-clients.ts'
import { databaseOfFile, takeSchema } from './file-database.ts'

/** A client in a schema of its own, and a separate session to read the tables. */
export interface Setup extends AsyncDisposable {
  readonly mill: Mill
  /** The database of this test file, without any proxy. */
  readonly url: string
  /** The schema of this test, needs no quotes. */
  readonly schema: string
  /** The test's own session; its `search_path` is the schema, so `select * from ready` works. */
  readonly sql: Client
  /** Another such session, ended with the setup: two of them make a race. */
  session(): Promise<Client>
  close(): Promise<void>
}

export interface ManualSetup extends Setup {
  readonly clock: ManualClock
}

export interface SetupOptions extends OpenOptions {
  /** What the client connects to: the URL of a proxy, a pool. Default the file's database. */
  readonly database?: Database | undefined
  /** Replaces the statement timeouts of the client, which run in real time even on a manual clock. */
  readonly timeoutMs?: number | undefined
  /** Gets each attempt of the client to connect. */
  readonly onConnect?: ((attempt: Promise<unknown>) => void) | undefined
}

/** Where a manual clock starts: 2025-06-15T12:00:00Z. */
export const NOON: number = Date.UTC(2025, 5, 15, 12)

/** Longer than any test may take, so a test fails if it depends on this timeout. */
export const NEVER_MS = 3_600_000

/** A client on the database's clock, in a fresh schema. Pass `schema` to join an existing one. */
export async function setup(options: SetupOptions = {}): Promise<Setup> {
  return build(options, undefined)
}

/** The same on a clock that stands still until `clock.advance(ms)`. */
export async function manualSetup(options: SetupOptions = {}): Promise<ManualSetup> {
  const clock = createManualClock(NOON)
  return { ...(await build(options, clock)), clock }
}

async function build(options: SetupOptions, clock: ManualClock | undefined): Promise<Setup> {
  const url = await databaseOfFile()
  const taken = options.schema === undefined ? await takeSchema() : undefined
  const {
    database: target = poolOfKept(url),
    schema = taken?.name ?? '',
    timeoutMs,
    onConnect,
    ...rest
  } = options
  const settings = { migrate: 'auto', logger: false, ...rest, schema } as const
  const isChecked = taken?.isMigrated === true && Object.keys(options).length === 0
  const engine = await createEngine(target)
  if (timeoutMs !== undefined) {
    const openSession = engine.connect.bind(engine)
    engine.connect = (sessionOptions) => openSession({ ...sessionOptions, timeoutMs })
  }
  if (onConnect !== undefined) {
    const openSession = engine.connect.bind(engine)
    engine.connect = (sessionOptions) => {
      const attempt = openSession(sessionOptions)
      onConnect(attempt)
      return attempt
    }
  }
  const mill = await connect(engine, { ...openSettings(settings, false), isChecked }, clock)
  const config: ClientConfig = { connectionString: url }
  const clients: Client[] = []
  const session = async (): Promise<Client> => {
    const client = await keptClient(config)
    clients.push(client)
    await client.query(`set search_path to ${quoted(schema)}`)
    return client
  }
  const sql = await session()
  async function close(): Promise<void> {
    // Concurrently, so that locks left by a failed test do not hide why it failed.
    await Promise.all([
      mill.close(),
      ...clients.splice(0).map((client) => keepClient(client, config)),
    ])
    taken?.release()
  }
  return { mill, url, schema, sql, session, close, [Symbol.asyncDispose]: close }
}

/** How many rows each table has. */
export interface RowCounts {
  readonly jobs: number
  readonly ready: number
  readonly leases: number
  readonly finished: number
}

export async function countRows(sql: Client, schema: string): Promise<RowCounts> {
  const count = (table: string) =>
    `(select count(*)::int from ${quoted(schema)}.${table}) as ${table}`
  const { rows } = await sql.query<RowCounts>(
    `select ${['jobs', 'ready', 'leases', 'finished'].map(count).join(', ')}`,
  )
  const [counted] = rows
  if (counted === undefined) throw new Error('the count returned no row')
  return counted
}

/** The invariant of the tables: every job has exactly one row in one of `ready`, `leases` and `finished`. */
export async function assertEachJobInOneTable(sql: Client, schema: string): Promise<void> {
  const at = quoted(schema)
  const { rows } = await sql.query(
    `with place as (
       select job_id from ${at}.ready
       union all select job_id from ${at}.leases
       union all select job_id from ${at}.finished
     )
     select coalesce(j.id, p.job_id) as job, count(p.job_id)::int as places, count(j.id)::int > 0 as has_body
     from ${at}.jobs j
     full join place p on p.job_id = j.id
     group by 1
     having count(p.job_id) <> 1 or count(j.id) = 0`,
  )
  expect(rows, 'jobs that are not in exactly one table, or rows without a job').toEqual([])
}

/** Every run that ended is recorded exactly once, in the journal or as the job's end; none was skipped. */
export async function assertRunsRecordedOnce(sql: Client, schema: string): Promise<void> {
  const at = quoted(schema)
  const { rows } = await sql.query(
    `with begun as (
       select job_id, run as ended from ${at}.ready
       union all select job_id, run - 1 from ${at}.leases
       union all select job_id, run from ${at}.finished
     ),
     recorded as (
       select job_id, array_agg(run order by run) as runs
       from ${at}.timeline
       where started_at is not null
       group by job_id
     )
     select b.job_id, b.ended, r.runs
     from begun b
     left join recorded r using (job_id)
     where coalesce(r.runs, '{}') <> array(select generate_series(1, b.ended))`,
  )
  expect(rows, 'jobs whose runs are not each recorded once').toEqual([])
}
