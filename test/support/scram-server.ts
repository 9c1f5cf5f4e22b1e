import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { startServer } from './postgres-server.ts'
import { runSql } from './sql.ts'

export interface ScramServer extends AsyncDisposable {
  /** The empty database `app`, as its owner, who is not a superuser. */
  readonly url: string
}

/** A server that accepts only password logins. */
export async function startScramServer(): Promise<ScramServer> {
  const server = await startServer()
  await runSql(server.url(), "create role app login createdb password 'p@ss'")
  await runSql(server.url(), 'create database app owner app')
  writeFileSync(join(server.directory, 'data', 'pg_hba.conf'), 'host all all all scram-sha-256\n')
  await server.restart()
  return {
    url: `postgres://app:p%40ss@127.0.0.1:${server.port}/app`,
    [Symbol.asyncDispose]: server.close,
  }
}
