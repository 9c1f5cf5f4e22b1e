import {
  againstBest,
  cpuRatio,
  defaultsRatio,
  memoryRatio,
  own,
  ratio,
  walAgainst,
} from './ratios.ts'
import type { Measure, Pair } from './ratios.ts'
import type { Sample } from './samples.ts'
import { markdown } from './tables.ts'

/** The goals of Millrace, each as a ratio to another system in the same run, or as a bound. */
export interface Goal {
  readonly what: string
  readonly against: string
  readonly bound: Bound
  readonly measure: Measure
}

export interface Bound {
  readonly sign: '≥' | '≤'
  readonly value: number
  /** It protects a known figure against regression, and is not a target. */
  readonly isGuard?: boolean
  /** The figure hardly depends on the machine, so a regression fails the command. */
  readonly isCount?: boolean
}

export const atLeast = (value: number): Bound => ({ sign: '≥', value })
export const atMost = (value: number): Bound => ({ sign: '≤', value })

// Times and rates differ by up to a third between runs. Counts vary only with batching and timers.
const TIME_MARGIN = 1.5
const COUNT_MARGIN = 1.25

const guard = (sign: Bound['sign'], value: number): Bound => ({
  sign,
  value: Number(value.toPrecision(3)),
  isGuard: true,
})

// Each takes its baseline from bench/README.md.
export const guardRate = (baseline: number): Bound => guard('≥', baseline / TIME_MARGIN)
export const guardTime = (baseline: number): Bound => guard('≤', baseline * TIME_MARGIN)
export const guardCount = (baseline: number): Bound => ({
  ...guard('≤', baseline * COUNT_MARGIN),
  isCount: true,
})

// WAL bytes a job of the in-place layout with a journal, enqueue and drain, measured on 2026-11-30:
// it was a prototype, and what a job writes hardly depends on the machine.
const IN_PLACE_WAL = 616 + 2_077
const LIMIT = 'a bare loop over the same statements'

export const GOALS: readonly Goal[] = [
  {
    what: 'drain, history kept',
    against: 'graphile-worker best',
    bound: atLeast(2),
    measure: ratio('drain', 'rate', 'graphile-worker'),
  },
  {
    what: 'drain, history kept',
    against: 'pg-boss best',
    bound: atLeast(1.4),
    measure: ratio('drain', 'rate', 'pg-boss'),
  },
  {
    what: 'drain, history kept',
    against: 'BullMQ, concurrency 100',
    bound: atLeast(3),
    measure: ratio('drain', 'rate', 'bullmq'),
  },
  {
    what: 'drain of realistic jobs',
    against: 'best PostgreSQL peer',
    bound: atLeast(2),
    measure: againstBest('drain realistic', 'postgres'),
  },
  {
    what: 'drain with keys',
    against: 'best PostgreSQL peer',
    bound: atLeast(2),
    measure: againstBest('drain keyed', 'postgres'),
  },
  {
    what: 'import and one enqueue, time',
    against: 'graphile-worker',
    bound: atMost(1),
    measure: ratio('start', 'ms', 'graphile-worker'),
  },
  {
    what: 'CPU per job, node + server',
    against: 'graphile-worker best',
    bound: atMost(0.75),
    measure: cpuRatio,
  },
  {
    what: 'drain with defaults',
    against: 'graphile-worker, concurrency 24',
    bound: atLeast(10),
    measure: defaultsRatio,
  },
  {
    what: 'enqueue, 50 concurrent',
    against: 'best PostgreSQL peer',
    bound: atLeast(10),
    measure: againstBest('in flight', 'postgres'),
  },
  {
    what: 'enqueue, 50 concurrent',
    against: 'BullMQ',
    bound: atLeast(1),
    measure: ratio('in flight', 'rate', 'bullmq'),
  },
  {
    what: 'enqueue one by one',
    against: 'best PostgreSQL peer',
    bound: guardRate(2_146 / 1_673),
    measure: againstBest('one by one', 'postgres'),
  },
  {
    what: 'enqueue in bulk',
    against: 'best peer',
    bound: atLeast(1.6),
    measure: againstBest('bulk', 'any'),
  },
  ...latencyGoals('p50', guardTime(4.4 / 4.5)),
  ...latencyGoals('p99', guardTime(5.7 / 5.9)),
  {
    what: 'WAL per job',
    against: `in-place layout, ${IN_PLACE_WAL} B`,
    bound: atMost(0.6),
    measure: walAgainst(IN_PLACE_WAL),
  },
  {
    what: 'the limit: drain',
    against: LIMIT,
    bound: atLeast(0.85),
    measure: ratio('drain', 'rate', 'bare-loop'),
  },
  {
    what: 'the limit: bulk',
    against: LIMIT,
    bound: atLeast(0.85),
    measure: ratio('bulk', 'rate', 'bare-loop'),
  },
  {
    what: 'the limit: latency p50',
    against: LIMIT,
    bound: atMost(1.3),
    measure: ratio('latency', 'p50', 'bare-loop'),
  },
  {
    what: 'idle worker, statements/s',
    against: '–',
    bound: guardCount(0.27),
    measure: own('idle', 'statements'),
  },
  {
    what: 'RSS while draining',
    against: 'leanest PostgreSQL peer',
    bound: atMost(1.2),
    measure: memoryRatio,
  },
]

function latencyGoals(figure: 'p50' | 'p99', apart: Bound): readonly Goal[] {
  const goal = (against: string, { own, mode }: Pick<Pair, 'own' | 'mode'>): Goal => ({
    what: own === 'apart' ? `latency ${figure}, worker apart` : `latency ${figure}`,
    against,
    bound: own === 'apart' ? apart : atMost(0.6),
    measure: ratio('latency', figure, { system: 'graphile-worker', mode, own }),
  })
  return [
    goal('graphile-worker, defaults', { own: 'prompt', mode: 'defaults' }),
    goal('graphile-worker, best', { own: 'prompt', mode: 'best' }),
    goal('graphile-worker, no local queue', { own: 'prompt', mode: 'prompt' }),
    goal('graphile-worker, no local queue', { own: 'apart', mode: 'prompt' }),
  ]
}

export type Verdict = 'met' | 'NOT MET' | 'guard holds' | 'REGRESSED' | 'not measured'

export function verdictOn(bound: Bound, measured: number | null): Verdict {
  if (measured === null) return 'not measured'
  const isMet = bound.sign === '≥' ? measured >= bound.value : measured <= bound.value
  if (bound.isGuard === true) return isMet ? 'guard holds' : 'REGRESSED'
  return isMet ? 'met' : 'NOT MET'
}

interface Measurement {
  readonly what: string
  readonly bound: Bound
  readonly measured: number | null
}

/** Fails the command if a guard on a count has regressed, and returns the failures. Times and rates are too noisy for that. */
export function enforceCountGuards(measurements: readonly Measurement[]): string[] {
  const failures = measurements
    .filter(
      ({ bound, measured }) => bound.isCount === true && verdictOn(bound, measured) === 'REGRESSED',
    )
    .map(
      ({ what, bound, measured }) =>
        `${what}: ${measured?.toPrecision(3)}, expected ${bound.sign} ${bound.value}`,
    )
  if (failures.length > 0) process.exitCode = 1
  return failures
}

/** Every goal, its measured value, and whether it is met. */
export function goalsText(samples: readonly Sample[]): string {
  const lines = GOALS.map(({ what, against, bound, measure }) => {
    const measured = measure(samples)
    const value = measured === null ? '–' : measured.toFixed(2)
    return [what, against, `${bound.sign} ${bound.value}`, value, verdictOn(bound, measured)]
  })
  return ['### Goals', '', ...markdown(['', 'against', 'goal', 'measured', ''], lines)].join('\n')
}
