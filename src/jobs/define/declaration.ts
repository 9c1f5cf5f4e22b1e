import type { DedupMode } from './dedup-options.ts'
import { declaresWorkflow } from './definition.ts'
import type { Definition } from './definition.ts'
import type { HookOption } from './hooks.ts'
import type { StoredLimits } from './limits.ts'
import type { MergeStrategy } from './merge-rule.ts'
import type { Settings, StampedOption } from './stamped-options.ts'

/** The part of a kind that can be stored as JSON. SQL functions read it, so it is part of the storage format. */
export interface Declaration {
  /** The constant options, without the defaults of the queue. */
  readonly settings: Settings
  /** The options that are functions of the input. `dedup` is the dedup key, or the key of an outbox. */
  readonly computed: readonly (StampedOption | 'dedup')[]
  /** `key` is absent if it is computed. */
  readonly dedup?: { readonly key?: string; readonly mode: DedupMode }
  readonly merge: MergeStrategy | 'function'
  readonly hooks: readonly DeclaredHook[]
  readonly limits?: StoredLimits
  readonly signals: readonly string[]
  /** The kind has signals or options for steps. */
  readonly isWorkflow: boolean
  readonly hasInput: boolean
  readonly outbox?: { readonly halts: boolean }
}

export interface DeclaredHook {
  readonly option: HookOption
  readonly kind: string
  readonly settings: Settings
}

export function declarationOf(definition: Definition, outbox?: Declaration['outbox']): Declaration {
  const { settings, derived, dedup, merge, hooks = [], limits } = definition
  const signals = [...definition.signals.keys()].toSorted()
  const computed = derived.map(({ option }) => option)
  return {
    settings,
    computed: typeof dedup?.key === 'function' ? [...computed, 'dedup'] : computed,
    ...(dedup !== null && {
      dedup: { ...(typeof dedup.key === 'string' && { key: dedup.key }), mode: dedup.mode },
    }),
    merge: typeof merge === 'function' ? 'function' : merge,
    hooks: hooks.map(({ option, definition: hook }) => ({
      option,
      kind: hook.name,
      settings: hook.settings,
    })),
    ...(limits !== undefined && { limits }),
    signals,
    isWorkflow: declaresWorkflow(definition),
    hasInput: definition.input !== null,
    ...(outbox !== undefined && { outbox }),
  }
}
