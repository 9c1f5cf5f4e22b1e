import { expect, test } from 'vitest'
import { defineJob, open, RateLimited, typed } from '../../src/index.ts'
import type { Mill } from '../../src/index.ts'
import { freshDatabase } from '../support/database.ts'
import { pgBouncerVersion, startPgBouncer } from '../support/pgbouncer.ts'
import type { PgBouncerOptions } from '../support/pgbouncer.ts'
import { startMigratedPglite } from '../support/pglite.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'
import { overlap, range, SLOW } from './replicas.ts'
import type { Overlap } from './replicas.ts'

const sync = defineJob('sync', {
  input: typed<number>(),
  queue: 'sync',
  limits: { concurrency: 3, rate: { limit: 500, per: '1s' }, perGroup: { concurrency: 1 } },
})

const WITHIN_LIMITS = { peak: expect.toBeOneOf([1, 2, 3]), peakOfKey: 1 }

/** Each client runs a worker. The first also enqueues, and gives the groups in the calls. */
async function runJobs(mills: readonly [Mill, ...Mill[]]): Promise<Overlap> {
  const runs = overlap()
  const done = new Set<number>()
  for (const mill of mills)
    await mill
      .worker()
      .handle(sync, async (n, run) => {
        await runs.run(run.group ?? '', 10)
        if (n === 7 && run.number === 1) throw new RateLimited(100)
        done.add(n)
      })
      .start()
  for (const group of range(5))
    await mills[0].enqueueMany(
      sync,
      range(6).map((n) => group * 6 + n),
      { group: String(group) },
    )
  await until(() => done.size === 30)
  return runs
}

test('groups, limits and holds work on PGlite', SLOW, async () => {
  await using database = await startMigratedPglite()
  await using mill = await open(database, { migrate: 'auto', logger: false })
  expect(await runJobs([mill, mill])).toMatchObject(WITHIN_LIMITS)
})

test
  .skipIf(pgBouncerVersion() === undefined)
  .each<PgBouncerOptions['settings']>([{}, { default_pool_size: '2' }])(
  'groups, limits and holds work through PgBouncer in transaction mode, and leave no lock: %o',
  SLOW,
  async (settings) => {
    await using database = await freshDatabase()
    await using pooler = await startPgBouncer(database.url, { mode: 'transaction', settings })
    await using one = await open(pooler.url, { migrate: 'auto', logger: false })
    await using two = await open(pooler.url, { logger: false })
    expect(await runJobs([one, two])).toMatchObject(WITHIN_LIMITS)
    await Promise.all([one.close(), two.close()])
    const locks = `select from pg_locks l join pg_database d on d.oid = l.database where locktype = 'advisory' and datname = current_database()`
    expect(await runSql(database.url, locks)).toEqual([])
  },
)
