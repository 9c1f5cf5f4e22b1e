// @module-tag slow
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { Pool } from 'pg'
import postgres from 'postgres'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { urlsByHost } from '../../../src/database/drivers/connection-url.ts'
import { connectTimeoutMs } from '../../../src/database/drivers/wire.ts'
import { diagnose, open } from '../../../src/index.ts'
import { millrace } from '../../support/command-line.ts'
import { postgresUrl } from '../../support/database.ts'
import { startServer } from '../../support/postgres-server.ts'
import { proxyTo } from '../../support/proxy.ts'
import { runSql } from '../../support/sql.ts'

const DRIVERS = {
  'a URL': (url: string) => url,
  'a pool': (url: string) => new Pool({ connectionString: url }),
  'postgres.js': (url: string) => postgres(url),
}

afterEach(() => vi.unstubAllEnvs())

describe('connect_timeout', () => {
  test.each(Object.entries(DRIVERS))(
    'applies to %s, before PGCONNECT_TIMEOUT',
    async (_, driver) => {
      await using proxy = await proxyTo(await postgresUrl())
      proxy.delay(Infinity)
      vi.stubEnv('PGCONNECT_TIMEOUT', '0.02')
      await expect(open(driver(proxy.url))).rejects.toThrow('after 0.02 s')
      await expect(open(driver(`${proxy.url}?connect_timeout=0.05`))).rejects.toMatchObject({
        message: expect.stringMatching(/after 0.05 s.*raise connect_timeout/),
        retryable: true,
      })
    },
  )

  test("does not override a pool's own timeout", async () => {
    await using proxy = await proxyTo(await postgresUrl())
    proxy.delay(Infinity)
    const pool = new Pool({
      connectionString: `${proxy.url}?connect_timeout=30`,
      connectionTimeoutMillis: 20,
    })
    await expect(open(pool)).rejects.toThrow(/after 0.02 s.*connectionTimeoutMillis/)
  })

  test.each([
    ['30', 30_000],
    ['0', 120_000],
    ['', 10_000],
    ['30s', 10_000],
    [undefined, 10_000],
    ['9999999999', 2 ** 31 - 1],
  ])('%j is %d ms', (seconds, ms) => {
    expect(connectTimeoutMs(seconds)).toBe(ms)
  })
})

test.each(['plum#kiwi', 'plum/kiwi', 'plum?kiwi', 'plum%ffkiwi'])(
  'the password %s must be encoded, and is not shown',
  async (password) => {
    const url = `postgres://app:${password}@127.0.0.1:1/shop`
    const logged = inspect(await open(url).catch((error: unknown) => error))
    expect(logged).toContain('# is %23')
    expect(logged).not.toMatch(/plum|kiwi/)
    expect((await diagnose(url)).findings).toMatchObject([
      { cure: expect.stringContaining('# is %23') },
    ])
  },
)

test('a part of a password is not taken for a second host', () => {
  expect(urlsByHost('postgres://app:plum,kiwi#1@db/shop')).toHaveLength(1)
})

test('no connection is made to a part of a password', async () => {
  await expect(open('postgres://app:p@127.0.0.1:1#w@db/shop')).rejects.toThrow('ERR_INVALID_URL')
})

test('a URL that a .env file has cut off, or has not expanded, says so', async () => {
  await expect(open('postgres://app:plum')).rejects.toThrow('an unquoted # cuts it off')
  await expect(open('postgres://app@127.0.0.1:${PORT}/shop')).rejects.toThrow('not expanded')
})

test('a missing password is distinguished from a wrong one', async () => {
  await using server = await startServer()
  const rules = join(server.directory, 'data', 'pg_hba.conf')
  writeFileSync(
    rules,
    `host all scram all scram-sha-256\nhost all plain all password\n${readFileSync(rules, 'utf8')}`,
  )
  await runSql(server.url(), "create user scram password 'a#b'; create user plain password 'a#b'")
  await server.restart()
  const as = (login: string) => server.url().replace('postgres@', `${login}@`)

  for (const driver of Object.values(DRIVERS)) {
    for (const user of ['scram', 'plain']) {
      await expect(open(driver(as(user)))).rejects.toThrow('requires a password, and none is set')
      await expect(open(driver(as(`${user}:wrong`)))).rejects.toThrow('authentication failed')
    }
    await expect(open(driver(as('scram:a%23b')))).rejects.toMatchObject({ code: 'NOT_MIGRATED' })
  }
  await expect(open(as('scram:$PASSWORD'))).rejects.toThrow('not expanded')
  expect((await diagnose(as('scram'))).findings[0]?.cure).toContain('PGPASSWORD')
  expect((await millrace(['stats', '-d', as('scram')])).code).toBe(3)
})
