import { drizzle } from 'drizzle-orm/node-postgres'
import { open } from 'millrace'
import { Pool } from 'pg'
import { clientOptions } from './options.ts'

export const mill = await open({ env: 'DATABASE_URL' }, clientOptions)

const pool = new Pool({ connectionString: process.env.DATABASE_URL, max: 10 })
// Without these listeners, a lost connection would end the process.
pool.on('connect', (client) => client.on('error', (error) => console.error(error.message)))
pool.on('error', () => {})
export const db = drizzle(pool)
