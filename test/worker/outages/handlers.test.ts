import { beforeAll, expect, test } from 'vitest'
import type { DatabaseState } from '../../support/failing-database.ts'
import { slowUnless } from '../../support/tags.ts'
import { casesOf, keysOf, rotate } from './programs.ts'
import { summaryOf, violationsOf } from './properties.ts'
import { LENGTHS, runTrial, WORKERS } from './trial.ts'
import type { Trial } from './trial.ts'

const STATES: readonly DatabaseState[] = ['read-only', 'down', 'logins rejected', 'disk full']

// Each outage meets every write with all limits. The rotations cover all other pairs.
const TRIALS = keysOf(LENGTHS).flatMap((exceeds, row) =>
  STATES.map((state, column) => ({
    outage: { state, exceeds, workers: rotate(WORKERS, row + column) },
    cases: casesOf(row + 2 * column),
  })),
)

let control: Trial

beforeAll(async () => {
  const cases = casesOf(0).filter(({ limits }) => limits === 'default')
  control = await runTrial(cases, { state: undefined, exceeds: 'nothing', workers: 'alone' })
})

test('without an outage, no run fails and nothing is logged', () => {
  const failed = control.results.filter(({ journal }) => journal.some((each) => 'error' in each))
  expect(failed.map(summaryOf)).toEqual([])
  expect(control.warnings).toEqual([])
})

test('the trials cover all pairs of values', () => {
  const rows = TRIALS.flatMap(({ outage, cases }) => cases.map((each) => ({ ...outage, ...each })))
  const names = ['state', 'exceeds', 'workers', 'write', 'reaction', 'limits'] as const
  const countOf = (...some: (typeof names)[number][]) =>
    new Set(rows.map((row) => some.map((name) => row[name]).join())).size
  for (const one of names)
    for (const other of names.slice(0, names.indexOf(one)))
      expect(countOf(one, other), `${one}, ${other}`).toBe(countOf(one) * countOf(other))
})

for (const { outage, cases } of TRIALS) {
  const { state, exceeds, workers } = outage
  test(
    `${state} for longer than ${exceeds}, ${workers}: each job ends as without the outage`,
    slowUnless(state === 'read-only' && exceeds === 'lease'),
    async () => {
      const trial = await runTrial(cases, outage)
      expect(violationsOf(trial, outage, control.results)).toEqual([])
      expect(trial.consumed).toBe(1)
    },
  )
}
