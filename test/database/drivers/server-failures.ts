import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { Engine, Session } from '../../../src/database/database.ts'
import { databaseUrl, freshDatabase, type FreshDatabase } from '../../support/database.ts'
import { NEVER_MS } from '../../support/mill.ts'
import { proxyTo } from '../../support/proxy.ts'
import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'
import { failure, OPTIONS, query } from './fixture.ts'

const backendPid = query('select pg_backend_pid() as pid', [], 'pid')

async function pidOf(session: Session): Promise<unknown> {
  const [row] = await session.query(backendPid)
  return row?.['pid']
}

const lockRow = (id: number) =>
  query('select id from public.kept where id = $1::int4 for update', [id])

const LOCKED = `select from pg_stat_activity where state = 'active' and query like '%pg_sleep(5)'`

/** Failing connections: what the error says about a statement, and what is left open. */
export function serverFailures(engineOn: (url: string) => Engine): void {
  let database: FreshDatabase

  beforeAll(async () => {
    database = await freshDatabase()
    await runSql(database.url, 'create table kept (id int4 primary key)')
  })
  afterAll(() => database.drop())

  const terminate = (pid: unknown) => runSql(database.url, 'select pg_terminate_backend($1)', [pid])

  describe('errors of connections', () => {
    test('an unreachable server is a retryable error, and nothing was sent', async () => {
      await using engine = engineOn('postgres://postgres@127.0.0.1:1/nothing')
      const error = await failure(engine.connect(OPTIONS))
      expect(error).toMatchObject({ sqlstate: null, retryable: true, outcomeUnknown: false })
      expect(error.message).toMatch(/^connecting to the database failed: .*ECONNREFUSED/)
    })

    test('a missing database is 3D000 and not retryable', async () => {
      await using engine = engineOn(databaseUrl(database.url, 'not_there'))
      expect(await failure(engine.connect(OPTIONS))).toMatchObject({
        sqlstate: '3D000',
        retryable: false,
      })
    })

    test('an idle session that is terminated is lost, and does not crash the process', async () => {
      await using engine = engineOn(database.url)
      const session = await engine.connect(OPTIONS)
      await terminate(await pidOf(session))
      await expect.poll(() => session.isLost).toBe(true)
      expect(await failure(session.query(backendPid))).toMatchObject({
        retryable: true,
        outcomeUnknown: false,
      })
      await session.close()
    })

    test('if a session is terminated during a query its outcome is unknown, and waiting queries were never sent', async () => {
      await using engine = engineOn(database.url)
      const session = await engine.connect(OPTIONS)
      const pid = await pidOf(session)
      const running = failure(session.query(query('select pg_sleep(30)')))
      const waiting = failure(session.query(query('insert into public.kept values (1)')))
      await terminate(pid)
      // postgres.js waits for more after the response, and so never reports the 57P01.
      expect(await running).toMatchObject({ retryable: true, outcomeUnknown: true })
      expect(await waiting).toMatchObject({ retryable: true, outcomeUnknown: false })
      expect(session.isLost).toBe(true)
      expect(await runSql(database.url, 'select from public.kept where id = 1')).toEqual([])
    })

    test('if a connection is reset during a query its outcome is unknown', async () => {
      await using proxy = await proxyTo(database.url)
      await using engine = engineOn(proxy.url)
      const session = await engine.connect(OPTIONS)
      const running = failure(session.query(query('select pg_sleep(30)', [], 'sleep')))
      proxy.reset()
      const error = await running
      expect(error).toMatchObject({
        sqlstate: null,
        retryable: true,
        outcomeUnknown: true,
        statement: 'sleep',
      })
      expect(error.message).toContain('Whether it took effect is unknown.')
      expect(session.isLost).toBe(true)
      expect(proxy.connections).toBe(1)
    })

    test('a transaction that loses its connection before the commit has a known outcome: rolled back', async () => {
      await using engine = engineOn(database.url)
      const session = await engine.connect(OPTIONS)
      const pid = await pidOf(session)
      const attempt = session.transaction(async (transaction) => {
        await transaction.query(query('insert into public.kept values (2)'))
        await terminate(pid)
        await transaction.query(query('select 1'))
      })
      expect(await failure(attempt)).toMatchObject({ retryable: true, outcomeUnknown: false })
      expect(session.isLost).toBe(true)
      expect(await runSql(database.url, 'select from public.kept where id = 2')).toEqual([])
    })

    test('a commit whose response is lost has an unknown outcome', { tags: ['slow'] }, async () => {
      await using proxy = await proxyTo(database.url)
      await using engine = engineOn(proxy.url)
      const session = await engine.connect({ ...OPTIONS, timeoutMs: 1_500 })
      const attempt = session.transaction(async (transaction) => {
        await transaction.query(query('insert into public.kept values (3)'))
        proxy.freeze()
      })
      expect(await failure(attempt)).toMatchObject({
        statement: 'commit',
        retryable: true,
        outcomeUnknown: true,
      })
    })

    test(
      'a query without a response in time ends the session, and the server cancels it',
      { tags: ['slow'] },
      async () => {
        await using engine = engineOn(database.url)
        const session = await engine.connect({ ...OPTIONS, timeoutMs: 1_500 })
        const pid = await pidOf(session)
        const error = await failure(session.query(query('select pg_sleep(3600)', [], 'slow')))
        expect(error).toMatchObject({
          sqlstate: null,
          retryable: true,
          outcomeUnknown: true,
          statement: 'slow',
        })
        expect(error.message).toContain('no response after 1500 ms')
        expect(session.isLost).toBe(true)
        const alive = () =>
          runSql(database.url, 'select from pg_stat_activity where pid = $1', [pid])
        await expect.poll(alive).toEqual([])
      },
    )

    test('in a session that is dropped the running query has an unknown outcome, and waiting queries were never sent', async () => {
      await using proxy = await proxyTo(database.url)
      await using engine = engineOn(proxy.url)
      const session = await engine.connect(OPTIONS)
      proxy.freeze()
      const inFlight = failure(session.query(backendPid))
      const waiting = failure(session.query(backendPid))
      await until(() => proxy.deadConnections > 0)
      session.destroy()
      expect(await inFlight).toMatchObject({ retryable: true, outcomeUnknown: true })
      expect(await waiting).toMatchObject({ retryable: true, outcomeUnknown: false })
      expect(session.isLost).toBe(true)
    })

    test(
      'a statement lost by the network fails before its timeout, and its server process is terminated',
      { tags: ['slow'] },
      async () => {
        await using proxy = await proxyTo(database.url)
        await using engine = engineOn(proxy.url)
        const session = await engine.connect({ ...OPTIONS, timeoutMs: NEVER_MS })
        const pid = await pidOf(session)
        proxy.killSilently()
        const error = await failure(session.query(backendPid))
        expect(error).toMatchObject({ statement: 'pid', retryable: true, outcomeUnknown: true })
        expect(session).toMatchObject({ isLost: true, hasTimedOut: true })
        const alive = () =>
          runSql(database.url, 'select from pg_stat_activity where pid = $1', [pid])
        await expect.poll(alive).toEqual([])
      },
    )

    test(
      'a statement that waits for a lock or is slow is not ended meanwhile',
      { tags: ['slow'] },
      async () => {
        await using engine = engineOn(database.url)
        const sessions = await Promise.all([engine.connect(OPTIONS), engine.connect(OPTIONS)])
        const [holder, waiter] = sessions
        await holder.execute('insert into public.kept values (200)')
        const held = holder.transaction(async (transaction) => {
          await transaction.query(lockRow(200))
          await transaction.query(query('select pg_sleep(5)'))
        })
        const pid = await pidOf(waiter)
        await until(async () => (await runSql(database.url, LOCKED)).length > 0)
        expect(await waiter.query(lockRow(200))).toEqual([{ id: 200 }])
        await held
        expect(await pidOf(waiter)).toBe(pid)
      },
    )

    test('time spent waiting behind other queries does not count', { tags: ['slow'] }, async () => {
      await using engine = engineOn(database.url)
      const session = await engine.connect({ ...OPTIONS, timeoutMs: 1_000 })
      const naps = Array.from({ length: 8 }, () =>
        session.query(query('select pg_sleep(0.2)::text as nap')),
      )
      expect(await Promise.all(naps)).toHaveLength(8)
    })

    test('a server that accepts connections and closes them is a retryable error, and is not tried in a loop', async () => {
      await using proxy = await proxyTo(database.url, { reject: () => Buffer.alloc(0) })
      await using engine = engineOn(proxy.url)
      expect(await failure(engine.connect(OPTIONS))).toMatchObject({ retryable: true })
      expect(proxy.connections).toBe(1)
    })

    test('a deadlock is 40P01 and retryable', async () => {
      await using engine = engineOn(database.url)
      const [left, right] = await Promise.all([engine.connect(OPTIONS), engine.connect(OPTIONS)])
      await left.execute('insert into public.kept values (100), (101)')
      let entered = 0
      const cross = (session: Session, first: number, second: number) =>
        session.transaction(async (transaction) => {
          await transaction.query(lockRow(first))
          entered += 1
          await until(() => entered === 2)
          await transaction.query(lockRow(second))
        })
      const outcomes = await Promise.allSettled([cross(left, 100, 101), cross(right, 101, 100)])
      const loser = outcomes.find((outcome) => outcome.status === 'rejected')
      expect(loser?.reason).toMatchObject({
        sqlstate: '40P01',
        retryable: true,
        outcomeUnknown: false,
      })
      expect(left.isLost || right.isLost).toBe(false)
    })
  })
}
