import { Pool } from 'pg'
import postgres from 'postgres'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { createEngine } from '../../../src/database/connect.ts'
import type { Database } from '../../../src/database/connect.ts'
import { type FreshDatabase, freshDatabase } from '../../support/database.ts'
import { pgBouncerVersion, startPgBouncer } from '../../support/pgbouncer.ts'
import { proxyTo } from '../../support/proxy.ts'
import { createRole } from '../../support/roles.ts'
import { runSql } from '../../support/sql.ts'
import { OPTIONS, query } from './fixture.ts'

const KEEPALIVES = `select current_setting('tcp_keepalives_idle')::int as idle,
  current_setting('tcp_keepalives_interval')::int as interval`

let database: FreshDatabase
let defaults: Record<string, unknown> | undefined

beforeAll(async () => {
  database = await freshDatabase()
  ;[defaults] = await runSql(database.url, KEEPALIVES)
})
afterAll(() => database.drop())

// The defaults of the machine may be shorter.
const shortened = () => ({
  idle: Math.min(300, Number(defaults?.['idle'])),
  interval: Math.min(30, Number(defaults?.['interval'])),
})

async function keepalivesOf(source: Database, options = OPTIONS): Promise<unknown> {
  await using engine = await createEngine(source)
  const session = await engine.connect(options)
  const [row] = await session.query(query(KEEPALIVES))
  return row
}

describe.each<[string, (url: string) => Database]>([
  ['node-postgres', (url) => url],
  ['postgres.js', (url) => postgres(url)],
])('%s', (_name, sourceOf) => {
  test.each([{}, { isShared: true, isPipelined: true }])(
    'the server probes a direct session with %o after five minutes',
    async (options) => {
      const found = await keepalivesOf(sourceOf(database.url), { ...OPTIONS, ...options })
      expect(found).toEqual(shortened())
    },
  )

  test('the listener sets keepalives for its own server process', async () => {
    let sent = ''
    await using proxy = await proxyTo(database.url, { onData: (_, data) => (sent += String(data)) })
    await using engine = await createEngine(sourceOf(proxy.url))
    await engine.listen('news', { onNotification() {}, onLost() {} })
    // No other session can read its settings.
    const pid = /tcp_keepalives_idle.*pg_backend_pid\(\) = (\d+)/s.exec(sent)?.[1]
    const nameOf = 'select application_name as name from pg_stat_activity where pid = $1'
    expect(await runSql(database.url, nameOf, [pid])).toEqual([{ name: 'millrace listen' }])
  })

  test('a configured keepalive stays', async () => {
    await using role = await createRole(database, 'configured')
    await runSql(database.url, `alter role ${role.name} set tcp_keepalives_idle = 7200`)
    expect(await keepalivesOf(sourceOf(role.url))).toEqual({ ...shortened(), idle: 7_200 })
  })

  test('a role that may not call set_config still connects', async () => {
    await using role = await createRole(database, 'denied')
    await runSql(database.url, 'revoke execute on function set_config from public')
    onTestFinished(async () => {
      await runSql(database.url, 'grant execute on function set_config to public')
    })
    expect(await keepalivesOf(sourceOf(role.url))).toEqual(defaults)
  })
})

test("the connections of the application's pool do not change", async () => {
  const pool = new Pool({ connectionString: database.url, max: 1 })
  onTestFinished(() => pool.end())
  expect(await keepalivesOf(pool)).toEqual(shortened())
  expect((await pool.query(KEEPALIVES)).rows).toEqual([defaults])
})

test.skipIf(pgBouncerVersion() === undefined).each(['', 'options'])(
  'the server connection of PgBouncer does not change, with ignore_startup_parameters = %j',
  async (ignored) => {
    await using pooler = await startPgBouncer(database.url, {
      mode: 'transaction',
      settings: { default_pool_size: '1', ignore_startup_parameters: ignored },
    })
    expect(await keepalivesOf(pooler.url)).toEqual(defaults)
  },
)
