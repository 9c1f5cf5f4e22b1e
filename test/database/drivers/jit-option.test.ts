import postgres from 'postgres'
import { describe, expect, test } from 'vitest'
import { createEngine } from '../../../src/database/connect.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { proxyTo } from '../../support/proxy.ts'
import { rejection } from '../../support/rejection.ts'
import { OPTIONS, query } from './fixture.ts'

const JIT = "select current_setting('jit') as jit"

/** Like Supabase's pooler, it accepts a token only if the last value of `jit` asks for that. */
function requireJit(startup: Buffer): Buffer | undefined {
  const values = [...startup.toString().matchAll(/jit\W(\w+)/g)].map(([, value]) => value)
  return values.at(-1) === 'true' ? undefined : rejection('password authentication failed', '28P01')
}

function rejectSettings(startup: Buffer): Buffer | undefined {
  return startup.includes('statement_timeout')
    ? rejection('unsupported parameter')
    : requireJit(startup)
}

describe.each([
  ['node-postgres with -c', (url: string) => `${url}?options=-c%20jit%3Dtrue`],
  ['node-postgres with --', (url: string) => `${url}?options=--jit%3Dtrue`],
  ['postgres.js with -c', (url: string) => postgres(`${url}?options=-c%20jit%3Dtrue`)],
  ['postgres.js with a parameter', (url: string) => postgres(url, { connection: { jit: 'true' } })],
])('%s', (_, withJit) => {
  test("the login gets the caller's jit, and only our own sessions then turn it off", async () => {
    await using proxy = await proxyTo(await databaseOfFile(), { reject: requireJit })
    await using engine = await createEngine(withJit(proxy.url))
    const session = await engine.connect(OPTIONS)
    // `execute` sends no settings, so it sees those of the session.
    await session.execute(`create temp table seen as ${JIT}`)
    expect(await session.query(query('table seen'))).toEqual([{ jit: 'off' }])
    const shared = await engine.connect({ ...OPTIONS, isShared: true })
    expect(await shared.query(query(JIT))).toEqual([{ jit: 'on' }])
  })

  test('behind a pooler, JIT is off only during our statements', async () => {
    await using proxy = await proxyTo(await databaseOfFile(), { reject: rejectSettings })
    await using engine = await createEngine(withJit(proxy.url))
    const session = await engine.connect(OPTIONS)
    expect(await session.query(query(JIT))).toEqual([{ jit: 'off' }])
    await session.execute(`create temp table seen as ${JIT}`)
    expect(await session.query(query('table seen'))).toEqual([{ jit: 'on' }])
  })
})
