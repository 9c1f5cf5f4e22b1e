import { Pool } from 'pg'
import { afterAll, afterEach, beforeAll, beforeEach, vi } from 'vitest'
import { stderrLogger } from '../../../src/telemetry/logger.ts'
import { crashDatabase } from '../../../src/testing/index.ts'
import { freshDatabase } from '../../support/database.ts'
import type { FreshDatabase } from '../../support/database.ts'
import { TEMPLATE } from '../../support/migrated-template.ts'

interface CrashServer {
  direct: FreshDatabase
  /** The URL of the relay. */
  database: string
  pool: Pool
  /** What the current test has printed. */
  warnings: string[]
}

/** A database behind a relay, for the tests of one file. Its fields are set before the first. */
export function useCrashServer(): CrashServer {
  const server: CrashServer = Object.create(null)
  beforeAll(async () => {
    server.direct = await freshDatabase(TEMPLATE)
    server.database = await crashDatabase(server.direct.url)
    server.pool = new Pool({ connectionString: server.database }).on('error', () => undefined)
  })
  beforeEach(() => {
    server.warnings = []
    vi.spyOn(stderrLogger, 'warn').mockImplementation((_, text) => void server.warnings.push(text))
  })
  afterEach(() => void vi.restoreAllMocks())
  afterAll(() => server.pool.end().then(() => server.direct.drop()))
  return server
}
