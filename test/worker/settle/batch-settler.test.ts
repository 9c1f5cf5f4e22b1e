import { expect, test } from 'vitest'
import type { WritingLane } from '../../../src/database/connections/large-lane.ts'
import { CLAIMED } from '../../support/claimed-row.ts'
import { executorOn } from '../../support/executor.ts'
import { insertLease } from '../../support/leases.ts'
import { NOON, setup } from '../../support/mill.ts'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import { createBatchSettler } from '../../../src/worker/settle/batch-settler.ts'
import { settlementOf } from '../../../src/worker/settle/settlement.ts'

const HOUR = 3_600_000

test('a retried job waits for its whole delay, also when the clock is set while its record is sent', async () => {
  await using t = await setup()
  const clock = createManualClock(NOON)
  await using executor = await executorOn(t, clock)
  const id = await insertLease(t.sql, { kind: 'visit', worker: 'me' })
  const lane = executor.lane('settle')
  const settling = createBatchSettler({
    worker: 'me',
    clock,
    lane: afterSleep(lane, () => clock.advance(HOUR)),
    hintUntil: () => '-infinity',
    signal: new AbortController().signal,
    onFailure: () => undefined,
  })
  const update = { outcome: 'retried', reason: 'retry', failures: 1, delay_ms: 1_000 } as const
  const row = { ...CLAIMED, job_id: id }
  expect(await settling.settle(settlementOf(row, { update, worker: 'me' }))).toBe(true)
  const { rows } = await t.sql.query('select due_at from ready')
  expect(rows).toEqual([{ due_at: new Date(NOON + HOUR + 1_000) }])
})

/** The machine slept: the lane finds out before it sends anything, and sets the clock. */
function afterSleep(lane: WritingLane, set: () => void): WritingLane {
  let isSet = false
  function ready(): void {
    if (!isSet) set()
    isSet = true
  }
  return {
    async ready() {
      ready()
      await lane.ready()
    },
    async run(statement, params) {
      ready()
      return lane.run(statement, params)
    },
  }
}
