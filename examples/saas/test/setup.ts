import { crashDatabase } from 'millrace/testing'
import { startPostgres } from '../dev/postgres.ts'

// The server stops on 'exit', which a signal would skip.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(1))

const { TEST_DATABASE_URL, PGPORT = '5440' } = process.env
const server = TEST_DATABASE_URL || (await startPostgres('test/data', PGPORT))
// The application connects through a relay, so that crashTest sees Drizzle's commits.
process.env.DATABASE_URL = await crashDatabase(server)
process.env.DIRECT_URL = server
process.env.APP_ENV = 'test'
process.env.MAIL_URL = 'https://mail.example/send'
await import('../src/migrate.ts')
