import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { manualSetup, countRows } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

// Long, since the client writes some thousands of runs one by one while it closes.

const visit = defineJob('visit', { input: typed<number>(), result: typed<number>() })
const noop = defineJob('noop', { input: typed<number>() })

test('a worker whose runs are written one by one, because their follow-ups have keys, claims no more than it can write', async () => {
  await using bench = await manualSetup()
  const { mill, sql, schema, session } = bench
  using statements = watchStatements(schema)
  const JOBS = 6_000
  let done = 0
  const worker = mill.worker({ concurrency: 100, grace: 0 }).handle(visit, (number, run) => {
    void run.enqueue(noop, number, { dedup: String(number) })
    done += 1
    return number
  })
  const other = await session()
  await other.query('begin')
  await other.query('lock table finished in share mode')
  await mill.enqueueMany(
    visit,
    Array.from({ length: JOBS }, (_, index) => index),
  )
  await worker.start()
  await until(() => done >= 2_000)
  await until(async () => (await countRows(sql, schema)).leases === done)
  await statements.stalled()
  expect(done).toBeLessThan(JOBS)
  await other.query('rollback')
}, 300_000)
