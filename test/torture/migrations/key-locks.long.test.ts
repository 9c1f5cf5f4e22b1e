import { createRequire } from 'node:module'
import { join } from 'node:path'
import { Client } from 'pg'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import * as current from 'millrace'
import { untilBlocked } from '../../support/blocked.ts'
import { startServer } from '../../support/postgres-server.ts'
import { claimWithSql } from '../../support/transitions.ts'
import { builtVersion, releaseBeforeRowLocks } from './earlier-version.ts'

// A failure fills the lock table, so these tests have their own server.
const server = await startServer({ settings: { max_connections: '40', deadlock_timeout: '100ms' } })
afterAll(() => server.close())
const release = releaseBeforeRowLocks()
let databases = 0

const keys = (prefix: string, length = 1_001) => Array.from({ length }, (_, n) => `${prefix}${n}`)

async function connect(url: string, first = 'begin'): Promise<Client> {
  const session = new Client(url)
  await session.connect()
  onTestFinished(() => session.end())
  await session.query(first)
  return session
}

describe.skipIf(release === undefined).each(['live', 'record'] as const)('scope %s', (scope) => {
  async function createProducer({ open, defineJob, typed }: typeof current, url: string) {
    const mill = await open(url, { migrate: 'auto', logger: false })
    onTestFinished(() => mill.close())
    const kind = defineJob('order', { input: typed<string>(), dedup: { key: String, scope } })
    return (session: Client, inputs: string[]) => mill.in(session).enqueueMany(kind, inputs)
  }

  async function setup() {
    const url = await server.createDatabase(`keys_${(databases += 1)}`)
    const folder = release === undefined ? '' : builtVersion(release)
    return {
      url,
      enqueue: await createProducer(current, url),
      enqueueOld: await createProducer(
        createRequire(join(folder, 'package.json'))('millrace'),
        url,
      ),
      sql: await connect(url, 'set search_path = millrace'),
    }
  }

  test('two imports with more keys than the lock table holds commit beside an open transaction of 0.2.0', async () => {
    const { url, enqueue, enqueueOld, sql } = await setup()
    await enqueueOld(await connect(url), ['old'])
    await Promise.all(
      ['a', 'b'].map(async (name) => {
        const session = await connect(url)
        for (const page of keys(name, 40)) await enqueue(session, keys(`${page}-`, 250))
        await session.query('commit')
      }),
    )
    expect((await sql.query('select from jobs')).rowCount).toBe(20_000)
  })

  test.each(['0.2.0', 'a large transaction'])(
    'a key stays unique if its job is committed and claimed during an insert of %s',
    async (slower) => {
      const { url, enqueue, enqueueOld, sql } = await setup()
      const [large, old, gate] = [await connect(url), await connect(url), await connect(url)]
      // The server and the client must write this key in the same way.
      const key = 'z "\\/\n\u0001\u007f\u2028é😀'
      await enqueue(large, keys('a'))
      // A call with scope `pending` takes no lock, so the slower call waits inside its insert.
      await using mill = await current.open(url, { logger: false })
      await mill
        .in(gate)
        .enqueue(
          current.defineJob('order', { input: current.typed<string>(), dedup: String }),
          'gate',
        )
      const isOld = slower === '0.2.0'
      const slow = isOld ? undefined : enqueue(large, ['gate', key])
      if (!isOld) await untilBlocked(sql)
      const [first] = await (isOld ? enqueue(large, [key]) : enqueueOld(old, [key]))
      const second = slow ?? enqueueOld(old, ['gate', key])
      await untilBlocked(sql)
      await (isOld ? large : old).query('commit')
      await claimWithSql(sql, first?.id ?? '')
      await gate.query('rollback')
      expect((await second)[1]).toMatchObject({ id: first?.id, outcome: 'kept' })
    },
  )

  test('an import continues if 0.2.0 waits for one of its keys and has locked the next', async () => {
    const { url, enqueue, enqueueOld, sql } = await setup()
    const large = await connect(url)
    const old = await connect(url, `begin; set local deadlock_timeout = '1h'`)
    const [first] = await enqueue(large, keys('a'))
    const waiting = enqueueOld(old, ['a0', 'b'])
    await untilBlocked(sql)
    const [next] = await enqueue(large, ['b'])
    await large.query('commit')
    expect((await waiting).map(({ id }) => id)).toEqual([first?.id, next?.id])
  })

  test('a large call of 0.2.0 waits for a large transaction', async () => {
    const { url, enqueue, enqueueOld, sql } = await setup()
    const large = await connect(url)
    const results = await enqueue(large, keys('a'))
    const waiting = enqueueOld(await connect(url), keys('a'))
    await untilBlocked(sql)
    await large.query('commit')
    expect((await waiting).map(({ id }) => id)).toEqual(results.map(({ id }) => id))
  })
})
