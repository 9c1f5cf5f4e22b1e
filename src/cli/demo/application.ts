import type pg from 'pg'
import { NotMigratedError, open } from '../../index.ts'
import type { Database } from '../../index.ts'

/**
 * The demo simulates an application with its own database library: it writes its own tables on its own
 * connections, and passes its own transactions to `mill.in`. On a server that is a pg.Pool. An
 * embedded database has only one connection, which the application shares with Millrace.
 */
export interface Application {
  /** What the application passes to `open()`. */
  readonly database: Database
  query<Row extends object>(text: string, values?: readonly unknown[]): Promise<readonly Row[]>
  transaction<T>(work: (transaction: Transaction) => Promise<T>): Promise<T>
  close(): Promise<void>
}

export interface Transaction {
  query(text: string, values?: unknown[]): Promise<unknown>
}

export async function createServerApplication(url: string): Promise<Application> {
  const { default: library } = await import('pg')
  const pool = new library.Pool({ connectionString: url, max: POOL_SIZE })
  // The pool replaces idle connections that are lost. Without a listener the event would end the
  // process.
  pool.on('error', () => undefined)
  return {
    database: pool,
    async query<Row extends object>(text: string, values: readonly unknown[] = []) {
      const { rows } = await pool.query<Row>(text, [...values])
      return rows
    },
    transaction: (work) => inTransaction(pool, work),
    close: () => pool.end(),
  }
}

export async function createEmbeddedApplication(directory: string): Promise<Application> {
  const { PGlite } = await import('@electric-sql/pglite')
  await createDataDirectory(directory)
  const database = new PGlite(directory)
  await database.waitReady
  return {
    database,
    async query<Row extends object>(text: string, values: readonly unknown[] = []) {
      const { rows } = await database.query<Row>(text, [...values])
      return rows
    },
    transaction: (work) => database.transaction(work),
    close: () => database.close(),
  }
}

/**
 * Lets Millrace create the database, because it has the files ready. PGlite needs seconds to create them.
 */
async function createDataDirectory(directory: string): Promise<void> {
  try {
    await (await open(directory, { durable: false, migrate: 'check', logger: false })).close()
  } catch (error) {
    // Expected: the demo creates the tables later, in its own schema.
    if (!(error instanceof NotMigratedError)) throw error
  }
}

const POOL_SIZE = 5

async function inTransaction<T>(
  pool: pg.Pool,
  work: (transaction: Transaction) => Promise<T>,
): Promise<T> {
  const client = await pool.connect()
  try {
    await client.query('begin')
    const result = await work(client)
    await client.query('commit')
    return result
  } catch (error) {
    await client.query('rollback').catch(() => undefined)
    throw error
  } finally {
    client.release()
  }
}
