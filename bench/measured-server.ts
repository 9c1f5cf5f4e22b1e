import { startServer } from '../test/support/postgres-server.ts'
import type { TestServer } from '../test/support/postgres-server.ts'
import { SERVER_SETTINGS } from './environment.ts'
import { reserveHugePages } from './huge-pages.ts'

// `shared_buffers` and the server's other shared memory.
const SHARED_BYTES = 1.15 * 1_024 ** 3

/**
 * The server for all measurements: durable, and with huge pages if they are available, as
 * PostgreSQL's manual advises for large `shared_buffers`. Without them each of its processes maps
 * that memory 4 kB at a time, and on a virtual machine that takes up to a quarter of a drain.
 */
export function startMeasuredServer(
  settings: Readonly<Record<string, string>> = {},
): Promise<TestServer> {
  reserveHugePages(SHARED_BYTES)
  return startServer({ settings: { ...SERVER_SETTINGS, ...settings } })
}

/** A durable server with PostgreSQL's default sizes, so that many fit on one machine. */
export function startSmallServer(settings: Readonly<Record<string, string>>): Promise<TestServer> {
  const sizes = { shared_buffers: '128MB', max_connections: '100', huge_pages: 'off' }
  return startServer({ settings: { ...SERVER_SETTINGS, ...settings, ...sizes } })
}
