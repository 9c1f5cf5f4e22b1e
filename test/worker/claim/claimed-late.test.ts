import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import { untilBlocked } from '../../support/blocked.ts'
import { manualSetup, countRows } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { lease: '40s' })

test('a job whose claim arrives when its lease is nearly over goes back, and the next job gets its slot at once', async () => {
  // Without notifications nothing else would wake the worker.
  await using bench = await manualSetup({ wake: 'poll' })
  const { mill, sql, schema, session, clock } = bench
  const runs: string[] = []
  const worker = mill.worker({ concurrency: 1 }).handle(visit, (_, { id, number }) => {
    runs.push(`${id} ${number}`)
  })
  const other = await session()
  await other.query('begin')
  await other.query('lock table leases in share mode')
  const [first, second] = [await mill.enqueue(visit), await mill.enqueue(visit)]
  using statements = watchStatements(schema)
  await worker.start()
  await until(() => statements.count('claim_jobs') > 0)
  await untilBlocked(sql)
  clock.advance(31_000)
  await other.query('rollback')
  const freedAt = clock.now()
  await until(async () => {
    clock.advance(5)
    return runs.length > 0
  })
  // A worker without free slots checks for them every second.
  expect(clock.now() - freedAt).toBeLessThan(900)
  await until(async () => {
    clock.advance(100)
    return (await countRows(sql, schema)).finished === 2
  })
  expect(runs.toSorted()).toEqual([`${first.id} 1`, `${second.id} 1`])
  const { rows } = await sql.query('select min(started_at) as at from finished')
  expect(rows[0].at.getTime()).toBeGreaterThanOrEqual(freedAt)
  await worker.stop()
})
