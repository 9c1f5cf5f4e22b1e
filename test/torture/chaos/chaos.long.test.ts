import { expect, test } from 'vitest'
import { chaos } from './chaos.ts'
import { recoveriesOf } from './recovery.ts'

test('when processes, networks and the server fail for a short time, no job is lost, doubled or stuck', async () => {
  const report = await chaos({
    seed: 20,
    durationMs: 10_000,
    minFaults: 6,
    workers: 2,
    producers: 1,
    intervalMs: 60,
    isShort: true,
  })
  expect(report.violations).toEqual([])
  expect(
    recoveriesOf(report.faults, report.facts).some(({ overlapping }) => overlapping.count > 0),
  ).toBe(true)
  // Only so that the checks have something to check: the number depends on the speed of the machine.
  expect(report.jobs.length).toBeGreaterThan(20)
})

test('without faults the checks find nothing, though producers end in the middle of their work', async () => {
  const load = { workers: 1, producers: 2, intervalMs: 5 }
  const report = await chaos({ seed: 1, durationMs: 0, ...load, isShort: true })
  expect(report.violations).toEqual([])
  expect(report.jobs.length).toBeGreaterThan(0)
})
