import { contenderName } from './contenders.ts'
import type { Contender } from './contenders.ts'
import { median } from '../median.ts'

/** One measurement of one contender. A figure that it does not have is null. */
export interface Sample {
  readonly phase: Phase
  readonly contender: string
  readonly figures: Figures
}

export type Phase =
  | 'one by one'
  | 'in flight'
  | 'bulk'
  | 'drain'
  | 'drain realistic'
  | 'drain keyed'
  | 'drain lean'
  | 'drain defaults'
  | 'latency'
  | 'steady'
  | 'backlog'
  | 'snapshot'
  | 'idle'
  | 'start'
  | 'lock'
  | 'test'
  | 'crash case'

/** Rates are in jobs per second, waits in milliseconds, and CPU time in microseconds per job. */
export type Figure =
  | 'rate'
  | 'ms'
  | 'p50'
  | 'p99'
  | 'early'
  | 'late'
  | 'backlog'
  | 'missing'
  | 'nodeMicros'
  | 'serverMicros'
  | 'walBytes'
  | 'dead'
  | 'rssBytes'
  | 'statements'

export type Figures = Readonly<Partial<Record<Figure, number | null>>>

interface Selector {
  readonly phase: Phase
  readonly contender: Contender | string
}

/** The value of each round. */
export function valuesOf(
  samples: readonly Sample[],
  { phase, contender }: Selector,
  figure: Figure,
): readonly number[] {
  const name = typeof contender === 'string' ? contender : contenderName(contender)
  return samples
    .filter((sample) => sample.phase === phase && sample.contender === name)
    .flatMap(({ figures }) => figures[figure] ?? [])
}

/** The median of the measured values, or null if there are none. */
export function medianOf(
  samples: readonly Sample[],
  selector: Selector,
  figure: Figure,
): number | null {
  const values = valuesOf(samples, selector, figure)
  return values.length === 0 ? null : median(values)
}

/** The contenders that were measured in a phase, in the order of their first turn. */
export function contendersIn(samples: readonly Sample[], phase: Phase): readonly string[] {
  const names = samples.filter((sample) => sample.phase === phase)
  return [...new Set(names.map(({ contender }) => contender))]
}
