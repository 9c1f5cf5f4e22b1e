// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { createCleaner } from '../../../src/worker/maintenance/cleaner.ts'
import { executorOn } from '../../support/executor.ts'
import { untilBlocked } from '../../support/blocked.ts'
import { manualSetup, countRows } from '../../support/mill.ts'
import { until } from '../../support/until.ts'
import { cleanUp } from '../../../src/jobs/change/cleanup.ts'

test('a cleaning step that fails stops no other, and is tried again with fewer rows', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t, t.clock)
  const maintenance = executor.lane('maintenance')
  const statements: string[] = []
  const sizes: unknown[] = []
  const timeout = new Error('it took too long')
  const failures: unknown[] = []
  const cleaner = createCleaner({
    clock: t.clock,
    aheadMs: () => 0,
    lane: {
      ...maintenance,
      async run(statement, params) {
        statements.push(statement.name)
        if (statement.name !== 'prune_jobs') return maintenance.run(statement, params)
        sizes.push(params['most'])
        throw timeout
      },
    },
    intervalMs: 60_000,
    onFailure: (error) => failures.push(error),
  })
  await cleaner.sweep()
  await cleaner.sweep()
  expect(sizes).toEqual([1_000, 250])
  expect(failures).toEqual([timeout, timeout])
  expect(statements.filter((name) => name === 'prune_rollup_hours')).toHaveLength(2)
})

test('a worker claims while its cleaner waits for a lock of another session', async () => {
  // The clock is frozen, so that no timeout ends the wait of the cleaner.
  await using t = await manualSetup()
  const { mill, sql, schema, session } = t
  const other = await session()
  await other.query('begin')
  await other.query('lock table finished in share mode')
  let runs = 0
  const worker = mill
    .worker({ grace: 0 })
    .handle(defineJob('noop', { input: typed<null>() }), () => {
      runs += 1
    })
  await worker.start()
  await untilBlocked(sql)
  // A worker that is notified of new queue settings reads them before its next claim.
  await mill.queues.pause('another')
  await mill.enqueueMany(defineJob('noop', { input: typed<null>() }), [null, null])
  await until(() => runs === 2)
  await other.query('rollback')
  await until(async () => (await countRows(sql, schema)).finished === 2)
})

test('nothing is deleted by age until a jump of the clock is confirmed', async () => {
  await using t = await manualSetup()
  const { mill, sql, clock } = t
  await mill.lock('report', { ttl: '5m' })
  await mill.jobs.cancel((await mill.enqueue(defineJob('ended'))).id)
  await mill.enqueue(defineJob('digest', { dedup: { key: 'k', throttle: '1h' } }))
  await mill.queues.set('mail', { priority: 1 })
  await sql.query(`insert into lock_waiters (name, holder, seen_at) values ('report', 'a', $1)`, [
    new Date(clock.now()),
  ])
  const other = await manualSetup({ schema: t.schema })
  await other.mill.enqueue(defineJob('counted'))
  // Writes its counts.
  await other.close()

  const jumpMs = 100 * 86_400_000
  other.clock.advance(jumpMs)
  await using executor = await executorOn(t, other.clock)
  const lane = executor.lane('maintenance')
  const tables = ['locks', 'lock_waiters', 'finished', 'throttles', 'decisions', 'rollups']
  async function tablesLeft(aheadMs: () => number): Promise<readonly string[]> {
    const context = { clock: other.clock, aheadMs }
    await createCleaner({ ...context, lane, intervalMs: 0, onFailure: () => undefined }).sweep()
    await cleanUp(
      { finishedBefore: '30d' },
      {},
      { ...context, runner: () => lane, warn: () => undefined },
    )
    const left: string[] = []
    for (const table of tables) {
      if ((await sql.query(`select from ${table}`)).rows.length > 0) left.push(table)
    }
    return left
  }
  expect(await tablesLeft(() => jumpMs)).toEqual(tables)
  expect(await tablesLeft(() => 0)).toEqual([])
})
