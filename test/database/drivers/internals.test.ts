import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { PGlite } from '@electric-sql/pglite'
import { NestFactory } from '@nestjs/core'
import { Module } from '@nestjs/core/injector/module.js'
import { Client } from 'pg'
import postgres from 'postgres'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { createMaintenance } from '../../../src/database/drivers/pglite/maintenance.ts'
import { openPgliteConnection } from '../../../src/database/drivers/pglite/pglite-connection.ts'
import { startPglite } from '../../../src/database/drivers/pglite/start-pglite.ts'
import { defineJob, diagnose, open } from '../../../src/index.ts'
import { MillraceModule } from '../../../src/nestjs/index.ts'
import { createLog, ENDED, hide, openLogged } from './changed-library.ts'

const SLOW = { tags: ['slow'] }
const ship = defineJob('ship')

async function begin(url: string): Promise<Client> {
  const client = new Client(url)
  onTestFinished(() => client.end())
  await client.connect()
  await client.query('begin')
  return client
}

function createDirectory(): string {
  return mkdtempSync(join(tmpdir(), 'millrace-internals-'))
}

describe('pg', () => {
  test.each(['sent', 'queued'])('an enqueue behind a %s rollback is rejected', async (state) => {
    const { mill, url, warnings } = await openLogged()
    const client = await begin(url)
    const texts = state === 'sent' ? ['rollback'] : ['select 1', 'rollback']
    const ending = Promise.all(texts.map((text) => client.query(text)))
    await expect(mill.in(client).enqueue(ship)).rejects.toThrow(ENDED)
    await ending
    expect((await mill.jobs.count()).value).toBe(0)
    expect(warnings).toEqual([])
  })

  test('a client without its query queue causes one warning, and a wrapper none', async () => {
    const { mill, url, warnings } = await openLogged()
    const client = await begin(url)
    const wrapper = { query: client.query.bind(client), connection: client.connection }
    await mill.in(wrapper).enqueue(ship)
    expect(warnings).toEqual([])
    const changed = hide(client, '_queryQueue', 'queryQueue', 'activeQuery')
    await mill.in(changed).enqueue(ship)
    await mill.in(changed).enqueue(ship)
    expect(warnings).toEqual([expect.stringContaining('the query queue in this version of pg')])
  })
})

describe('postgres.js', () => {
  test('a late call does not join the next transaction of its connection', async () => {
    const { mill, url } = await openLogged()
    const sql = postgres(url, { max: 1 })
    onTestFinished(() => sql.end())
    const late = await sql.begin(async (tx) => mill.in(tx))
    await sql.begin(() => expect(late.enqueue(ship)).rejects.toThrow(ENDED))
  })

  test('a late call is rejected also if a full pipeline has skipped onexecute', async () => {
    const { mill, url, warnings } = await openLogged()
    const options = { max: 1, max_pipeline: 1 }
    const sql = postgres(url, options)
    onTestFinished(() => sql.end())
    const late = await sql.begin(async (tx) => {
      const busy = tx.unsafe('select 1').execute()
      const producer = mill.in(tx)
      await Promise.all([busy, producer.enqueue(ship)])
      await producer.enqueue(ship)
      return producer
    })
    await expect(late.enqueue(ship)).rejects.toThrow(ENDED)
    expect((await mill.jobs.count()).value).toBe(2)
    expect(warnings).toEqual([])
  })
})

async function warningsOf(database: PGlite): Promise<readonly string[]> {
  const { logger, warnings } = createLog()
  await (await open(database, { logger, migrate: 'auto' })).close()
  return warnings
}

describe("the caller's PGlite", () => {
  let directory: string
  let database: PGlite
  beforeAll(async () => {
    directory = createDirectory()
    database = (await startPglite({ directory, withTables: true, durable: false })).database
  })
  afterAll(() => database.close().then(() => rmSync(directory, { recursive: true })))

  test('causes no warning as it is', async () => {
    expect(await warningsOf(database)).toEqual([])
  })

  test.each(['_runExclusiveTransaction', 'execProtocol', 'isInTransaction', 'ready'])(
    'causes a warning without %s',
    async (name) => {
      expect(await warningsOf(hide(database, name))).toEqual([expect.stringContaining(name)])
    },
  )

  test('is not said to be vacuumed if it cannot be', async () => {
    const report = JSON.stringify(await diagnose(hide(database, '_runExclusiveTransaction')))
    expect(report).toContain('cannot vacuum this instance')
    expect(report).not.toContain('clients that write vacuum')
  })

  test('causes a warning if its directory cannot be locked', async () => {
    expect(await warningsOf(hide(database, 'fs'))).toEqual([expect.stringContaining('not locked')])
  })
})

test('templates whose files cannot be compared keep their age', SLOW, async () => {
  const directory = createDirectory()
  const connection = await openPgliteConnection({ directory, durable: false }, false)
  onTestFinished(() => connection.close().then(() => rmSync(directory, { recursive: true })))
  const { database } = connection
  const read = () => database.query('select datfrozenxid from pg_database where datistemplate')
  const before = await read()
  for (const oid of [1, 4]) rmSync(join(directory, `base/${oid}/2608`))
  const warn = vi.fn<() => void>()
  const maintenance = await createMaintenance(connection, new Map(), warn)
  await database.exec(`select pg_logical_emit_message(true, 'test', ''), pg_switch_wal()`)
  await database.exec('vacuum (freeze)')
  await maintenance.finish()
  expect(await read()).toEqual(before)
  expect(warn).not.toHaveBeenCalled()
})

test('Nest causes a warning only if its modules have no distance', async () => {
  const { url, schema, logger, warnings } = await openLogged()
  async function startAndClose(): Promise<void> {
    const root = MillraceModule.forRoot({ database: url, schema, logger })
    const options = { logger: false, abortOnError: false } as const
    await (await NestFactory.createApplicationContext(root, options)).close()
  }
  await startAndClose()
  expect(warnings).toEqual([])
  const prototype: { distance: unknown } = Module.prototype
  const distance = vi.spyOn(prototype, 'distance', 'get').mockReturnValue(undefined)
  onTestFinished(() => distance.mockRestore())
  await startAndClose()
  expect(warnings).toEqual([expect.stringContaining('Module.distance')])
})
