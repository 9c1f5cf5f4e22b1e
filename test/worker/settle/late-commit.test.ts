// @module-tag slow
import type { Client } from 'pg'
import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import type { Mill } from '../../../src/index.ts'
import { untilBlocked, waiting } from '../../support/blocked.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { countRows, setup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { proxyTo } from '../../support/proxy.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { input: typed<string>() })
const next = defineJob('next', { input: typed<string>() })

/** Commits that end a job wait for a lock that the session has, as they do for a slow standby. */
async function holdCommits(sql: Client): Promise<() => Promise<unknown>> {
  await sql.query('select pg_advisory_lock(1)')
  await sql.query(`create function hold() returns trigger language plpgsql as $$
    begin
      perform pg_advisory_xact_lock_shared(1);
      return null;
    end $$`)
  await sql.query(`create constraint trigger hold after insert on finished
    deferrable initially deferred for each row execute function hold()`)
  return () => sql.query('select pg_advisory_unlock(1)')
}

const CASES: readonly (readonly [string, (mill: Mill) => Promise<unknown>])[] = [
  [
    'a handle completes in a batch',
    async (mill) => {
      const [handle] = await mill.claim({ kinds: [visit], limit: 1 })
      expect(await handle?.complete()).toBe(true)
    },
  ],
  [
    'a strict handle completes',
    async (mill) => {
      const [handle] = await mill.claim({ kinds: [visit], limit: 1, strict: true })
      expect(await handle?.complete()).toBe(true)
    },
  ],
  [
    'a run completes with a follow-up that has a key',
    async (mill) => {
      const worker = mill.worker().handle(visit, (_name, run) => {
        void run.enqueue(next, 'b', { dedup: 'key' })
      })
      await worker.start()
    },
  ],
]

test.each(CASES)(
  'when %s, and the connection is lost during the commit, the worker reports no lost lease',
  async (_what, end) => {
    await using proxy = await proxyTo(await databaseOfFile())
    await using bench = await setup({ database: proxy.url })
    const { mill, sql, schema } = bench
    using log = notices(schema)
    using statements = watchStatements(schema)
    const letCommit = await holdCommits(sql)
    const { id } = await mill.enqueue(visit, 'a')
    const ended = end(mill)
    await untilBlocked(sql)
    proxy.reset()
    // The next attempt has checked, and waits for the lease that the first one removes.
    await until(async () => statements.count('held_leases') > 1 || (await waiting(sql)) === 2)
    await letCommit()
    await ended
    await until(async () => (await countRows(sql, schema)).finished === 1)
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 1, failures: 0 })
    await until(async () => (await countRows(sql, schema)).leases === 0)
    expect(log.messages.filter((message) => message.includes('lost its lease'))).toEqual([])
  },
)
