import { Socket } from 'node:net'
import { Client, Pool } from 'pg'
import { afterEach, expect, test, vi } from 'vitest'
import { createEngine } from '../../../src/database/connect.ts'
import {
  baseClientOf,
  expandUrl,
} from '../../../src/database/drivers/node-postgres/node-postgres-url.ts'
import { freshDatabase } from '../../support/database.ts'

const SESSION = { purpose: 'test', timeoutMs: 5_000 }

afterEach(() => {
  vi.unstubAllEnvs()
})

function expanded(connectionString: string, options: object = {}): object {
  return expandUrl(Client, { ...options, connectionString }, connectionString)
}

function loginOf({ user, password, host, port, database, ssl }: Client): object {
  return { user, password, host, port, database, ssl }
}

test.each([
  'postgres://app:p%40ss@db:6432/shop',
  'postgres://app:p@s:s@[::1]/shop?ssl=true',
  'postgres://:secret@db',
  'postgres://app@/shop?host=/run/postgresql&password=secret',
  'postgres://db/shop?sslmode=require&uselibpqcompat=true',
  'postgres://db/shop?sslmode=disable',
  'postgres://db/shop?ssl=no-verify',
])('%s means what it means to node-postgres', (url) => {
  vi.stubEnv('PGSSLMODE', 'verify-full')
  vi.stubEnv('PGPASSWORD', 'variable')
  expect(loginOf(new Client(expanded(url)))).toEqual(loginOf(new Client(url)))
})

test('the password comes from the URL, then from the pool, then from PGPASSWORD', () => {
  vi.stubEnv('PGPASSWORD', 'variable')
  const pool = { password: 'pool' }
  expect(new Client(expanded('postgres://a:url@db', pool)).password).toBe('url')
  expect(new Client(expanded('postgres://a:@db:5432', pool)).password).toBe('pool')
  expect(new Client(expanded('postgres://a@db')).password).toBe('variable')
})

test('a URL without TLS parameters leaves ssl to the pool and its Client class', () => {
  expect(expanded('postgres://db')).not.toHaveProperty('ssl')
  expect(expanded('postgres://db', { ssl: true })).toHaveProperty('ssl', true)
})

test('parsing runs no constructor of a subclass and opens no second stream', async () => {
  expect(baseClientOf(class extends Client {})).toBe(Client)
  await using database = await freshDatabase()
  const stream = vi.fn<() => Socket>(() => new Socket())
  await using engine = await createEngine(new Pool({ connectionString: database.url, stream }))
  await engine.connect(SESSION)
  expect(stream).toHaveBeenCalledOnce()
})

test('a server without TLS is never used unencrypted if the URL requires TLS', async () => {
  await using database = await freshDatabase()
  await using engine = await createEngine(`${database.url}?sslmode=verify-full`)
  await expect(engine.connect(SESSION)).rejects.toThrow(/TLS is off.*sslmode=disable/)
})
