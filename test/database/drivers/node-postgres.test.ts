// @module-tag slow
import { Client } from 'pg'
import type { ClientConfig } from 'pg'
import { describe, expect, test } from 'vitest'
import { createNodePostgresEngine } from '../../../src/database/drivers/node-postgres/node-postgres.ts'
import { freshDatabase } from '../../support/database.ts'
import { until } from '../../support/until.ts'
import { failure, OPTIONS, query } from './fixture.ts'
import { conformance } from './conformance.ts'
import { serverConformance } from './server-conformance.ts'

const engineOn = (url: string) => createNodePostgresEngine({ url })

describe('node-postgres', () => {
  conformance(async () => {
    const database = await freshDatabase()
    const engine = engineOn(database.url)
    return { engine, close: () => engine.close().then(database.drop) }
  })
  serverConformance(engineOn)

  test.each([
    'u:100%sure@h',
    'u:my pass@h:1',
    'u:p%40ss@h',
    'u:a%4fb%zz@h',
    'u:100%25@h',
    'ü:%@h',
    '%2Ftmp%2Fsockets:1',
    'u@h:1/db?host=/tmp&options=-c%20a%3Db',
  ])('a URL is read as node-postgres reads it: %s', async (url) => {
    const connectionString = `postgres://${url}`
    const seen: ClientConfig[] = []
    class Spy extends Client {
      constructor(config: ClientConfig) {
        super(config)
        seen.push(config)
        this.connect = () => Promise.reject(new Error('as planned'))
      }
    }
    await using engine = createNodePostgresEngine({
      pool: Object.assign({ options: { connectionString } }, { Client: Spy }),
    })
    await failure(engine.connect(OPTIONS))

    const fields = ['user', 'password', 'host', 'port', 'database'] as const
    const ours = new Client(seen[0])
    const theirs = new Client({ connectionString })
    expect(fields.map((name) => ours[name])).toEqual(fields.map((name) => theirs[name]))
    expect(seen[0]?.options).toContain('-c enable_seqscan=off')
  })

  test("if the server ended a session, the error has the server's reason and not a network error", async () => {
    await using database = await freshDatabase()
    await using engine = engineOn(database.url)
    await using session = await engine.connect(OPTIONS)

    const ended = session.transaction(async (transaction) => {
      await transaction.execute("set local idle_in_transaction_session_timeout = '1ms'")
      await until(() => session.isLost)
      await transaction.query(query('select 1', [], 'late'))
    })

    const { message } = await failure(ended)
    expect(message).toMatch(/^statement late failed: .*idle-in-transaction timeout.* 25P03/)
    expect(message).not.toContain('reachable')
  })
})
