import { randomUUID } from 'node:crypto'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { inject } from 'vitest'
import { runSql } from './sql.ts'

/** A database of the test's own, on the server of the run. */
export interface FreshDatabase extends AsyncDisposable {
  readonly url: string
  readonly name: string
  drop(): Promise<void>
}

let server: Promise<string> | undefined

/** The server of the test run, database `postgres`, as its superuser. The first test that needs it starts it. */
export function postgresUrl(): Promise<string> {
  server ??= requestServer()
  return server
}

/** The major version of that server. It differs in the matrix. */
export async function postgresVersion(): Promise<number> {
  const [row] = await runSql(await postgresUrl(), 'show server_version_num')
  return Math.floor(Number(row?.['server_version_num']) / 10_000)
}

async function requestServer(): Promise<string> {
  const response = await text(connect(inject('postgresPort'), '127.0.0.1'))
  if (!response.startsWith('postgres:'))
    throw new Error(`the tests have no PostgreSQL: ${response}`)
  return response
}

/**
 * Creates an empty database, or a copy of `template` (which must have no connections meanwhile).
 * Copying the files is half the work of writing each page to the WAL. It takes about 30 ms, so one
 * for each test file is cheap.
 */
export async function freshDatabase(template = 'template1'): Promise<FreshDatabase> {
  const server = await postgresUrl()
  const name = `test_${randomUUID().replaceAll('-', '')}`
  await runSql(server, `create database ${name} template ${template} strategy file_copy`)
  const drop = async () => {
    await runSql(server, `drop database if exists ${name} with (force)`)
  }
  return { url: databaseUrl(server, name), name, drop, [Symbol.asyncDispose]: drop }
}

/**
 * A database for the library of another queue. Such a library may remove its error listeners before its
 * connections are closed, and a forced drop then causes an uncaught error. A plain drop waits up to five
 * seconds for them.
 */
export async function freshPeerDatabase(): Promise<FreshDatabase> {
  const database = await freshDatabase()
  const drop = async () => {
    const sql = `drop database if exists ${database.name}`
    await runSql(await postgresUrl(), sql).catch(database.drop)
  }
  return { ...database, drop, [Symbol.asyncDispose]: drop }
}

/** The same server and user, another database. */
export function databaseUrl(server: string, name: string): string {
  const url = new URL(server)
  url.pathname = `/${name}`
  return url.href
}
