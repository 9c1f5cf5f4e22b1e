import { expect, test } from 'vitest'
import { coveringArray, parseCombination } from './combinations.ts'
import { combined } from './combined.ts'
import type { Combination } from './dimensions.ts'
import { EXPECTED_FAILURES } from './expected-failures.ts'
import { splitByTime } from './time.ts'

// CI runs this file at the lowest priority, so it can wait for all other steps.
// A simulation that hangs reaches its limit of virtual time first.
const OPTIONS = { timeout: 10_800_000 }

const simulated = (combinations: readonly Combination[]) =>
  combined({
    combinations,
    simulationSeed: 1,
    strength: 2,
    durationMs: Infinity,
    bails: true,
    maxShrinks: 1,
    print: (line) => void process.stdout.write(`${line}\n`),
  })

test(
  'the guarantees hold for every pair that no pinned or scripted trial has',
  OPTIONS,
  async () => {
    const report = await simulated(splitByTime(coveringArray(1, 2), 'mixed').simulated)
    expect(report.failures).toEqual([])
    expect(report.covered).toBe(report.planned)
  },
)

const REGRESSIONS = [
  'event=error,hit=first,dedup=rerun,workflow=steps',
  'input=invalid-ahead,limit=group-1,quota=counts-jobs',
  'input=invalid-ahead,dedup=merging-rerun',
  'event=error,calls=after,input=invalid-behind,dedup=replace',
  'input=invalid-behind,dedup=merge,limit=queue-1',
  'hit=first,workflow=sleep,steps=lacks-patch',
  'refusal=client,undo=set,dedup=rerun,workflow=sleep',
]

test('fixed bugs stay fixed, and each expected failure still occurs', OPTIONS, async () => {
  const examples = [...REGRESSIONS, ...EXPECTED_FAILURES.map(({ example }) => example)]
  const report = await simulated(examples.map(parseCombination))
  expect(report.failures).toEqual([])
  expect(report.expectedFailures).toEqual(new Set(EXPECTED_FAILURES.map(({ reason }) => reason)))
})

test('a seed gives the same histories twice', OPTIONS, async () => {
  const wave = [
    'event=kill,dedup=rerun,limit=group-1,transaction=worker,origin=sql',
    'event=kill,workflow=child,output=set,hook=set,lock=outer,beside=schedule',
    'event=kill,handler=outbox,enqueue=transaction,client=defers,beside=stream',
  ].map(parseCombination)
  const [first, second] = await Promise.all([simulated(wave), simulated(wave)])
  expect(first).toMatchObject({ failures: [], digest: second.digest })
})
