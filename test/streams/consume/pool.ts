import { Pool } from 'pg'
import { onTestFinished } from 'vitest'
import { databaseOfFile } from '../../support/file-database.ts'

/** A pool of the application, which ends with the test. */
export async function createPool(): Promise<Pool> {
  const pool = new Pool({ connectionString: await databaseOfFile(), max: 3 })
  onTestFinished(() => pool.end())
  return pool
}
