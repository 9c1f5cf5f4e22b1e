import { connect } from '../../src/client.ts'
import type { Mill } from '../../src/mill.ts'
import { createEngine } from '../../src/database/connect.ts'
import type { Database } from '../../src/database/connect.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import type { Producer } from '../../src/jobs/enqueue/producer.ts'
import { openSettings } from '../../src/open-options.ts'
import { databaseOfFile } from './file-database.ts'
import { setup } from './mill.ts'
import { startMigratedPglite } from './pglite.ts'
import postgres from 'postgres'

/** An application with a database library of its own, and a client beside it. */
export interface Caller extends AsyncDisposable {
  readonly mill: Mill
  /** Runs `work` in a transaction of the library; what `work` throws rolls it back. */
  transaction(work: (inside: Inside) => Promise<void>): Promise<void>
  rows(text: string): Promise<readonly Record<string, unknown>[]>
  /** Payloads received on the client's channel. */
  readonly received: readonly string[]
  /** Sends a notification on the channel, outside of any transaction. */
  notify(payload: string): Promise<void>
}

export interface Inside {
  readonly producer: Producer
  /** Runs a statement of the application in its transaction. */
  run(text: string): Promise<unknown>
}

export const CALLERS: readonly (readonly [name: string, open: () => Promise<Caller>])[] = [
  ['a pg client', pgCaller],
  ['a postgres.js transaction', postgresJsCaller],
  ['a PGlite transaction', pgliteCaller],
]

async function pgCaller(): Promise<Caller> {
  const t = await setup()
  const caller = await t.session()
  const received: string[] = []
  const { channel } = createNamespace(t.schema)
  await t.sql.query(`listen ${channel}`)
  t.sql.on('notification', ({ payload = '' }) => received.push(payload))
  return {
    mill: t.mill,
    async transaction(work) {
      await caller.query('begin')
      try {
        await work({ producer: t.mill.in(caller), run: (text) => caller.query(text) })
        await caller.query('commit')
      } catch (error) {
        await caller.query('rollback')
        throw error
      }
    },
    async rows(text) {
      return (await t.sql.query<Record<string, unknown>>(text)).rows
    },
    received,
    async notify(payload) {
      await caller.query('select pg_notify($1, $2)', [channel, payload])
    },
    [Symbol.asyncDispose]: () => t.close(),
  }
}

async function postgresJsCaller(): Promise<Caller> {
  const sql = postgres(await databaseOfFile(), { max: 2, onnotice: () => {} })
  const { schema } = createNamespace('t_postgres_js')
  const mill = await clientOf(sql, schema)
  const received: string[] = []
  const { channel } = createNamespace(schema)
  await sql.listen(channel, (payload) => received.push(payload))
  return {
    mill,
    async transaction(work) {
      await sql.begin((tx) => work({ producer: mill.in(tx), run: (text) => tx.unsafe(text) }))
    },
    rows: (text) => sql.unsafe(text.replace('from ', `from ${schema}.`)),
    received,
    async notify(payload) {
      await sql.notify(channel, payload)
    },
    async [Symbol.asyncDispose]() {
      await mill.close()
      await sql.unsafe(`drop schema ${schema} cascade`)
      await sql.end()
    },
  }
}

async function pgliteCaller(): Promise<Caller> {
  const database = await startMigratedPglite()
  const mill = await clientOf(database, 'millrace')
  const received: string[] = []
  const { channel } = createNamespace()
  await database.listen(channel, (payload) => received.push(payload))
  return {
    mill,
    async transaction(work) {
      await database.transaction((tx) =>
        work({ producer: mill.in(tx), run: (text) => tx.query(text) }),
      )
    },
    async rows(text) {
      const named = text.replace('from ', 'from millrace.')
      return (await database.query<Record<string, unknown>>(named)).rows
    },
    received,
    async notify(payload) {
      await database.query('select pg_notify($1, $2)', [channel, payload])
    },
    async [Symbol.asyncDispose]() {
      await mill.close()
      await database.close()
    },
  }
}

async function clientOf(database: Database, schema: string): Promise<Mill> {
  const settings = openSettings({ schema, migrate: 'auto', logger: false }, false)
  return connect(await createEngine(database), settings)
}
