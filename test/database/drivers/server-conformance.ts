import { readFileSync } from 'node:fs'
import { Client } from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import type { Engine, Queryable } from '../../../src/database/database.ts'
import { databaseUrl, freshDatabase, type FreshDatabase } from '../../support/database.ts'
import { proxyTo } from '../../support/proxy.ts'
import { rejection } from '../../support/rejection.ts'
import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'
import { failure, OPTIONS, query } from './fixture.ts'
import { roleTimeouts } from './role-timeouts.ts'
import { serverFailures } from './server-failures.ts'

/** What a driver for a real server must also do: roles have settings of their own, poolers reject ours. */
export function serverConformance(engineOn: (url: string) => Engine): void {
  let database: FreshDatabase

  beforeAll(async () => {
    database = await freshDatabase()
  })
  afterAll(() => database.drop())

  serverFailures(engineOn)
  roleTimeouts(engineOn)

  test('a clone keeps the user and the database, and connects to its own address', async () => {
    await using proxy = await proxyTo(database.url)
    await using engine = engineOn(database.url)
    await using clone = engine.clone?.({ host: '127.0.0.1', port: proxy.port })
    const identity = query('select current_user || current_database() as name')
    const expected = await (await engine.connect(OPTIONS)).query(identity)
    expect(await (await clone?.connect(OPTIONS))?.query(identity)).toEqual(expected)
    expect(proxy.connections).toBe(1)
  })

  test("a prelude's failure is reported and stops its query, but a lost commit has an unknown outcome", async () => {
    await using proxy = await proxyTo(database.url)
    await using engine = engineOn(proxy.url)
    const session = await engine.connect({ ...OPTIONS, isPipelined: true })
    await session.execute('create temp table notes (note text)')
    const insert = (prelude: string): Promise<unknown> =>
      session.query({ ...query(`insert into notes values (current_setting('app.note'))`), prelude })
    await expect(insert('select 1 / 0')).rejects.toMatchObject({
      sqlstate: '22012',
      outcomeUnknown: false,
    })
    await insert(`set local app.note = 'one'`)
    expect(await session.query(query('select note from notes'))).toEqual([{ note: 'one' }])
    void proxy.dropResponse('commit\0')
    await expect(insert(`set local app.note = 'two'`)).rejects.toMatchObject({
      outcomeUnknown: true,
    })
  })

  describe('a connection of our own', () => {
    test('shows its purpose in application_name', async () => {
      await using engine = engineOn(database.url)
      const session = await engine.connect({ ...OPTIONS, purpose: 'claim' })
      const [row] = await session.query(query("select current_setting('application_name') as name"))
      expect(row).toEqual({ name: 'millrace claim' })
    })

    // Depends on /proc and on how glibc returns memory, so it runs on Linux only.
    test.runIf(process.platform === 'linux')(
      'keeps the memory that a large statement freed, with keepsMemory',
      async () => {
        await using engine = engineOn(database.url)
        await using session = await engine.connect({ ...OPTIONS, keepsMemory: true })
        // The control has no setup, which can leave a gap in the heap that fits the statement.
        const control = new Client(database.url)
        await control.connect()
        onTestFinished(() => control.end())
        expect(
          await countFaults(async ({ text }) => (await control.query(text)).rows),
        ).toBeGreaterThan(100)
        expect(await countFaults((each) => session.query(each))).toBeLessThan(20)
      },
    )

    test('works without that if the role may not set it', async () => {
      const role = `barred_${database.name}`
      await runSql(
        database.url,
        `create role ${role} login; revoke execute on function pg_catalog.version() from public`,
      )
      const url = new URL(database.url)
      url.username = role
      await using engine = engineOn(url.href)
      await using session = await engine.connect({ ...OPTIONS, keepsMemory: true })
      expect(await session.query(query('select 1 as one'))).toEqual([{ one: 1 }])
      await session.close()
      await runSql(database.url, `drop role ${role}`)
    })

    test('is not affected by settings of its role: isolation, search_path, DateStyle, plans, timeouts', async () => {
      const role = `hostile_${database.name}`
      await runSql(
        database.url,
        `create role ${role} login superuser;
         alter role ${role} set default_transaction_isolation = 'serializable';
         alter role ${role} set search_path = 'nowhere';
         alter role ${role} set datestyle = 'SQL, DMY';
         alter role ${role} set extra_float_digits = '-15';
         alter role ${role} set enable_seqscan = 'on';
         alter role ${role} set statement_timeout = '10ms';
         alter role ${role} set idle_in_transaction_session_timeout = 0`,
      )
      const url = new URL(database.url)
      url.username = role
      await using engine = engineOn(url.href)
      await using session = await engine.connect(OPTIONS)
      const [row] = await session.query(
        query(`select current_setting('transaction_isolation') as isolation, (date '2024-02-01')::text as day,
                 current_setting('enable_seqscan') as seqscan, 1700000000123.456::float8 as number,
                 pg_sleep(0.05)::text as slept, 'millrace'::text as text,
                 current_setting('idle_in_transaction_session_timeout') as idle`),
      )
      expect(row).toMatchObject({
        isolation: 'read committed',
        day: '2024-02-01',
        seqscan: 'off',
        number: 1_700_000_000_123.456,
        idle: '30s',
      })
      await session.close()
      await runSql(database.url, `drop role ${role}`)
    })

    test("keeps the options of the caller's URL", async () => {
      const url = new URL(database.url)
      url.searchParams.set('options', '-c work_mem=7MB -c enable_seqscan=on')
      await using engine = engineOn(url.href)
      const session = await engine.connect(OPTIONS)
      const [row] = await session.query(
        query(
          "select current_setting('work_mem') as memory, current_setting('enable_seqscan') as seqscan",
        ),
      )
      expect(row).toEqual({ memory: '7MB', seqscan: 'off' })
    })

    test('is a single connection, and leaves nothing after close', async () => {
      const mine = `select count(*)::int4 as n from pg_stat_activity
        where datname = current_database() and application_name like 'millrace leak%'`
      const before = openHandles()
      const engine = engineOn(database.url)
      const session = await engine.connect({ ...OPTIONS, purpose: 'leak' })
      await session.query(query('select 1'))
      expect(await runSql(database.url, mine)).toEqual([{ n: 1 }])
      await session.close()
      const forgotten = await engine.connect({ ...OPTIONS, purpose: 'leak 2' })
      await engine.close()
      await engine.close()
      expect(forgotten.isLost).toBe(true)
      await expect.poll(() => runSql(database.url, mine)).toEqual([{ n: 0 }])
      await expect.poll(openHandles).toBe(before)
    })

    test('is rejected by a closed engine', async () => {
      const engine = engineOn(database.url)
      await engine.close()
      expect(await failure(engine.connect(OPTIONS))).toMatchObject({ retryable: false })
    })
  })

  describe('poolers and standbys', () => {
    test.each([
      ['PgBouncer', rejectSettings],
      ['RDS Proxy', takeNoOptions],
    ])(
      'if a pooler rejects our settings, the client connects without them: %s',
      async (_, reject) => {
        await using proxy = await proxyTo(database.url, { reject })
        await using engine = engineOn(proxy.url)
        const session = await engine.connect(OPTIONS)
        const seqscan = query(
          "select reset_val as seqscan from pg_settings where name = 'enable_seqscan'",
        )
        expect(await session.query(seqscan)).toEqual([{ seqscan: 'on' }])
        const tried = proxy.connections
        await engine.connect(OPTIONS)
        expect(proxy.connections).toBe(tried + 1)
      },
    )

    test('if a pooler is out of connections, the client does not drop its settings', async () => {
      let rejections = 1
      const reject = () => (rejections-- > 0 ? rejection('no more connections allowed') : undefined)
      await using proxy = await proxyTo(database.url, { reject })
      await using engine = engineOn(proxy.url)
      const seqscan = query(
        "select reset_val as seqscan from pg_settings where name = 'enable_seqscan'",
      )
      await (await engine.connect(OPTIONS)).query(seqscan)
      const session = await engine.connect(OPTIONS)
      expect(await session.query(seqscan)).toEqual([{ seqscan: 'off' }])
    })

    test('the client finds the writable one of several hosts, and remembers it', async () => {
      const standby = await proxyTo(databaseUrl(database.url, database.name))
      await using primary = await proxyTo(database.url)
      const readOnly = `read_only_${database.name}`
      await runSql(database.url, `create database ${readOnly}`)
      await runSql(
        database.url,
        `alter database ${readOnly} set default_transaction_read_only = on`,
      )
      const several = new URL(database.url)
      const url = `postgres://postgres@127.0.0.1:1,127.0.0.1:${primary.port}${several.pathname}`
      await using engine = engineOn(url)
      const session = await engine.connect(OPTIONS)
      expect(await session.query(query('select 1 as one'))).toEqual([{ one: 1 }])
      await engine.connect(OPTIONS)
      expect(primary.connections).toBe(2)

      const closed = `postgres://postgres@127.0.0.1:1,127.0.0.1:${standby.port}/${readOnly}`
      await using wrong = engineOn(closed)
      expect(await failure(wrong.connect(OPTIONS))).toMatchObject({
        sqlstate: '25006',
        retryable: true,
      })
      await standby.close()
      await runSql(database.url, `drop database ${readOnly}`)
    })

    test('when the client leaves a host all its connections do, and no statement waits for the old host', async () => {
      await using first = await proxyTo(database.url)
      await using second = await proxyTo(database.url)
      const { pathname } = new URL(database.url)
      const hosts = `127.0.0.1:${first.port},127.0.0.1:${second.port}`
      await using engine = engineOn(`postgres://postgres@${hosts}${pathname}`)
      const session = await engine.connect({ ...OPTIONS, timeoutMs: 600_000 })
      const waiting = failure(session.query(query('select pg_sleep(60)')))
      first.freeze()
      first.stopAccepting()
      const next = await engine.connect(OPTIONS)
      expect(await waiting).toMatchObject({ retryable: true, outcomeUnknown: true })
      expect(session.isLost).toBe(true)
      expect(await next.query(query('select 1 as one'))).toEqual([{ one: 1 }])
    })

    test('a URL that requests a standby is rejected', () => {
      const url = 'postgres://a:1,b:2/db?target_session_attrs=standby'
      expect(() => engineOn(url)).toThrow(/target_session_attrs.*Millrace writes/)
    })
  })

  describe('a listening connection', () => {
    test('reports once that it was lost, and nothing when it is closed', async () => {
      const losses: unknown[] = []
      const handlers = {
        onNotification: () => {},
        onLost: (error: unknown) => losses.push(error),
      }
      await using engine = engineOn(database.url)
      const listening = await engine.listen('millrace_lost', handlers)
      await runSql(
        database.url,
        `select pg_terminate_backend(pid) from pg_stat_activity
         where application_name = 'millrace listen' and datname = current_database()`,
      )
      await until(() => losses.length > 0)
      await failure(listening.ping(1_000))
      await listening.close()
      expect(losses).toHaveLength(1)

      const other = await engine.listen('millrace_lost', handlers)
      await other.close()
      expect(losses).toHaveLength(1)
    })

    test('finds a half-open socket with a ping', async () => {
      await using proxy = await proxyTo(database.url)
      await using engine = engineOn(proxy.url)
      let losses = 0
      const listening = await engine.listen('millrace_half_open', {
        onNotification: () => {},
        onLost: () => {
          losses += 1
        },
      })
      await listening.ping(5_000)
      proxy.freeze()
      expect(await failure(listening.ping(200))).toMatchObject({ retryable: true })
      await expect.poll(() => losses).toBe(1)
      await listening.close()
    })
  })
}

function openHandles(): number {
  return process.getActiveResourcesInfo().filter((name) => /TCP|Timeout/.test(name)).length
}

// PgBouncer's error for a startup packet with unknown parameters.
function rejectSettings(startup: Buffer): Buffer | undefined {
  if (!startup.includes('enable_seqscan')) return undefined
  return rejection('unsupported startup parameter: options')
}

// Amazon's RDS Proxy accepts no `options` and no other settings.
function takeNoOptions(startup: Buffer): Buffer | undefined {
  if (!startup.includes('enable_seqscan')) return undefined
  return rejection('Feature not supported: there are no command-line options.', '0A000')
}

/** The page faults of a large statement on a warm connection. */
async function countFaults(send: Queryable['query']): Promise<number> {
  const [row] = await send(query('select pg_backend_pid()::int4 as pid'))
  const large = query(LARGE, [], 'large')
  for (let warm = 0; warm < 3; warm += 1) await send(large)
  const before = pageFaults(Number(row?.['pid']))
  await send(large)
  return pageFaults(Number(row?.['pid'])) - before
}

/** Takes more than half a megabyte, in blocks of up to 128 kB, as a claim does. */
const LARGE = `
with a as materialized (select repeat('x', 130) as x from generate_series(1, 1000)),
b as materialized (select x from a where x <> ''),
c as materialized (select x from b where x <> '')
select length(string_agg(x, ','))::int4 as length from c`

/** Pages that the process had to fetch, without reading from disk. */
function pageFaults(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8')
  return Number(stat.slice(stat.lastIndexOf(')') + 2).split(' ')[7])
}
