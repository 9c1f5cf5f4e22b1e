import type { NewJob } from './lifecycle-enqueue.ts'
import type { CompletedAction } from './lifecycle-apply.ts'
import type { KindName } from './lifecycle-kinds.ts'

/**
 * What a mill does in one statement: an action, or a separate statement that belongs to one.
 * `sweep`: a keyed enqueue may end an expired job that holds its slot, whatever its outcome.
 */
export type Step =
  | { readonly step: 'action'; readonly done: CompletedAction }
  | { readonly step: 'sweep'; readonly newJob: NewJob }

export type Interleaving = readonly Step[]

/**
 * The possible interleavings of concurrent actions: either order, and the other action may come
 * between an action and its separate statement.
 */
export function interleavingsOf(actions: readonly CompletedAction[]): readonly Interleaving[] {
  const [one, other] = actions
  if (one === undefined) return []
  if (other === undefined) return stepsOf(one)
  return [
    { first: one, second: other },
    { first: other, second: one },
  ].flatMap(({ first, second }) =>
    sweepsBefore(actions).flatMap((sweeps) =>
      stepsOf(first).flatMap((before) =>
        stepsOf(second).map((after) => [...sweeps, ...before, ...after]),
      ),
    ),
  )
}

/** An enqueue tries to insert first, unless the client has recently found the key taken. Only the insert sweeps. */
function stepsOf(done: CompletedAction): readonly Interleaving[] {
  const { action } = done
  const step: Step = { step: 'action', done }
  if (action.do !== 'enqueue' || !INSERTING_FIRST.has(action.newJob.kind)) return [[step]]
  return [[{ step: 'sweep', newJob: action.newJob }, step], [step]]
}

const INSERTING_FIRST: ReadonlySet<KindName> = new Set(['folds', 'debounced'])

/**
 * An enqueue that finds its slot taken again starts over (its write is guarded by the row that it
 * read), but its sweep remains. So the sweeps may come before both actions.
 */
function sweepsBefore(actions: readonly CompletedAction[]): readonly Interleaving[] {
  const sweeps = actions.flatMap(({ action }): Interleaving =>
    action.do === 'enqueue' && SWEEPING.has(action.newJob.kind)
      ? [{ step: 'sweep', newJob: action.newJob }]
      : [],
  )
  return sweeps.length === 0 ? [[]] : [[], sweeps]
}

const SWEEPING: ReadonlySet<KindName> = new Set(['folds', 'debounced', 'live', 'rerun'])
