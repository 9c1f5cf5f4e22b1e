import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { runTogether } from '../../bench/production/barrier.ts'
import type { Sample } from '../../bench/production/case.ts'
import { productionOptions } from '../../bench/production/options.ts'
import { caseText, judgeGoals, summaryText } from '../../bench/production/report.ts'
import { poolerSettings } from '../../bench/production/route.ts'
import { canRun } from '../../bench/production/run.ts'
import { splitSlices } from '../../bench/production/soak.ts'

const casesOf = (only: string) => productionOptions(['--only', only]).cases

function transaction(contender: string, rate: number): Sample {
  return { case: 'transaction', variant: '10 slots', contender, figures: { rate } }
}

test('the default run leaves out the soak', () => {
  expect(productionOptions([]).cases.map(({ name }) => name)).not.toContain('soak')
})

test('hosted selects nine cases, each with a goal', () => {
  expect(casesOf('hosted').filter(({ goals }) => goals.length > 0)).toHaveLength(9)
})

test.each([
  [[], [undefined, 2]],
  [['--flush-delay=0'], [0]],
  [['--flush-delay=4.5'], [4.5]],
])('with %j the flush delays are %j', (args, expected) => {
  const variants = productionOptions(args).cases.flatMap((each) => each.variants)
  expect([...new Set(variants.map(({ flushDelayMs }) => flushDelayMs))]).toEqual(expected)
})

test.each(['-1', '101', '2ms', ''])('a flush delay of "%s" is rejected with its value', (raw) => {
  expect(() => productionOptions([`--flush-delay=${raw}`])).toThrow(
    `--flush-delay got "${raw}": expected milliseconds from 0 to 100`,
  )
})

test('each earlier build is a contender, and skips the variants of new options', () => {
  const { cases, contenders } = productionOptions([
    '--only=cold-start',
    '--peers=millrace',
    '--before=.',
    '--before=.',
  ])
  const names = cases
    .flatMap(({ variants }) => variants)
    .map((variant) => contenders.filter((each) => canRun(each, variant)).map(({ name }) => name))
  expect(names).toEqual([['millrace before', 'millrace .', 'millrace'], ['millrace']])
})

test('the summary has a column for each contender', () => {
  const samples = Object.entries({ millrace: 30, 'pg-boss': 9 }).map(([contender, roundTrips]) => ({
    case: 'migrate',
    variant: 'empty schema',
    contender,
    figures: { roundTrips },
  }))
  expect(summaryText(casesOf('migrate'), samples)).toMatch(
    /millrace \| pg-boss \|\n.*\n.*empty schema \| round trips \| +30 \| +9 \|/,
  )
})

test('a checkout without a build is rejected with a hint', () => {
  expect(() => productionOptions(['--before', 'docs'])).toThrow('run npm run build there')
})

test('a goal compares the median of each build with that of the peer', () => {
  const samples = [
    ...[100, 600, 9_000].map((rate) => transaction('millrace', rate)),
    transaction('millrace before', 200),
    transaction('graphile-worker', 400),
  ]
  expect(judgeGoals(casesOf('transaction'), samples)).toMatchObject([
    { before: 0.5, measured: 1.5, verdict: 'met' },
  ])
})

test('a goal is not measured without its peer, and a missing figure is a dash', () => {
  const cases = casesOf('transaction')
  const samples = [transaction('millrace', 600)]
  expect(judgeGoals(cases, samples)).toMatchObject([{ verdict: 'not measured' }])
  expect(cases.map((each) => caseText(each, samples)).join('')).toMatch(/600 \| +– \|/)
})

test('the low rates compare with the better default at 1/s, and with the tuned peer at 20/s', () => {
  const rows = [
    ['quiet', '1/s', 'millrace', 3],
    ['quiet', '1/s', 'graphile-worker', 6],
    ['quiet', '1/s', 'pg-boss', 5],
    ['quiet', '1/s, tuned', 'graphile-worker', 1],
    ['steady', '20/s', 'millrace', 3],
    ['steady', '20/s', 'graphile-worker', 4],
    ['steady', '20/s, tuned', 'graphile-worker', 2],
  ] as const
  const samples = rows.map(([name, variant, contender, serverMs]) => ({
    case: name,
    variant,
    contender,
    figures: { serverMs },
  }))
  const goals = judgeGoals(casesOf('low-rates'), samples)
  expect(goals.flatMap(({ measured }) => measured ?? [])).toEqual([0.6, 1.5])
})

test('only graphile-worker runs the tuned variant', () => {
  const { cases, contenders } = productionOptions(['--only=steady'])
  const names = cases
    .flatMap(({ variants }) => variants)
    .map((variant) => contenders.filter((each) => canRun(each, variant)).map(({ name }) => name))
  expect(names).toEqual([['millrace', 'graphile-worker', 'pg-boss'], ['graphile-worker']])
})

test('a peer skips the forms of keys for which it has no equivalent', () => {
  const { cases, contenders } = productionOptions(['--only=keyed-commits'])
  const skipped = cases
    .flatMap(({ variants }) => variants)
    .flatMap((variant) =>
      contenders
        .filter((each) => !canRun(each, variant))
        .map(({ name }) => `${variant.name}: ${name}`),
    )
  expect(skipped).toEqual([
    'new record key: graphile-worker',
    'new record key: pg-boss',
    'new throttle key: graphile-worker',
  ])
})

test('the goals for keys and poolers use only figures that their case measures', () => {
  const { cases, contenders } = productionOptions(['--only=keyed-commits,pooler'])
  const samples = cases.flatMap(({ name, variants, figures }) =>
    variants.flatMap((variant) =>
      contenders
        .filter((each) => canRun(each, variant))
        .map((each) => ({
          case: name,
          variant: variant.name,
          contender: each.name,
          figures: Object.fromEntries(figures.map((figure) => [figure, 1])),
        })),
    ),
  )
  expect(new Set(judgeGoals(cases, samples).map(({ verdict }) => verdict))).toEqual(
    new Set(['met']),
  )
})

test('--variant selects by a part of the name, and rejects a text that matches none', () => {
  const { cases } = productionOptions(['--only=hot-paths,steady', '--variant=drain'])
  expect(cases.map(({ variants }) => variants.map(({ name }) => name))).toEqual([
    ['drain', 'drain behind PgBouncer'],
  ])
  expect(() => productionOptions(['--only=steady', '--variant=drain'])).toThrow(
    '--variant got "drain": expected a part of "20/s", "20/s, tuned"',
  )
})

test("the variant decides on prepared statements, not PgBouncer's version", () => {
  expect(poolerSettings(true, [1, 21])).toEqual({ max_prepared_statements: '200' })
  expect(poolerSettings(false, [1, 25])).toEqual({ max_prepared_statements: '0' })
  expect(poolerSettings(false, [1, 18])).toEqual({})
  expect(() => poolerSettings(true, [1, 18])).toThrow('1.21 or later, found 1.18')
})

test('parallel measurements start when all are prepared or have failed', async () => {
  const events: string[] = []
  await runTogether(['fast', 'slow', 'failed'], async (name, ready) => {
    if (name === 'failed') return
    if (name === 'slow') await setImmediate()
    events.push(`${name} prepared`)
    await ready()
    events.push(`${name} started`)
  })
  expect(events).toEqual(['fast prepared', 'slow prepared', 'fast started', 'slow started'])
})

test('a soak is flat if only its first third grows', () => {
  const entries = [1, 2, 3, 4, 5, 6, 7, 8, 9].flatMap((slice) => [
    [`${slice}:tableRows`, Math.min(slice, 4)] as const,
    [`${slice}:heapMb`, slice] as const,
  ])
  const figures = Object.fromEntries(entries)
  const samples = splitSlices({ case: 'soak', variant: 'slice', contender: 'millrace', figures })
  const goals = judgeGoals(casesOf('soak'), samples)
  expect(goals.find(({ what }) => what.endsWith('table rows'))?.verdict).toBe('met')
  expect(goals.find(({ what }) => what.endsWith('heap MB'))?.verdict).toBe('NOT MET')
})
