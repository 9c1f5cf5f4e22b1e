import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { defineHandlers, defineJob } from 'millrace'
import { crashDatabase, crashTest } from 'millrace/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { hasProgram } from '../support/installed.ts'
import { startScramServer, type ScramServer } from '../support/scram-server.ts'
import { runSql } from '../support/sql.ts'

const pay = defineJob('pay')
const BOOK = 'insert into ledger select 500 where not exists (select from paid)'
const MARK = 'insert into paid values (1)'

// Like a native engine, psql shares neither sockets nor an async context with the handler.
describe.skipIf(!hasProgram('psql'))('crashTest with libpq and a password login', () => {
  let server: ScramServer
  let database: string
  beforeAll(async () => {
    server = await startScramServer()
    await runSql(server.url, 'create table ledger (cents int); create table paid (id int)')
    database = await crashDatabase(server.url)
  })
  afterAll(() => server[Symbol.asyncDispose]())

  function crashTestOf(statements: readonly string[]) {
    const args = ['-X', '-vON_ERROR_STOP=1', ...statements.flatMap((sql) => ['-c', sql]), database]
    const handlers = defineHandlers().handle(pay, async () => {
      await promisify(execFile)('psql', args)
    })
    return crashTest(
      async (mill) => {
        await runSql(server.url, 'truncate ledger, paid')
        await mill.enqueue(pay)
        await mill.drain(handlers)
        await mill.assertNoLeaks()
        expect(await runSql(server.url, 'select cents from ledger')).toEqual([{ cents: 500 }])
      },
      { database, faults: ['crash'], timeout: '1m' },
    )
  }

  test('a crash between two writes is found', async () => {
    await expect(crashTestOf([BOOK, MARK])).rejects.toThrow(/a crash after the commit of .*ledger/)
  })

  test('the same writes in one transaction pass', async () => {
    const { points } = await crashTestOf(['begin', BOOK, MARK, 'commit'])
    expect(points.filter((point) => point.includes('the commit of'))).toHaveLength(2)
  })
})
