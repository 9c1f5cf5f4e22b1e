import { between, pick } from '../random.ts'
import type { Random } from '../random.ts'

/** A random handler, as data. Each name occurs once among all workflows: `7.2` is a part of `7`. */
export interface Plan {
  readonly name: string
  readonly parts: readonly Part[]
  /** The job gives up after its last part, and its parent continues without it. */
  readonly dies: boolean
}

export type Part = { readonly name: string } & (
  | { readonly type: Simple; readonly ms: number }
  | { readonly type: 'call'; readonly plan: Plan }
  | { readonly type: 'all' | 'call-many'; readonly plans: readonly Plan[] }
)

type Simple =
  | 'step'
  | 'transaction'
  | 'sleep'
  | 'signal'
  // A step and a transaction that throw after their effect, in every second run.
  | 'flaky-step'
  | 'flaky-transaction'
  // A step that always gives up. The handler catches that.
  | 'refusal'
  // A step that gives up in every second run. The job and its parents are dead until they are
  // retried manually.
  | 'outage'
  // A wait for a signal that is never sent.
  | 'timeout'
  // Of a step, a sleep and a signal.
  | 'race'
  // A child that ends only when it is cancelled with its parent.
  | 'orphan'

interface PlanPosition {
  readonly name: string
  readonly depth: number
  /** Below a `callMany`, which would count a child that died of an outage, and continue. */
  readonly isCounted: boolean
}

const MAX_DEPTH = 3

export function randomPlan(random: Random, name: string): Plan {
  return planAt(random, { name, depth: 0, isCounted: false })
}

function planAt(random: Random, position: PlanPosition, dies = false): Plan {
  const length = between(random, 1, MAX_DEPTH + 1 - position.depth)
  const parts = Array.from({ length }, (_none, index) =>
    partAt(random, { ...position, name: `${position.name}.${index}` }),
  )
  return { name: position.name, parts, dies }
}

function partAt(random: Random, { name, depth, isCounted }: PlanPosition): Part {
  const nested = MAX_DEPTH - depth
  const type = pick<Part['type']>(random, [
    ['step', 2],
    ['transaction', 3],
    ['sleep', 2],
    ['signal', 3],
    ['flaky-step', 1],
    ['flaky-transaction', 1],
    ['refusal', 1],
    ['outage', isCounted ? 0 : 1],
    ['timeout', 1],
    ['race', 2],
    ['orphan', 1],
    ['call', nested],
    ['all', nested],
    ['call-many', nested],
  ])
  const below = { depth: depth + 1, isCounted: isCounted || type === 'call-many' }
  const plan = (index: number): Plan =>
    planAt(random, { ...below, name: `${name}.${index}` }, type !== 'all' && random() < 0.15)
  if (type === 'call') return { name, type, plan: plan(0) }
  // Some waits end before the run is suspended, some in that moment, and most later.
  if (type !== 'all' && type !== 'call-many') return { name, type, ms: between(random, 0, 12) ** 2 }
  const length = type === 'all' ? between(random, 2, 3) : between(random, 0, 4)
  return { name, type, plans: Array.from({ length }, (_none, index) => plan(index)) }
}
