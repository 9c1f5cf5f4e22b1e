import { drizzle } from 'drizzle-orm/node-postgres'
import { open } from 'millrace'
import { Pool, type PoolClient } from 'pg'
import { clientOptions } from './options.ts'

export const mill = await open({ env: 'DATABASE_URL' }, clientOptions)

const pool = new Pool({ connectionString: process.env.DATABASE_URL, max: 10 })
// Without these listeners, a lost connection would end the process.
pool.on('connect', (client) => client.on('error', (error) => console.error(error.message)))
pool.on('error', () => {})
pool.on('connect', (client) => client.once('end', () => releaseLostClient(client)))
export const db = drizzle(pool)

/** Drizzle 0.45 never releases a client whose `begin` fails, so an outage would use up the pool. */
function releaseLostClient(client: PoolClient): void {
  try {
    client.release(true)
  } catch {
    // It was already released.
  }
  client.release = () => {}
}
