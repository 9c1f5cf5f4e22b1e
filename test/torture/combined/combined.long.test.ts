import { expect, test } from 'vitest'
import { isShortRun } from '../../support/short-run.ts'
import { coveringArray } from './combinations.ts'
import { combined } from './combined.ts'
import { splitByTime } from './time.ts'

// The timeout leaves time to shrink a failure.
test('the guarantees hold on real processes', { timeout: 1_500_000 }, async () => {
  const report = await combined({
    combinations: splitByTime(coveringArray(1, 2), isShortRun ? 'mixed' : 'real').real,
    strength: 2,
    durationMs: Infinity,
    bails: true,
    maxShrinks: 1,
    print: (line) => void process.stdout.write(`${line}\n`),
  })
  expect(report.failures).toEqual([])
  expect(report.covered).toBe(report.planned)
})
