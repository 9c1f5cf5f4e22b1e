import { expect, onTestFinished, test } from 'vitest'
import { parseCompareOptions } from '../../bench/compare/options.ts'
import type { Part } from '../../bench/compare/options.ts'
import {
  atMost,
  enforceCountGuards,
  GOALS,
  goalsText,
  guardCount,
  guardRate,
  guardTime,
  verdictOn,
} from '../../bench/compare/goals.ts'
import { contendersOf } from '../../bench/compare/parts.ts'
import { contenderName } from '../../bench/compare/contenders.ts'
import { medianOf } from '../../bench/compare/samples.ts'
import type { Figures, Phase, Sample } from '../../bench/compare/samples.ts'
import { tablesText, unstableMeasurements } from '../../bench/compare/tables.ts'

function sample(phase: Phase, contender: string, figures: Figures): Sample {
  return { phase, contender, figures }
}

const drains = [
  sample('drain', 'millrace best', {
    rate: 30_000,
    nodeMicros: 20,
    serverMicros: 30,
    rssBytes: 110e6,
  }),
  sample('drain', 'graphile-worker best', {
    rate: 10_000,
    nodeMicros: 40,
    serverMicros: 60,
    rssBytes: 100e6,
  }),
  sample('drain', 'pg-boss best', {
    rate: 24_000,
    nodeMicros: 40,
    serverMicros: 60,
    rssBytes: 200e6,
  }),
  sample('drain', 'bullmq best', { rate: 8_000, nodeMicros: 90, serverMicros: 50, rssBytes: 90e6 }),
]

function measured(what: string, against: string, samples: readonly Sample[]): number | null {
  const goal = GOALS.find((goal) => goal.what === what && goal.against === against)
  if (goal === undefined) throw new Error(`no goal "${what}" against "${against}"`)
  return goal.measure(samples)
}

test('a median covers the samples of one contender in one phase and skips missing values', () => {
  const rates = [10, null, 30, 20].map((rate) => sample('drain', 'pg-boss best', { rate }))
  const others = [
    sample('bulk', 'pg-boss best', { rate: 1 }),
    sample('drain', 'bullmq best', { rate: 2 }),
  ]
  const selector = { phase: 'drain', contender: 'pg-boss best' } as const
  expect(medianOf([...rates, ...others], selector, 'rate')).toBe(20)
  expect(medianOf(others, selector, 'rate')).toBeNull()
})

test.each([
  ['drain, history kept', 'graphile-worker best', 3],
  ['drain, history kept', 'pg-boss best', 1.25],
  ['drain, history kept', 'BullMQ, concurrency 100', 3.75],
  ['CPU per job, node + server', 'graphile-worker best', 0.5],
  ['RSS while draining', 'leanest PostgreSQL peer', 1.1],
])('%s against %s is a ratio of two figures of the same run', (what, against, expected) => {
  expect(measured(what, against, drains)).toBeCloseTo(expected)
})

test('the best peer is the fastest one, and BullMQ on Redis is not a PostgreSQL peer', () => {
  const rates = { millrace: 6_000, 'graphile-worker': 500, 'pg-boss': 600, bullmq: 4_000 }
  const samples = Object.entries(rates).flatMap(([system, rate]) => [
    sample('in flight', `${system} best`, { rate }),
    sample('bulk', `${system} best`, { rate }),
  ])
  expect(measured('enqueue, 50 concurrent', 'best PostgreSQL peer', samples)).toBeCloseTo(10)
  expect(measured('enqueue in bulk', 'best peer', samples)).toBeCloseTo(1.5)
})

test('defaults are compared with graphile-worker at 24 runs at once, not with its own default', () => {
  const samples = [
    sample('drain defaults', 'millrace defaults', { rate: 5_000 }),
    sample('drain defaults', 'graphile-worker defaults', { rate: 100 }),
    sample('drain defaults', 'graphile-worker concurrent', { rate: 1_000 }),
  ]
  const against = 'graphile-worker, concurrency 24'
  expect(measured('drain with defaults', against, samples)).toBeCloseTo(5)
})

test('a goal is met at its bound, missed beyond it, and open if one side was not measured', () => {
  expect(verdictOn({ sign: '≥', value: 2 }, 2)).toBe('met')
  expect(verdictOn({ sign: '≥', value: 2 }, 1.99)).toBe('NOT MET')
  expect(verdictOn({ sign: '≤', value: 0.6 }, 0.6)).toBe('met')
  expect(verdictOn({ sign: '≤', value: 0.6 }, 0.61)).toBe('NOT MET')
  expect(verdictOn({ sign: '≤', value: 0.6 }, null)).toBe('not measured')
})

test.each([
  ['rate', guardRate(3), 2, 1.99],
  ['time', guardTime(2), 3, 3.01],
  ['count', guardCount(4), 5, 5.01],
])(
  'the guard of a %s holds within its margin, and reports a regression beyond it',
  (_, bound, within, beyond) => {
    expect([verdictOn(bound, within), verdictOn(bound, beyond)]).toEqual([
      'guard holds',
      'REGRESSED',
    ])
  },
)

test.each([
  ['a count beyond its guard', guardCount(4), 6, 1, ['figure: 6.00, expected ≤ 5']],
  ['a count within its guard', guardCount(4), 5, 0, []],
  ['a count that was not measured', guardCount(4), null, 0, []],
  ['a time beyond its guard', guardTime(2), 6, 0, []],
  ['a rate below its guard', guardRate(3), 1, 0, []],
  ['a missed goal', atMost(4), 6, 0, []],
])('only a regressed count fails the command: %s', (_, bound, value, exitCode, failures) => {
  const before = process.exitCode
  onTestFinished(() => {
    process.exitCode = before
  })
  process.exitCode = 0
  expect(enforceCountGuards([{ what: 'figure', bound, measured: value }])).toEqual(failures)
  expect(process.exitCode).toBe(exitCode)
})

test('the table of goals shows the measured value of each and whether it is met', () => {
  const text = goalsText(drains)
  expect(text).toMatch(
    /\| drain, history kept +\| +graphile-worker best +\| +≥ 2 +\| +3\.00 +\| +met \|/,
  )
  expect(text).toMatch(
    /\| drain, history kept +\| +pg-boss best +\| +≥ 1\.4 +\| +1\.25 +\| +NOT MET \|/,
  )
  expect(text).toMatch(
    /\| latency p50 +\| +graphile-worker, best +\| +≤ 0\.6 +\| +– +\| +not measured \|/,
  )
})

test('each table shows the contenders, their medians and the ratio of Millrace to each', () => {
  const text = tablesText([...drains, sample('drain', 'bullmq best', { rate: 12_000 })])
  expect(text).toContain('### Drain, completed jobs kept where supported')
  expect(text).toMatch(/\| graphile-worker best +\| +10 000 \| +40\.0 \|.* 3\.00 × \|/)
  expect(text).toMatch(/\| bullmq best +\| +10 000 \|.* 3\.00 × \|/)
  expect(text).not.toContain('### Enqueue')
})

function namesIn(part: Part): readonly string[] {
  return contendersOf(part, parseCompareOptions('peers', [])).map(contenderName)
}

test('each part is run only by the contenders that support it', () => {
  expect(namesIn('lean')).toEqual([
    'millrace lean',
    'graphile-worker lean',
    'bullmq lean',
    'bullmq-postgres lean',
  ])
  expect(namesIn('snapshot')).toEqual([
    'millrace best',
    'graphile-worker best',
    'pg-boss steady',
    'bullmq-postgres best',
  ])
  expect(namesIn('latency')).toContain('bullmq prompt')
  expect(namesIn('defaults')).toContain('graphile-worker concurrent')
})

test.each([
  ['--jobs', '0', 'expected a positive integer'],
  ['--minutes', '-1', 'expected a positive number'],
  ['--peers', 'other', 'expected one of millrace'],
  ['--only', 'drian', 'expected one of enqueue'],
  ['--only', 'drain,steady', 'add enqueue and drain'],
])('%s %s is rejected, and the error lists what is allowed', (option, raw, hint) => {
  expect(() => parseCompareOptions('peers', [`${option}=${raw}`])).toThrow(`${option} got "${raw}"`)
  expect(() => parseCompareOptions('peers', [`${option}=${raw}`])).toThrow(hint)
})

const rounds = (contender: string, rates: readonly number[]) =>
  rates.map((rate) => sample('drain', contender, { rate }))

test('rounds that differ by more than a factor of two are a failure, and the table has the spread', () => {
  const samples = [
    ...rounds('millrace best', [30_000, 40_000, 60_000]),
    ...rounds('graphile-worker best', [8_500, 27_000, 11_000]),
  ]
  expect(unstableMeasurements(samples)).toEqual([
    expect.stringMatching(/^drain: graphile-worker best: .*\(8500, 27000, 11000\)/),
  ])
  expect(tablesText(samples)).toContain('30 000 to 60 000')
})

test('an earlier build runs beside Millrace, and no peer has a lock', () => {
  const options = { ...parseCompareOptions('peers', []), before: '../earlier' }
  expect(contendersOf('lock', options).map(contenderName)).toEqual(['millrace best', 'before best'])
})
