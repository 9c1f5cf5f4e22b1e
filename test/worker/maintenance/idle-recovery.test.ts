import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { insertLease } from '../../support/leases.ts'
import { manualSetup, NOON, countRows } from '../../support/mill.ts'
import { until } from '../../support/until.ts'
import { watchStatements } from '../../support/statements.ts'

const visit = defineJob('visit', { input: typed<string>(), lease: '15s' })

test('an idle worker takes over a job as soon as the lease of its kind has expired', async () => {
  await using bench = await manualSetup()
  const { mill, sql, schema, clock } = bench
  using statements = watchStatements(schema)
  const worker = mill.worker().handle(visit, () => undefined)
  await worker.start()
  await until(() => statements.count('lapsed_leases') === 1)
  await insertLease(sql, { kind: 'visit', endsAt: NOON + 16_000 })
  for (let second = 0; second < 18; second += 1) {
    clock.advance(1_000)
    // A check that is due this second returns before this query, or after the next.
    await countRows(sql, schema)
  }
  // Keep advancing a little, so that a timer that was set just after the last second still fires.
  await until(async () => {
    clock.advance(20)
    return (await countRows(sql, schema)).leases === 0
  })
  // Long before the check that would come without a kind with short leases.
  expect(clock.now()).toBeLessThan(NOON + 28_000)
  expect(await countRows(sql, schema)).toMatchObject({ ready: 1 })
  await worker.stop()
})
