import { withoutChosen } from '../jobs/define/chosen-options.ts'
import { unmetOptions, withSettings } from '../jobs/define/computed-options.ts'
import type { Declaration } from '../jobs/define/declaration.ts'
import type { Stamp } from '../jobs/define/options.ts'
import type { Settings } from '../jobs/define/stamped-options.ts'

// An imported job keeps the options that it had in the old queue. The report says where its kind declares others.

export interface Reconciled {
  readonly stamp: Stamp
  /** The attempts of the kind have replaced those of the old queue. */
  readonly hasKindsAttempts: boolean
  readonly notes: readonly string[]
}

/** For a kind of the module. `declared` includes the computed settings. */
export function reconcile(old: Stamp, declared: Settings): Reconciled {
  return applyAtMostOnce(old, declared, (unmet) =>
    unmet.length === 0 ? [] : [`keeps its old ${unmet.join(', ')} instead of its kind's`],
  )
}

/** Without a module, for a kind that workers have published. */
export function reconcilePublished(old: Stamp, declaration: Declaration): Reconciled {
  const { settings, computed, hooks, dedup } = declaration
  return applyAtMostOnce(old, settings, (unmet) => {
    const others = [...hooks.map(({ option }) => option), ...(dedup === undefined ? [] : ['dedup'])]
    const missing = [...new Set([...unmet, ...computed, ...others])]
    return missing.length === 0
      ? []
      : [`lacks what the workers declare for its kind: ${missing.join(', ')}. Pass the module`]
  })
}

// The old queues retry by default, and the handler of such a kind is not written for that.
function applyAtMostOnce(
  old: Stamp,
  declared: Settings,
  describe: (unmet: readonly string[]) => readonly string[],
): Reconciled {
  const unmarked = { ...old, policyText: withoutChosen(old.policyText) }
  const hasKindsAttempts = declared.crashes === 1 && declared.failures === 1
  const stamp =
    declared.crashes === 1
      ? withSettings(unmarked, { crashes: 1, ...(hasKindsAttempts && { failures: 1 }) })
      : unmarked
  const notes = describe(unmetOptions(stamp, declared))
  return { stamp, hasKindsAttempts, notes: hasKindsAttempts ? [AT_MOST_ONCE, ...notes] : notes }
}

const AT_MOST_ONCE = 'runs at most once in Millrace, as its kind declares'
