// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup, NOON } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { recovery } from '../../support/recovery.ts'
import { until } from '../../support/until.ts'

const report = defineJob('report', { lease: '6s' })

test.each([
  [1_900, 0],
  [2_000, 1],
])('a stall of %i ms under a lease of 6 s causes %i warnings', async (ms, count) => {
  await using bench = await manualSetup()
  const { mill, clock } = bench
  using log = notices(bench.schema)
  const { id } = await mill.enqueue(report)
  await mill
    .worker()
    .handle(report, () => clock.leap(ms))
    .start()
  await until(async () => (await mill.jobs.get(id))?.state === 'completed')
  expect(log.messages.filter((message) => message.includes('event loop'))).toHaveLength(count)
})

test.each([
  [10, 'stale-recovered'],
  [1, 'dead'],
])(
  'a stall that costs the lease is named in log, worker, journal and attention (failures: %i)',
  async (failures, outcome) => {
    await using bench = await manualSetup()
    const { mill, clock } = bench
    using log = notices(bench.schema)
    using runs = gate()
    const { id } = await mill.enqueue(report, undefined, { retry: { failures } })
    await mill
      .worker()
      .handle(report, () => runs.enter(''))
      .start()
    await until(() => runs.now)
    await using other = await recovery(bench, () => ({
      clock: { ...clock, now: () => NOON + 12_000 },
    }))
    await other.sweep()
    clock.leap(12_100)
    runs.open()

    expect(log.facts).toContainEqual(
      expect.objectContaining({ durationMs: 12_000, leaseMs: 6_000, running: `report ${id}` }),
    )
    expect(await until(async () => (await mill.workers.list())[0]?.lastStall)).toEqual({
      at: new Date(NOON + 12_100),
      durationMs: 12_000,
      jobs: [{ id, kind: 'report', run: 1 }],
    })
    await expect
      .poll(async () => (await collect(mill.jobs.journal(id))).slice(0, 1))
      .toMatchObject([{ outcome, note: expect.stringMatching(/event loop.*12\.0 s.*report/) }])
    expect(await mill.health.attention()).toContainEqual(
      expect.objectContaining({
        code: 'runs-lost',
        message: expect.stringContaining('event loop'),
      }),
    )
  },
)
