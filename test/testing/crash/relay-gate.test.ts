import { Client, Pool } from 'pg'
import postgres from 'postgres'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { crashDatabase } from '../../../src/testing/crash/relay/crash-database.ts'
import type { RequestObserver } from '../../../src/testing/crash/relay/observer.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { manualSetup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'
import { installGate } from './fake-gate.ts'
import { job, mail } from './scenario.ts'

const TABLE = 'create temp table facts (n int)'
const INSERT = 'insert into facts values (1)'
const TIMEOUT = { code: '57014' }

let database: string
let pg: Client
let sql: postgres.Sql

beforeAll(async () => {
  database = await crashDatabase(await databaseOfFile())
  pg = new Client(database)
  sql = postgres(database, { max: 1 })
  await pg.connect()
  await Promise.all([pg.query(TABLE), sql.unsafe(TABLE)])
})
afterAll(() => Promise.all([pg.end(), sql.end()]))

const failing = (field: 'writes' | 'committed'): RequestObserver => ({
  before: async (request) => (request[field].length > 0 ? 'fail' : 'send'),
  after: async () => undefined,
})
const withPg = async (text: string) => (await pg.query(text)).rows
const withSql = async (text: string) => [...(await sql.unsafe(text))]

describe('an observer', () => {
  test.each<[string, (text: string) => Promise<unknown>, () => Promise<unknown>]>([
    ['a simple query of pg', withPg, () => pg.query(INSERT)],
    ['an extended query of pg', withPg, () => pg.query('insert into facts values ($1)', [1])],
    ['a prepared statement of pg', withPg, () => pg.query({ name: 'add', text: INSERT })],
    ['a COPY of pg', withPg, () => pg.query('copy facts from stdin')],
    ['a simple query of postgres.js', withSql, () => sql.unsafe(INSERT)],
    [
      'an extended query of postgres.js',
      withSql,
      () => sql.unsafe('insert into facts values ($1)', [1]),
    ],
    ['a prepared statement of postgres.js', withSql, () => sql`insert into facts values (${1})`],
    [
      'a cursor of postgres.js',
      withSql,
      () => sql`insert into facts values (${1}) returning n`.cursor(() => undefined),
    ],
    ['a COPY of postgres.js', withSql, () => sql`copy facts from stdin`.writable()],
  ])('fails %s, which no later commit includes', async (_name, run, write) => {
    const { points } = installGate(database, { observer: failing('writes') })
    await expect(write()).rejects.toMatchObject(TIMEOUT)
    await run('begin; savepoint a')
    await expect(write()).rejects.toMatchObject(TIMEOUT)
    await expect(run('select 1')).rejects.toMatchObject({ code: '25P02' })
    await run('rollback to a')
    await run('commit')
    expect(await run('table facts')).toEqual([])
    expect(points).toEqual([])
  })

  test('fails a commit, which ends its transaction', async () => {
    installGate(database, { observer: failing('committed') })
    await pg.query(`begin; ${INSERT}`)
    await expect(pg.query('commit')).rejects.toMatchObject(TIMEOUT)
    await expect(sql.begin((tx) => tx.unsafe(INSERT))).rejects.toMatchObject(TIMEOUT)
    expect([await withPg('table facts'), await withSql('table facts')]).toEqual([[], []])
  })

  test('is called around the points of a request', async () => {
    const observer: RequestObserver = {
      async before({ statements }) {
        points.push(statements.join())
        return 'send'
      },
      after: async (_request, hasFailed) => void points.push(hasFailed ? 'failed' : 'done'),
    }
    const { points } = installGate(database, { observer })
    await pg.query('delete from facts;')
    await expect(pg.query('wrong')).rejects.toThrow('syntax')
    expect(points).toEqual([
      'delete from facts',
      'before delete from facts',
      'after delete from facts',
      'done',
      'wrong',
      'failed',
    ])
  })
})

test.each([
  ['a URL', (url: string) => url],
  ['a pool', (url: string) => new Pool({ connectionString: url })],
  ['postgres.js', (url: string) => postgres(url)],
])('of a client on %s, a case sees an enqueue, but no background work', async (_name, create) => {
  const target = create(`${database}?application_name=shop`)
  onTestFinished(() => (typeof target === 'string' ? undefined : target.end()))
  await using app = await manualSetup({ database: target, events: true })
  const { rows } = await app.sql.query(
    `select proname from pg_proc where provolatile = 'v' and pronamespace <> 'pg_catalog'::regnamespace`,
  )
  const volatileFunctions = new Set(rows.map(({ proname }) => proname))
  const enqueued = installGate(database, { volatileFunctions })
  await app.mill.enqueue(mail, 'seed')
  expect(enqueued.points).toHaveLength(2)
  expect(enqueued.gate.warn).toHaveBeenCalledOnce()

  const untilUnwinding = vi.fn<() => Promise<void>>(async () => undefined)
  const { gate } = installGate(database, { volatileFunctions, mode: 'held', untilUnwinding })
  const worker = app.mill.worker().handle(job, () => undefined)
  await worker.start()
  await until(async () => {
    app.clock.advance(10_000)
    return (await app.sql.query('select from rollup_minutes')).rowCount
  })
  await worker.stop()
  expect(untilUnwinding).not.toHaveBeenCalled()
  expect(gate.warn).not.toHaveBeenCalled()
  expect(gate.used.size).toBe(0)
})
