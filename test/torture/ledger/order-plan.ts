import { between, pick } from '../random.ts'
import type { Random } from '../random.ts'

export type Operation = 'card' | 'debit' | 'reserve' | 'pack' | 'ship' | 'undo'

/** `late`: the request takes effect after the timeout of its step. */
export type Fault = 'decline' | 'late' | `${'fail' | 'hang' | 'crash'} ${'before' | 'after'}`

/** The input of an order. */
export interface Order {
  readonly number: number
  /** What happens to the first requests of each operation. Later requests succeed. */
  readonly faults: Readonly<Record<Operation, readonly Fault[]>>
  /** How long the handler is busy outside of steps. */
  readonly busyMs: number
}

/** The failure limit of jobs and steps. */
export const MAX_FAILURES = 3

// A crash takes down all runs of a worker, so crashes are rare.
const FAULTS: readonly (readonly [Fault, number])[] = [
  ['decline', 30],
  ['fail before', 20],
  ['fail after', 20],
  ['late', 12],
  ['hang before', 8],
  ['hang after', 8],
  ['crash before', 0.2],
  ['crash after', 0.6],
]

export function randomOrder(random: Random, number: number): Order {
  function faults(probability: number): Fault[] {
    if (random() >= probability) return []
    const first = pick(random, FAULTS)
    const length = between(random, 1, MAX_FAILURES + 1)
    return Array.from({ length }, () => (random() < 0.6 ? first : pick(random, FAULTS)))
  }
  return {
    number,
    faults: {
      card: faults(0.6),
      debit: faults(0.2),
      reserve: faults(0.15),
      pack: faults(0.15),
      ship: faults(0.4),
      undo: faults(0.25),
    },
    busyMs: random() < 0.1 ? between(random, 20, 200) : 0,
  }
}
