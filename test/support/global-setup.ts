import { once } from 'node:events'
import { createServer } from 'node:net'
import type { TestProject } from 'vitest/node'
import { memoryFolder } from './memory-folder.ts'
import type { TestServer } from './postgres-server.ts'

declare module 'vitest' {
  export interface ProvidedContext {
    /** On 127.0.0.1. It sends each connection the URL of the run's PostgreSQL, or the reason why there is none. */
    postgresPort: number
  }
}

/**
 * One PostgreSQL for the whole run, started for the first test that needs it. `MILLRACE_TEST_NATIVE`
 * names a folder with the `bin` of another version, for the matrix.
 */
export async function setup(project: TestProject): Promise<() => Promise<void>> {
  let server: Promise<TestServer> | undefined
  const reception = createServer((socket) => {
    socket.on('error', () => {})
    server ??= start()
    server.then(
      ({ url }) => socket.end(url()),
      (error: unknown) => socket.end(String(error)),
    )
  })
  reception.listen(0, '127.0.0.1')
  await once(reception, 'listening')
  const address = reception.address()
  if (address === null || typeof address === 'string') throw new Error('there is no port')
  project.provide('postgresPort', address.port)
  return async () => {
    reception.close()
    await (await server?.catch(() => undefined))?.close()
  }
}

async function start(): Promise<TestServer> {
  // Imported here: a run without a server shall not load the package.
  const { migratedData } = await import('./migrated-template.ts')
  const { startServer } = await import('./postgres-server.ts')
  const native = process.env['MILLRACE_TEST_NATIVE']
  const data = await migratedData(native)
  return startServer({ native, data, settings: SETTINGS, parent: memoryFolder() })
}

const SETTINGS = {
  max_connections: '300',
  // Statistics that autovacuum gathers in one test would change the plans of the next.
  autovacuum_naptime: '1d',
  // This server never recovers from a crash. Tests that crash a server start their own.
  wal_level: 'minimal',
  max_wal_senders: '0',
  wal_init_zero: 'off',
  // Dropping a database or a table scans all buffers.
  shared_buffers: '48MB',
}
