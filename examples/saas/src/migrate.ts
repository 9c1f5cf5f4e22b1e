import { drizzle } from 'drizzle-orm/node-postgres'
import { migrate } from 'drizzle-orm/node-postgres/migrator'
import { migrations } from 'millrace'

const url = process.env.DIRECT_URL ?? process.env.DATABASE_URL
if (!url) throw new Error('Set DATABASE_URL')
await using millrace = migrations(url)
await millrace.up()
const db = drizzle(url)
await migrate(db, { migrationsFolder: 'drizzle' })
await db.$client.end()
