import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { renewLeases } from '../../../src/worker/lease/lease-statements.ts'
import { settleRun } from '../../../src/worker/settle/settle-statements.ts'
import { collect } from '../../support/collect.ts'
import { executorOn } from '../../support/executor.ts'
import { beforeEach } from '../../support/lane.ts'
import { insertLease } from '../../support/leases.ts'
import { assertEachJobInOneTable, NOON, countRows, setup } from '../../support/mill.ts'
import { recovery } from '../../support/recovery.ts'

const visit = defineJob('visit', { input: typed<string>() })

test('a lease that its worker renews while recovery takes it stays', async () => {
  await using bench = await setup()
  await using owner = await executorOn(bench)
  const { sql, schema } = bench
  const renewed = await insertLease(sql, { kind: 'visit' })
  const expired = await insertLease(sql, { kind: 'visit', worker: 'another' })
  await using recovering = await recovery(bench, ({ lane }) => ({
    lane: beforeEach(lane, async (statement) => {
      if (statement !== 'recover_runs') return
      const runs = JSON.stringify([{ id: renewed, run: 1 }])
      await owner.lane('renew').run(renewLeases, { runs, worker: 'gone:1:worker' })
    }),
  }))
  await recovering.sweep()
  expect(await bench.mill.jobs.get(renewed)).toMatchObject({ state: 'running', failures: 0 })
  expect(await bench.mill.jobs.get(expired)).toMatchObject({ state: 'pending', failures: 1 })
  await assertEachJobInOneTable(sql, schema)
})

test('recovery skips a lease that is being renewed, and does not wait', async () => {
  await using bench = await setup()
  await using owner = await executorOn(bench)
  await using recovering = await recovery(bench)
  const id = await insertLease(bench.sql, { kind: 'visit' })
  await owner.lane('renew').transaction(async (runner) => {
    const runs = JSON.stringify([{ id, run: 1 }])
    await runner.run(renewLeases, { runs, worker: 'gone:1:worker' })
    await recovering.sweep()
  })
  await recovering.sweep()
  expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'running', failures: 0 })
})

test('a run that completes while recovery takes its job stays completed', async () => {
  await using bench = await setup()
  await using owner = await executorOn(bench)
  const id = await insertLease(bench.sql, { kind: 'visit' })
  await using recovering = await recovery(bench, ({ lane }) => ({
    lane: beforeEach(lane, async (statement) => {
      if (statement !== 'recover_runs') return
      await owner.lane('settle').run(settleRun, {
        fates: JSON.stringify([{ id, run: 1, outcome: 'completed' }]),
        follow_ups: '[]',
        worker: 'gone:1:worker',
        hint_until: '-infinity',
      })
    }),
  }))
  await recovering.sweep()
  expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 1 })
  expect(await collect(bench.mill.jobs.journal(id))).toMatchObject([{ outcome: 'completed' }])
  await assertEachJobInOneTable(bench.sql, bench.schema)
})

test('an expired lease whose job was claimed again meanwhile belongs to its new worker', async () => {
  await using bench = await setup()
  const { sql } = bench
  const id = await insertLease(sql, { kind: 'visit' })
  await using recovering = await recovery(bench, ({ lane }) => ({
    lane: beforeEach(lane, async (statement) => {
      if (statement === 'recover_runs') await sql.query(`update leases set worker = 'new', run = 2`)
    }),
  }))
  await recovering.sweep()
  expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'running', run: 2, worker: 'new' })
})

test('two leases of one key that expire together both go back, and all others with them', async () => {
  await using bench = await setup()
  await using recovering = await recovery(bench)
  const { sql, schema } = bench
  const sameKey = [
    await insertLease(sql, { kind: 'visit', dedupKey: 'k' }),
    await insertLease(sql, { kind: 'visit', dedupKey: 'k' }),
  ]
  await insertLease(sql, { kind: 'visit', dedupKey: 'other' })
  await insertLease(sql, { kind: 'visit' })
  await recovering.sweep()
  expect(await countRows(sql, schema)).toMatchObject({ leases: 0, ready: 4 })
  const { rows } = await sql.query<{ sibling: string }>(
    `select sibling from ready where dedup_key = 'k' order by job_id`,
  )
  expect(rows.map((row) => row.sibling)).toEqual(sameKey)
})

test('a job whose lease expired goes back beside another job with the same key that waits', async () => {
  await using bench = await setup()
  await using recovering = await recovery(bench)
  const { mill, sql } = bench
  const id = await insertLease(sql, { kind: 'visit', dedupKey: 'k' })
  const waiting = await mill.enqueue(visit, 'waiting')
  await sql.query(`update ready set dedup_key = 'k' where job_id = $1`, [waiting.id])
  await recovering.sweep()
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending' })
  expect(await mill.jobs.get(waiting.id)).toMatchObject({ state: 'pending' })
})

test.each([
  [999, 0],
  [1_001, 1],
])(
  'a lease that expired %d ms before the grace is recovered by a clock that may be a second ahead: %d',
  async (ended, count) => {
    await using bench = await setup()
    await using recovering = await recovery(bench, () => ({ aheadMs: () => 999.5 }))
    const { sql } = bench
    const id = await insertLease(sql, { kind: 'visit' })
    await sql.query('update leases set lease_ends_at = $1', [new Date(NOON + 1_000 - ended)])
    await recovering.sweep()
    const state = count === 0 ? 'running' : 'pending'
    expect(await bench.mill.jobs.get(id)).toMatchObject({ state, failures: count })
  },
)

test('after a failover to a server whose clock is behind, leases that end far in the future are found', async () => {
  await using bench = await setup()
  let jumps = 0
  await using recovering = await recovery(bench, () => ({ clockJumps: () => jumps }))
  await recovering.sweep()
  const { sql } = bench
  const id = await insertLease(sql, { kind: 'visit' })
  await sql.query('update leases set lease_ends_at = $1', [new Date(NOON - 300_000)])
  jumps += 1
  await recovering.sweep()
  expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'running' })
  await recovering.sweep()
  expect(await bench.mill.jobs.get(id)).toMatchObject({ state: 'pending' })
})
