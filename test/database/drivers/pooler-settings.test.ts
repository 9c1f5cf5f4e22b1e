import { readFileSync } from 'node:fs'
import postgres from 'postgres'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { Engine } from '../../../src/database/database.ts'
import { createNodePostgresEngine } from '../../../src/database/drivers/node-postgres/node-postgres.ts'
import { createPostgresJsEngine } from '../../../src/database/drivers/postgres-js/postgres-js.ts'
import { type FreshDatabase, freshDatabase } from '../../support/database.ts'
import { proxyTo } from '../../support/proxy.ts'
import { rejection } from '../../support/rejection.ts'
import { runSql } from '../../support/sql.ts'
import { failure, query } from './fixture.ts'

const OPTIONS = { purpose: 'test', timeoutMs: 10_000 }
const DRIVERS: readonly (readonly [string, (url: string) => Engine])[] = [
  ['node-postgres', (url) => createNodePostgresEngine({ url })],
  ['postgres.js', (url) => createPostgresJsEngine(postgres(url))],
]
const SETTINGS = `concat_ws(' ', current_setting('enable_seqscan'), current_setting('enable_bitmapscan'),
  current_setting('jit'), current_setting('plan_cache_mode'))`
const READ_SETTINGS = query(`select ${SETTINGS} as settings`)
const POSTGRES_JS = new URL('../../../node_modules/postgres/package.json', import.meta.url)
const { version: postgresJsVersion } = JSON.parse(readFileSync(POSTGRES_JS, 'utf8'))

function reject(startup: Buffer): Buffer | undefined {
  if (!startup.includes('statement_timeout')) return undefined
  return rejection('unsupported startup parameter: options')
}

let database: FreshDatabase
let pooler: Awaited<ReturnType<typeof proxyTo>>

beforeAll(async () => {
  database = await freshDatabase()
  await runSql(database.url, `alter database ${database.name} set jit = on`)
  // Like a current PgBouncer, it takes no settings and keeps prepared statements.
  pooler = await proxyTo(database.url, { reject })
})
afterAll(async () => {
  await pooler.close()
  await database.drop()
})

describe.each(DRIVERS)('%s behind a pooler', (name, engineOn) => {
  test('a statement that was planned for an empty table does not scan it after a burst', async () => {
    await using engine = engineOn(pooler.url)
    const session = await engine.connect(OPTIONS)
    await session.execute('create temp table backlog (id int primary key, n int)')
    await session.execute('vacuum analyze backlog')
    const find = query(
      `select (select n from backlog where id = $1::int) as n,
         pg_stat_get_xact_tuples_returned('backlog'::regclass)::int4 as scanned`,
      [1_000],
    )
    for (let call = 0; call < 8; call += 1) await session.query(find)
    await session.execute('insert into backlog select n, n from generate_series(1, 1000) n')
    expect(await session.query(find)).toEqual([{ n: 1_000, scanned: 0 }])
  })

  test("our planner settings end with each statement, and the application's SQL never has them", async () => {
    await using engine = engineOn(pooler.url)
    const session = await engine.connect({ ...OPTIONS, hasGenericPlans: true })
    expect(await session.query(READ_SETTINGS)).toEqual([
      { settings: 'off off off force_generic_plan' },
    ])
    await failure(session.query(query('select 1 / 0')))
    // `execute` sends no settings, so it sees what the next client of the pooler would.
    await session.execute(`create temp table seen as select ${SETTINGS} as settings`)
    expect(await session.query(query('table seen'))).toEqual([{ settings: 'on on on auto' }])
    const shared = await engine.connect({ ...OPTIONS, isShared: true })
    expect(await shared.query(READ_SETTINGS)).toEqual([{ settings: 'on on on auto' }])
  })

  test('a prepared statement that the pooler has lost is repeated with our settings', async () => {
    await using engine = engineOn(pooler.url)
    const session = await engine.connect(OPTIONS)
    await session.query(READ_SETTINGS)
    await session.execute('deallocate all')
    // The oldest postgres.js repeats it by itself. The session then stops preparing, so that happens once.
    if (name === 'postgres.js' && postgresJsVersion === '3.4.0') {
      await session.query(READ_SETTINGS)
      await session.execute('deallocate all')
    }
    expect(await session.query(READ_SETTINGS)).toEqual([{ settings: 'off off off auto' }])
  })

  test('a lost prepared statement that needs no settings is repeated once, without them', async () => {
    await using engine = engineOn(pooler.url)
    const session = await engine.connect(OPTIONS)
    await session.execute('create temp table seen (n int, settings text)')
    for (const n of [1, 2]) {
      const insert = query(`insert into seen select $1::int, ${SETTINGS}`, [n])
      await session.query({ ...insert, withoutSettings: 'prepared' })
      await session.execute('deallocate all')
    }
    expect(await session.query(query('table seen'))).toEqual(
      [1, 2].map((n) => ({ n, settings: 'on on on auto' })),
    )
  })

  test.each([true, false])(
    'a statement commits in one round trip with prepare: %s',
    async (prepare) => {
      await using engine = engineOn(pooler.url)
      const session = await engine.connect({ ...OPTIONS, prepare })
      await session.execute('drop table if exists written; create table written (n int)')
      // The client gets no response at all.
      const dropped = pooler.dropResponse('insert into written')
      const error = await failure(session.query(query('insert into written values ($1::int)', [7])))
      await dropped
      expect(error.outcomeUnknown).toBe(true)
      expect(await runSql(database.url, 'table written')).toEqual([{ n: 7 }])
    },
  )

  test('failures to parse and to commit are reported, and the statement works afterwards', async () => {
    await using engine = engineOn(pooler.url)
    const session = await engine.connect(OPTIONS)
    const insert = query('insert into late values ($1::int) returning n', [1])
    expect(await failure(session.query(insert))).toMatchObject({ sqlstate: '42P01' })
    await session.execute('create temp table late (n int unique initially deferred)')
    expect(await session.transaction((own) => own.query(insert))).toEqual([{ n: 1 }])
    expect(await failure(session.query(insert))).toMatchObject({
      sqlstate: '23505',
      outcomeUnknown: false,
    })
    expect(await session.query({ ...insert, values: [2] })).toEqual([{ n: 2 }])
  })
})
