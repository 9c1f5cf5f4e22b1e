import { describe, vi } from 'vitest'
import { createPostgresJsEngine } from '../../../src/database/drivers/postgres-js/postgres-js.ts'
import { freshDatabase } from '../../support/database.ts'
import { postgres3 } from '../../support/postgres-3.ts'
import { conformance } from './conformance.ts'
import { serverConformance } from './server-conformance.ts'

// What the engine imports is then the previous major version, too.
vi.mock('postgres', async () => ({ default: await postgres3() }))

const postgres = await postgres3()
const engineOn = (url: string) => createPostgresJsEngine(postgres(url, { max: 3 }))

describe('postgres.js 3', () => {
  conformance(async () => {
    const database = await freshDatabase()
    const engine = engineOn(database.url)
    return { engine, close: () => engine.close().then(database.drop) }
  })
  serverConformance(engineOn)
})
