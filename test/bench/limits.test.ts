import { expect, test } from 'vitest'
import { limitsOptions } from '../../bench/limits/options.ts'
import { maxInWindow, maxRunning, maxRunningInGroup } from '../../bench/limits/peaks.mjs'
import { judgeGoals } from '../../bench/production/report.ts'
import { canRun } from '../../bench/production/run.ts'

test('the default run leaves out the snapshot', () => {
  expect(limitsOptions([]).cases.map(({ name }) => name)).not.toContain('snapshot')
})

test('a variant runs only with the peers that it names, and with builds that have its features', () => {
  const { cases, contenders } = limitsOptions(['--only', 'plain,keys'])
  const earlier = { name: 'earlier', system: 'millrace', build: '', lacksLimits: true } as const
  const namesOf = (name: string) =>
    cases
      .flatMap(({ variants }) => variants.filter((variant) => variant.name === name))
      .flatMap((variant) => [earlier, ...contenders].filter((each) => canRun(each, variant)))
      .map((contender) => contender.name)
  expect(namesOf('drain')).toEqual(['earlier', 'millrace'])
  expect(namesOf('1 000 keys')).toEqual(['millrace', 'graphile-worker'])
})

test('a goal can compare with the earlier build', () => {
  const samples = Object.entries({ millrace: 90, 'millrace before': 100 }).map(
    ([contender, rate]) => ({ case: 'plain', variant: 'drain', contender, figures: { rate } }),
  )
  expect(judgeGoals(limitsOptions(['--only', 'plain']).cases, samples)).toMatchObject([
    { verdict: 'not measured' },
    { measured: 0.9, verdict: 'NOT MET' },
  ])
})

test('a run that starts when another ends does not overlap it, and one without an end overlaps all later ones', () => {
  const runs = [
    { group: 'a', start: 0, end: 10 },
    { group: 'a', start: 10, end: 20 },
    { group: 'b', start: 5, end: null },
  ]
  expect([maxRunning(runs), maxRunningInGroup(runs)]).toEqual([2, 1])
})

test('the window of starts slides', () => {
  expect(maxInWindow([0, 900, 1_000, 1_100, 1_900], 1_000)).toBe(3)
})
