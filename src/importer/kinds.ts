import type { OutboxDefinition } from '../core/contracts/message-producer.ts'
import { typed } from '../core/schema.ts'
import { InvalidOptionError } from '../errors.ts'
import type { Declaration } from '../jobs/define/declaration.ts'
import { definition } from '../jobs/define/definition.ts'
import { defineJob } from '../jobs/define/kind.ts'
import type { JobKind } from '../jobs/define/kind.ts'
import { isOutbox, outboxSource } from '../outbox/outbox.ts'
import { handledKindsOf } from '../worker/handlers.ts'
import { UNNAMED } from './source.ts'
import type { OldWork } from './source.ts'

/** The kind that an old job gets. */
export interface NewKind {
  readonly kind: JobKind
  /** Set if the kind is that of an outbox. */
  readonly halts?: boolean | undefined
}

export type Kinds = ReadonlyMap<string, NewKind>

/** The kinds and outboxes that a module exports, also in an object or an array, as CommonJS does. */
export function findKinds(path: string, exported: object): Kinds {
  const kinds = new Map<string, NewKind>()
  const values: readonly unknown[] = Object.values(exported)
  for (const value of values.flatMap((each) => [each, ...Object.values(each ?? {})])) {
    if (!isDefinition(value)) continue
    const found = isKind(value) ? { kind: value } : outboxSource(value)
    if ((kinds.get(value.name) ?? found).kind !== found.kind) {
      const text = `it exports two kinds named "${value.name}". Export one of them.`
      throw new InvalidOptionError('module', path, text)
    }
    kinds.set(value.name, found)
  }
  return kinds
}

/** Throws if there are none. */
export function exportedKinds(path: string, exported: object): Kinds {
  const kinds = findKinds(path, exported)
  if (kinds.size > 0) return kinds
  throw new InvalidOptionError(
    'module',
    path,
    "it exports no kinds. Export them: export const welcome = defineJob('welcome', { … })",
  )
}

/** The kinds of what `defineHandlers` returned. */
export function handledKinds(handlers: readonly object[]): Kinds {
  return new Map(handlers.flatMap((each) => [...handledKindsOf(each)]))
}

export interface Naming {
  /** Undefined: every name is a kind that takes any input, unless workers have published that it takes none. */
  readonly kinds: Kinds | undefined
  /** The declarations that workers have published, by kind. */
  readonly published?: ReadonlyMap<string, Declaration>
  /** Names of kinds by old name. */
  readonly renamed: ReadonlyMap<string, string>
}

/** Returns the kind of a job or a schedule, or why there is none. Throws `InvalidNameError`. */
export function findKind(
  { from, jobName }: OldWork,
  { kinds, published, renamed }: Naming,
): NewKind | string {
  const ofJob = jobName === undefined ? undefined : renamed.get(`${from}/${jobName}`)
  const mapped = ofJob ?? renamed.get(from)
  const name = mapped ?? (jobName === UNNAMED ? undefined : jobName) ?? from
  if (kinds === undefined) {
    const hasInput = published?.get(name)?.hasInput ?? true
    return { kind: hasInput ? defineJob(name, { input: typed<unknown>() }) : defineJob(name) }
  }
  return (
    kinds.get(name) ??
    kinds.get(mapped ?? from) ??
    `the module exports no kind "${name}". Export it, or choose another with --kind`
  )
}

function isDefinition(value: unknown): value is JobKind | OutboxDefinition {
  return isKind(value) || isOutbox(value)
}

function isKind(value: unknown): value is JobKind {
  return typeof value === 'object' && value !== null && definition in value
}
