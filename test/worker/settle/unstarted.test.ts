import { expect, test } from 'vitest'
import type { Lane } from '../../../src/database/connections/executor.ts'
import { defineJob } from '../../../src/index.ts'
import type { ClaimedRow } from '../../../src/worker/claimed-row.ts'
import { createScanPositions } from '../../../src/worker/claim/plan/scan-positions.ts'
import { afterUnstarted } from '../../../src/worker/settle/outcome.ts'
import {
  recoverRuns,
  settledRuns,
  settleRuns,
} from '../../../src/worker/settle/settle-statements.ts'
import { claimerOn } from '../../support/claimer.ts'
import { collect } from '../../support/collect.ts'
import { executorOn } from '../../support/executor.ts'
import { assertEachJobInOneTable, assertRunsRecordedOnce, manualSetup } from '../../support/mill.ts'

const visit = defineJob('visit')
const worker = 'ada'

const paramsOf = (rows: readonly ClaimedRow[]) => ({
  fates: JSON.stringify(
    rows.map((row) => ({ id: row.job_id, run: row.run, worker, ...afterUnstarted(row) })),
  ),
  hint_until: '-infinity',
})
const bySettlement = (lane: Lane, rows: readonly ClaimedRow[]) =>
  lane.run(settleRuns, { ...paramsOf(rows), follow_ups: '[]', worker })
const byRecovery = (lane: Lane, rows: readonly ClaimedRow[]) =>
  lane.run(recoverRuns, { ...paramsOf(rows), recovered_by: null, lapsed_before: 'infinity' })

test.each([
  ['settle_runs', bySettlement],
  ['recover_runs', byRecovery],
])(
  'a late duplicate of a return by %s leaves the new claim of the same worker alone',
  async (_name, sendReturn) => {
    await using bench = await manualSetup()
    await using executor = await executorOn(bench)
    const { mill, sql, schema } = bench
    const lane = executor.lane('settle')
    const positions = createScanPositions()
    const claimer = claimerOn(executor, 'visit', { positions })
    const { id } = await mill.enqueue(visit)
    const before = await mill.jobs.get(id)

    const first = await claimer.claim()
    await Promise.all([sendReturn(lane, first.jobs), sendReturn(executor.lane('read'), first.jobs)])
    expect(await mill.jobs.get(id)).toEqual(before)
    expect(await collect(mill.jobs.journal(id))).toEqual([])

    // The clock stands still: job, run, worker and time are all the same.
    positions.forget()
    const second = await claimer.claim()
    await sendReturn(lane, first.jobs)
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'running', run: 1, worker })
    expect(await lane.run(settledRuns, { runs: JSON.stringify([{ id, run: 1 }]), worker })).toEqual(
      [],
    )

    await mill.jobs.cancel(id)
    await sendReturn(lane, second.jobs)
    expect(await mill.jobs.get(id)).toMatchObject({
      state: 'cancelled',
      run: 0,
      worker: null,
      startedAt: null,
    })
    await assertEachJobInOneTable(sql, schema)
    await assertRunsRecordedOnce(sql, schema)
  },
)
