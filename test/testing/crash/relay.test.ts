import { setTimeout as delay } from 'node:timers/promises'
import { Pool } from 'pg'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { runDetached } from '../../../src/core/async/run-detached.ts'
import { defineHandlers, open } from '../../../src/index.ts'
import type { Run } from '../../../src/index.ts'
import { stderrLogger } from '../../../src/telemetry/logger.ts'
import { crashDatabase, crashPoint, crashTest, fakeEffect } from '../../../src/testing/index.ts'
import type { CrashMill, CrashTestOptions } from '../../../src/testing/index.ts'
import { freshDatabase } from '../../support/database.ts'
import type { FreshDatabase } from '../../support/database.ts'
import { TEMPLATE } from '../../support/migrated-template.ts'
import { job, mail } from './scenario.ts'

const SLOW = { tags: ['slow'] }

let server: FreshDatabase
let database: string

beforeAll(async () => {
  server = await freshDatabase(TEMPLATE)
  database = await crashDatabase(server.url)
})
afterAll(() => server.drop())
afterEach(() => void vi.restoreAllMocks())

const RESET = `
create table if not exists facts (name text primary key);
create or replace function add_fact(text) returns void language sql as 'insert into facts values ($1)';
delete from facts`

/** The test hangs unless the pool gets every connection back. */
function createPool(max = 3, connectionString = database): Pool {
  const pool = new Pool({ connectionString, max }).on('error', () => undefined)
  onTestFinished(() => pool.end())
  return pool
}

function add(db: Pick<Pool, 'query'>, name: string): Promise<unknown> {
  return db.query('insert into facts values ($1) on conflict do nothing', [name])
}

async function hasFacts(pool: Pool): Promise<boolean> {
  return (await pool.query('table facts')).rows.length > 0
}

/** `expected`: the facts, and then the pending mails. */
function check(
  handler: (run: Run<typeof job>, mill: CrashMill) => Promise<unknown>,
  expected: readonly string[],
  options: CrashTestOptions = {},
) {
  async function scenario(mill: CrashMill): Promise<void> {
    await mill.query(RESET)
    await mill.enqueue(job)
    await mill.drain(
      defineHandlers().handle(job, async (_input, run) => void (await handler(run, mill))),
    )
    const { rows } = await mill.query<{ name: string }>('table facts order by 1')
    expect([...rows.map(({ name }) => name), ...(await mill.enqueued(mail))]).toEqual(expected)
  }
  return crashTest(scenario, { database, faults: ['crash'], timeout: '1m', ...options })
}

function watchWarnings(): string[] {
  const messages: string[] = []
  vi.spyOn(stderrLogger, 'warn').mockImplementation(
    (_facts, message) => void messages.push(message),
  )
  return messages
}

test('a crash between two commits fails the test, which shows both runs without values', async () => {
  const pool = createPool()
  const failure = check(
    async (_run, mill) => {
      await fakeEffect('charge')('card')
      if (await hasFacts(pool)) return
      await pool.query("select add_fact('paid')")
      await mill.enqueue(mail, 'receipt')
    },
    ['paid', 'receipt'],
  )
  await expect(failure).rejects.toThrow(`
Job 1 'job', run 1:
  'charge' took effect
  commit of select add_fact()
  -- crash after the commit of select add_fact()
Job 1 'job', run 2:
  'charge' took effect
Writes and jobs that belong together need one commit`)
})

test("the application's pool and client work in a transaction, without a warning", async () => {
  const [pool, warnings] = [createPool(), watchWarnings()]
  await using client = await open(database, { migrate: 'auto' })
  const { enqueue } = client
  const report = await check(
    (run) =>
      run.transaction(pool, async (tx) => {
        await tx.query("insert into facts values ('paid')")
        await client.in(tx).enqueue(mail, 'receipt')
      }),
    ['paid', 'receipt'],
    { client },
  )
  expect(report.points.filter((text) => text.includes('insert into facts'))).toHaveLength(2)
  expect(Object.keys(report)).toEqual(['cases', 'skippedPoints'])
  expect(warnings).toEqual([])
  expect(client.enqueue).toBe(enqueue)

  await check(() => enqueue(mail, 'lost'), [], { client, only: 'clock' })
  expect(warnings).toEqual([expect.stringContaining('const { enqueue } = mill')])
})

test('a suspended run has its last point before the next run starts', SLOW, async () => {
  const handlers = defineHandlers().handle(job, (_input, run) => run.sleep('wait', '1d'))
  const { points } = await crashTest(
    (mill) => mill.enqueue(job).then(() => mill.drain(handlers, { for: '2d' })),
    { database, faults: ['crash'], timeout: '1m', allow: ['connection-without-points'] },
  )
  expect(points.map((text) => /run \d/.exec(text)?.[0]).join()).toBe('run 1,run 1,run 2,run 2')
})

test('a connection or fake without points causes one warning, unless it is allowed', async () => {
  const [direct, warnings] = [createPool(1, server.url), watchWarnings()]
  const handler = () => add(direct, 'a').then(() => runDetached(crashPoint, 'stub'))
  await check(handler, ['a'], {
    only: 'clock',
    allow: ['connection-without-points', 'fake-without-points'],
  })
  expect(warnings).toEqual([])
  await check(handler, ['a'], { only: 'clock' })
  expect(warnings).toEqual([
    expect.stringContaining(`:${new URL(server.url).port}, where crashTest has no points`),
    expect.stringContaining("no points at 'stub'"),
    expect.stringContaining('No handler used the URL'),
  ])
})

test(
  'a crashed handler loses its lock at once, and returns its connection later',
  SLOW,
  async () => {
    const [pool, warnings] = [createPool(2), watchWarnings()]
    await check(
      async (run, mill) => {
        const client = await pool.connect()
        try {
          await client.query('select pg_advisory_lock(1)')
          await crashPoint('locked')
          await add(client, 'a')
          await mill.jobs.get(run.id)
          await client.query('select pg_advisory_unlock(1)')
        } finally {
          client.release()
        }
      },
      ['a'],
    )
    expect(warnings).toEqual([])
  },
)

test.each([
  [undefined, 'TCP address'],
  ['postgres:///test?host=/tmp/none', 'Unix sockets'],
  ['postgres://ada:secret@localhost/test?sslmode=require', 'cannot read TLS'],
])('crashDatabase rejects %s', async (url, message) => {
  await expect(crashDatabase(url)).rejects.toThrow(message)
  await expect(crashDatabase(url)).rejects.not.toThrow('secret')
})

test("crashTest rejects the server's own URL, a wrong client and a concurrent test", async () => {
  const pool = createPool()
  const start = (options: CrashTestOptions) => check(() => add(pool, 'a'), ['a'], options)
  await expect(start({ database: server.url })).rejects.toThrow('crashDatabase(url)')
  await expect(start({ client: Object(pool) })).rejects.toThrow('await open()')
  const first = start({ only: 'clock' })
  await expect(start({})).rejects.toThrow('Another crashTest')
  await first
})

describe('unusual handlers', SLOW, () => {
  test('with a pool of one, the handler unwinds before the next run, and cannot write', async () => {
    const [pool, warnings] = [createPool(1), watchWarnings()]
    await check(() => add(pool, 'a').catch(() => add(pool, 'failed')), ['a'])
    expect(warnings).toEqual([expect.stringContaining('holds its whole pool')])
  })

  test('a handler that only reads causes no warning', async () => {
    const [pool, warnings] = [createPool(), watchWarnings()]
    await check(() => hasFacts(pool), [], { only: 'clock' })
    expect(warnings).toEqual([])
  })

  test('a write that is not awaited has its points', async () => {
    const pool = createPool()
    expect(await check(async () => void add(pool, 'a'), ['a'])).toMatchObject({ cases: 4 })
  })

  test('a branch on a timer dies with its handler', async () => {
    const pool = createPool()
    const failure = check(
      async () => {
        if (await hasFacts(pool)) return delay(400)
        return Promise.all([
          add(pool, 'a'),
          hasFacts(pool)
            .then(() => delay(200))
            .then(() => add(pool, 'b')),
        ])
      },
      ['a', 'b'],
      { only: 'crash:job/sql/2' },
    )
    await expect(failure).rejects.toMatchObject({ reason: 'assertion', caseId: 'crash:job/sql/2' })
  })

  test('a write may wait for the lock of a parallel transaction', async () => {
    const pool = createPool(4)
    const report = await check(async () => {
      const client = await pool.connect()
      try {
        await client.query('begin; lock facts')
        await add(client, 'a')
        const commit = async () => {
          while (
            (
              await client.query(
                "select from pg_locks where relation = 'facts'::regclass and not granted",
              )
            ).rowCount === 0
          );
          await client.query('commit')
        }
        await Promise.all([add(pool, 'b'), commit()])
      } finally {
        client.release()
      }
    }, ['a', 'b'])
    expect(report.cases).toBe(6)
  })

  test('endless retries are an error, and the next test works', async () => {
    const pool = createPool()
    const retry = (): Promise<unknown> => crashPoint('call').catch(retry)
    await expect(
      check(() => add(pool, 'a').then(retry), ['a'], { only: 'crash:job/fake/1' }),
    ).rejects.toThrow('without end')
    await check(() => add(pool, 'a'), ['a'], { only: 'crash:job/sql/1' })
  })
})
