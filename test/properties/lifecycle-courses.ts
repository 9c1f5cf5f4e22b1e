import type { NewJob } from './lifecycle-enqueue.ts'
import type { CompletedAction } from './lifecycle-follow.ts'
import type { KindName } from './lifecycle-kinds.ts'

/**
 * What a mill does in one statement: an act, or what goes with an act in a statement of its own.
 *
 * - `sweep`: an enqueue with a key moves an expired job that holds its slot, whatever its outcome;
 * - `look`: jobs that waited for a run of their key are due when none is running.
 */
export type Step =
  | { readonly step: 'action'; readonly done: CompletedAction }
  | { readonly step: 'sweep'; readonly newJob: NewJob }
  | { readonly step: 'poll' }

export type Interleaving = readonly Step[]

const POLL: Step = { step: 'poll' }

/**
 * The courses that acts may have taken which were done at once: as if one came after the other, but
 * for what goes in a statement of its own, since the other act may come between the two. Each ends
 * with a look, as workers look each second.
 */
export function interleavingsOf(actions: readonly CompletedAction[]): readonly Interleaving[] {
  const [one, other] = actions
  if (one === undefined) return []
  if (other === undefined) return [[stepOf(one), POLL]]
  return [
    { first: one, second: other },
    { first: other, second: one },
  ].flatMap(({ first, second }) =>
    sweepsBefore(actions).flatMap((sweeps) =>
      pollsAfter(first).map((polls) => [...sweeps, stepOf(first), ...polls, stepOf(second), POLL]),
    ),
  )
}

function stepOf(done: CompletedAction): Step {
  return { step: 'action', done }
}

/**
 * An enqueue that finds its slot taken again starts over (its write is guarded by the row it looked at),
 * and what it swept stays swept: so it may be that the sweeps come before both acts.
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

/**
 * After a run has ended, a second statement looks for jobs that waited for it. An act that comes
 * in between may claim the job that just returned, or another one of its key: then they go on waiting,
 * for the new run.
 */
function pollsAfter({ action }: CompletedAction): readonly Interleaving[] {
  const endsRun = action.do === 'settle' || (action.do === 'cancel' && action.force)
  return endsRun ? [[], [POLL]] : [[]]
}
