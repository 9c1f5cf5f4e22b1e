// @module-tag slow
import postgres from 'postgres'
import { describe, expect, test } from 'vitest'
import { createPostgresJsEngine } from '../../../src/database/drivers/postgres-js/postgres-js.ts'
import { freshDatabase } from '../../support/database.ts'
import { conformance } from './conformance.ts'
import { serverConformance } from './server-conformance.ts'

// The instance itself never connects: an application's transforms and types must not reach ours.
const engineOn = (url: string) =>
  createPostgresJsEngine(postgres(url, { max: 3, transform: postgres.camel }))

describe('postgres.js', () => {
  conformance(async () => {
    const database = await freshDatabase()
    const engine = engineOn(database.url)
    return { engine, close: () => engine.close().then(database.drop) }
  })
  serverConformance(engineOn)

  test.each([
    ['channel_binding', 'require'],
    ['require_auth', 'scram-sha-256'],
  ])('%s=%s applies to the connections of Millrace too', async (name, value) => {
    await using database = await freshDatabase()
    await using engine = engineOn(`${database.url}?${name}=${value}`)
    await expect(engine.connect({ purpose: 'test', timeoutMs: 5_000 })).rejects.toThrow(value)
  })
})
