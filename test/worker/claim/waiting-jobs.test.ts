// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { assertEachJobInOneTable, countRows, manualSetup } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { input: typed<number>() })
const JOBS = 20_000
const SLOTS = 100

test(
  'a worker drains 20 000 jobs that waited before its start at full speed at once',
  { timeout: 300_000 },
  async () => {
    await using t = await manualSetup()
    const { mill, schema } = t
    using statements = watchStatements(schema)
    let done = 0
    const worker = mill.worker({ concurrency: SLOTS }).handle(visit, () => {
      done += 1
    })
    await mill.enqueueMany(
      visit,
      Array.from({ length: JOBS }, (_, number) => number),
    )
    await worker.start()
    await until(() => done === JOBS, { ms: 120_000 })

    // Full speed: claims return as many jobs as there are slots for, and more, and none waits for a
    // poll, because the clock stands still.
    expect(statements.count('claim_jobs')).toBeGreaterThan(0)
    expect(statements.count('claim_jobs')).toBeLessThan(JOBS / SLOTS)
    await worker.stop()
    expect(await countRows(t.sql, schema)).toMatchObject({ ready: 0, leases: 0, finished: JOBS })
    await assertEachJobInOneTable(t.sql, schema)
  },
)
