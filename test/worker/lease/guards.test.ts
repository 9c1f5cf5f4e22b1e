import { expect, test } from 'vitest'
import { instantText } from '../../../src/core/time/instant-text.ts'
import type { Lane } from '../../../src/database/connections/executor.ts'
import { saveFollowUps } from '../../../src/worker/follow-ups/follow-up-statements.ts'
import { extendLease, lockLivingLease } from '../../../src/worker/handles/handle-statements.ts'
import {
  heldLeases,
  renewExpiredLease,
  renewLeases,
  saveCarry,
  saveProgress,
  saveRunningSteps,
} from '../../../src/worker/lease/lease-statements.ts'
import { appendOutputs, saveLastProgress } from '../../../src/worker/output/output-statements.ts'
import {
  recoverRuns,
  settledRuns,
  settleRun,
} from '../../../src/worker/settle/settle-statements.ts'
import { saveStep, saveSteps } from '../../../src/worker/steps/step-statements.ts'
import { lockLease } from '../../../src/worker/transaction/transaction-statements.ts'
import type { LeaseParams } from '../../../src/worker/transaction/transaction-statements.ts'
import { executorOn } from '../../support/executor.ts'
import { insertLease } from '../../support/leases.ts'
import { manualSetup, NOON } from '../../support/mill.ts'

// A takeover usually changes both the run number and the worker, so it would not reveal a statement that checks only one.

const LEASE = { kind: 'visit', worker: 'host:1:own', run: 2, endsAt: NOON + 1_000 }
const NO_HINTS = { hint_until: '-infinity' }
const STEP = {
  name: 'pay',
  type: 'step',
  outcome: 'completed',
  started_at: instantText(NOON),
  until: null,
  start_order: 1,
  end_order: 1,
  retried_after: null,
  children: null,
  is_starting: false,
  renamed_from: null,
  failures: 0,
  failed_attempts: null,
  is_last_attempt: false,
  accepts: null,
  signal_id: null,
  value: null,
} as const

const batchOf = (lease: LeaseParams, fields: object = {}): string =>
  JSON.stringify([{ ...lease, ...fields }])
const runsOf = (lease: LeaseParams) => ({ runs: batchOf(lease), worker: lease.worker })

function settle(lane: Lane, lease: LeaseParams, update: object) {
  return lane.run(settleRun, {
    fates: batchOf(lease, update),
    follow_ups: '[]',
    worker: lease.worker,
    ...NO_HINTS,
  })
}

function recover(lane: Lane, lease: LeaseParams, update: object) {
  return lane.run(recoverRuns, {
    fates: batchOf(lease, update),
    recovered_by: 'host:3:rescuer',
    lapsed_before: 'infinity',
    ...NO_HINTS,
  })
}

const RETRIED = { outcome: 'retried', reason: 'retry' }
const DEAD = { outcome: 'dead', reason: 'failed' }

/** Each returns a row if it has accepted the lease. */
const STATEMENTS: Record<string, (lane: Lane, lease: LeaseParams) => Promise<readonly unknown[]>> =
  {
    renew_leases: (lane, lease) => lane.run(renewLeases, runsOf(lease)),
    renew_expired_lease: (lane, lease) => lane.run(renewExpiredLease, lease),
    held_leases: (lane, lease) => lane.run(heldLeases, runsOf(lease)),
    extend_lease: (lane, lease) => lane.run(extendLease, { ...lease, extend_ms: 5_000 }),
    lock_lease: (lane, lease) => lane.run(lockLease, lease),
    lock_living_lease: (lane, lease) => lane.run(lockLivingLease, lease),
    save_progress: (lane, lease) => lane.run(saveProgress, runsOf(lease)),
    save_last_progress: (lane, lease) => lane.run(saveLastProgress, runsOf(lease)),
    save_running_steps: (lane, lease) => lane.run(saveRunningSteps, runsOf(lease)),
    save_carry: (lane, lease) => lane.run(saveCarry, { ...lease, carry: '1' }),
    save_follow_ups: (lane, lease) =>
      lane.run(saveFollowUps, { ...lease, carry: '1', first_call: 0, calls: '[]' }),
    save_step: (lane, lease) => lane.run(saveStep, { ...lease, ...STEP }),
    save_steps: (lane, lease) =>
      lane.run(saveSteps, { steps: batchOf(lease, STEP), worker: lease.worker }),
    async append_outputs(lane, lease) {
      const batches = batchOf(lease, { index: 0, after: 0, write_id: 'a', content: '1', bytes: 1 })
      const rows = await lane.run(appendOutputs, { batches, worker: lease.worker, ...NO_HINTS })
      return rows.filter(({ status }) => status !== 'lost')
    },
    settle_run: (lane, lease) => settle(lane, lease, RETRIED),
    recover_runs: (lane, lease) => recover(lane, lease, RETRIED),
  }

function nearMisses(lease: LeaseParams): readonly LeaseParams[] {
  return [
    { ...lease, id: 'another job' },
    { ...lease, run: lease.run - 1 },
    { ...lease, run: lease.run + 1 },
    { ...lease, worker: 'host:2:other' },
  ]
}

test('the statements of a run accept only the lease of its job, run number and worker', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t, t.clock)
  const lane = executor.lane('settle')
  for (const [name, send] of Object.entries(STATEMENTS)) {
    const own = { id: await insertLease(t.sql, LEASE), run: LEASE.run, worker: LEASE.worker }
    for (const other of nearMisses(own))
      expect(await send(lane, other), `${name} with ${JSON.stringify(other)}`).toEqual([])
    expect(await send(lane, own), `${name} with its own lease`).toHaveLength(1)
  }
})

test.each([RETRIED, DEAD])(
  'a run counts as settled only if its own worker has recorded it as $outcome',
  async (update) => {
    await using t = await manualSetup()
    await using executor = await executorOn(t, t.clock)
    const lane = executor.lane('settle')
    const own = { id: await insertLease(t.sql, LEASE), run: LEASE.run, worker: LEASE.worker }
    const recovered = { ...own, id: await insertLease(t.sql, LEASE) }
    await settle(lane, own, update)
    await recover(lane, recovered, update)

    for (const other of [...nearMisses(own), recovered])
      expect(await lane.run(settledRuns, runsOf(other))).toEqual([])
    expect(await lane.run(settledRuns, runsOf(own))).toHaveLength(1)
  },
)

test('a batch gives each job the progress and steps of its own, current run', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t, t.clock)
  const [one, other] = [await insertLease(t.sql, LEASE), await insertLease(t.sql, LEASE)]
  const runs = JSON.stringify([
    { id: one, run: LEASE.run - 1, done: 1, steps: ['outdated'] },
    { id: one, run: LEASE.run, done: 2, steps: ['one'] },
    { id: other, run: LEASE.run, done: 3, steps: ['other'] },
  ])
  for (const statement of [saveProgress, saveRunningSteps])
    await executor.lane('settle').run(statement, { runs, worker: LEASE.worker })
  const { rows } = await t.sql.query(
    'select job_id as id, progress_done as done, running_steps as steps from leases order by done',
  )
  expect(rows).toEqual([
    { id: one, done: 2, steps: ['one'] },
    { id: other, done: 3, steps: ['other'] },
  ])
})

test('a lease that has expired cannot be extended', async () => {
  await using t = await manualSetup()
  await using executor = await executorOn(t, t.clock)
  const id = await insertLease(t.sql, { ...LEASE, endsAt: NOON })
  expect(
    await executor.lane('settle').run(extendLease, { ...LEASE, id, extend_ms: 5_000 }),
  ).toEqual([])
})
