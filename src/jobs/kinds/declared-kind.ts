import type { RawOptions } from '../../core/options.ts'
import { typed } from '../../core/schema.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { InvalidOptionError } from '../../errors.ts'
import type { Declaration } from '../define/declaration.ts'
import { definitionFrom } from '../define/definition.ts'
import type { Definition } from '../define/definition.ts'
import { kindFrom } from '../define/kind.ts'
import type { JobKind } from '../define/kind.ts'
import { HALTING_RETRY } from '../define/policy.ts'
import { getDeclaration } from './kind-statements.ts'

/** The declaration that applies. Null if no worker has published the kind. */
export async function readDeclaration(runner: Runner, kind: string): Promise<Declaration | null> {
  const [row] = await runner.run(getDeclaration, { kind })
  return row === undefined ? null : decodeDeclaration(row.declaration)
}

export function decodeDeclaration(text: string): Declaration {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- written by `declarationOf`
  return JSON.parse(text) as Declaration
}

/** The inverse of `declarationOf`. It refuses each call that would need the code of the kind. */
export function declaredKind(name: string, declaration: Declaration): JobKind {
  return kindFrom({
    ...constantDefinition(name, declaration),
    checkCall: (options) => checkCall(name, declaration, options),
  })
}

/** The constant part of a declaration. The caller has to deal with what is computed. */
export function constantDefinition(name: string, declaration: Declaration): Definition {
  const { settings, dedup, merge, hooks, limits, signals, isWorkflow, hasInput } = declaration
  const input = typed<unknown>()
  const namesKeep = settings.keepCompleted !== undefined || declaration.computed.includes('keep')
  return {
    ...definitionFrom(name, hasInput ? { input } : {}),
    settings,
    dedup: dedup === undefined ? null : { key: dedup.key ?? (() => undefined), mode: dedup.mode },
    merge: merge === 'function' ? 'independent' : merge,
    signals: new Map(signals.map((signal) => [signal, input])),
    // `stampOptions` marks a kind with options for steps as a workflow.
    steps: isWorkflow ? { failures: 1 } : {},
    ...(limits !== undefined && { limits }),
    ...(dedup?.mode.type === 'record' && !namesKeep && { hasDefaultKeep: true }),
    ...(declaration.outbox?.halts === true && { defaultRetry: HALTING_RETRY }),
    ...(hooks.length > 0 && {
      hooks: hooks.map((hook) => ({
        option: hook.option,
        definition: { ...definitionFrom(hook.kind, { input }), settings: hook.settings },
      })),
    }),
  }
}

function checkCall(name: string, declaration: Declaration, options: RawOptions): void {
  if (declaration.outbox !== undefined) {
    const fix = 'it is an outbox, and a job would bypass the order of its keys. Use mill.send().'
    throw new InvalidOptionError('kind', name, fix)
  }
  const { dedup } = options
  if (declaration.merge === 'function' && (declaration.dedup ?? dedup) !== undefined) {
    const fix =
      'it merges duplicates with a function, which only its code can call. Enqueue it with the kind from defineJob().'
    throw new InvalidOptionError('kind', name, fix)
  }
  const key: unknown =
    typeof dedup === 'object' && dedup !== null ? Reflect.get(dedup, 'key') : dedup
  for (const option of declaration.computed) {
    if ((option === 'dedup' ? key : options[option]) !== undefined) continue
    const fix = `kind "${name}" computes it from the input, which only its code can do. Pass ${option === 'dedup' ? 'the dedup key' : option} with this call.`
    throw new InvalidOptionError(option, undefined, fix)
  }
}
