import { queueFields } from '../../core/stored-queue.ts'
import type { Setting } from './chosen-options.ts'
import type { Definition } from './definition.ts'
import { kindFrom } from './kind.ts'
import { DEFAULT_QUEUE, derivedFrom, stampOptions } from './options.ts'
import type { Stamp, StampContext } from './options.ts'
import { storedFields } from './policy.ts'
import type { Settings, StampedOption } from './stamped-options.ts'
import { joinOptions } from './trace-context.ts'

// Computes the options of a job again when its input changes.

const SETTINGS_OF: Readonly<Record<StampedOption, readonly Setting[]>> = {
  queue: ['queue'],
  group: ['group'],
  cost: ['cost'],
  priority: ['priority'],
  retry: ['failures', 'crashes', 'backoff'],
  lease: ['leaseMs'],
  timeout: ['timeoutMs'],
  expires: ['expiresAfterMs', 'expiresAt'],
  keep: ['keepCompleted', 'keepCancelled', 'keepDead'],
}

const SETTINGS = Object.values(SETTINGS_OF).flat()

/** The stored options that hold settings. The others, such as hooks and the trace, do not depend on the input. */
const STORED_SETTINGS: ReadonlySet<string> = new Set([...SETTINGS, 'keep'])

export interface NewInput extends Pick<StampContext, 'queues'> {
  readonly definition: Definition
  /** As the schema returned it. */
  readonly parsed: unknown
}

/**
 * The stamp with the options that the kind computes from another input, except for the `kept` settings.
 * If that changes the queue, its defaults apply. Throws what `stampOptions` throws.
 */
export function recompute(stamp: Stamp, input: NewInput, kept: readonly Setting[]): Stamp {
  const { definition, parsed, queues } = input
  const old = settingsOf(stamp)
  const fresh = { ...declaredSettings(definition, parsed), ...pick(old, kept) }
  const computed = definition.derived.flatMap(({ option }) => SETTINGS_OF[option])
  const hasMoved = computed.includes('queue') && (fresh.queue ?? DEFAULT_QUEUE) !== old.queue
  const unchanged = SETTINGS.filter(
    (name) => !computed.includes(name) && (!hasMoved || name === 'group' || name === 'cost'),
  )
  const changed = SETTINGS.filter((name) => !unchanged.includes(name))
  const settings = { ...pick(old, unchanged), ...pick(fresh, changed) }
  const next = stampOf({ ...definition, settings, derived: [] }, { parsed, queues })
  const others = Object.entries(storedFields(stamp.policyText)).filter(
    ([name]) => !STORED_SETTINGS.has(name),
  )
  const policyText =
    others.length === 0
      ? next.policyText
      : joinOptions(next.policyText, JSON.stringify(Object.fromEntries(others)))
  return { ...next, delayMs: stamp.delayMs, at: stamp.at, policyText }
}

/** The settings in which a stamp differs from that of a call without options. */
export function overriddenSettings(stamp: Stamp, input: NewInput): readonly Setting[] {
  const [own, plain] = [settingsOf(stamp), settingsOf(stampOf(input.definition, input))]
  return SETTINGS.filter((name) => !isSame(own[name], plain[name]))
}

/** The options that are declared, and have another value in the stamp. */
export function unmetOptions(stamp: Stamp, declared: Settings): readonly string[] {
  const own = settingsOf(stamp)
  return Object.entries(SETTINGS_OF)
    .filter(([, names]) =>
      names.some((name) => name in declared && !isSame(own[name], declared[name])),
    )
    .map(([option]) => option)
}

export function settingNames(settings: Settings): readonly Setting[] {
  return SETTINGS.filter((name) => name in settings)
}

/** The constant and the computed settings of a kind. */
export function declaredSettings(definition: Definition, parsed: unknown): Settings {
  return { ...definition.settings, ...derivedFrom(definition, parsed) }
}

function stampOf(
  { hooks: _hooks, ...definition }: Definition,
  { parsed, queues }: Omit<NewInput, 'definition'>,
): Stamp {
  return stampOptions(kindFrom(definition), parsed, { options: {}, queues })
}

function settingsOf(stamp: Stamp): Settings {
  const { failures, crashes, backoff, leaseMs, timeoutMs, keep } = stamp.policy
  const { priority, expiresAfterMs, expiresAt } = stamp
  const { cost } = storedFields(stamp.policyText)
  return {
    ...queueFields(stamp.queue),
    cost: typeof cost === 'number' ? cost : 1,
    ...(crashes !== null && { crashes }),
    ...(timeoutMs !== null && { timeoutMs }),
    priority,
    failures,
    backoff,
    leaseMs,
    expiresAfterMs,
    expiresAt,
    keepCompleted: keep.completed,
    keepCancelled: keep.cancelled,
    keepDead: keep.dead,
  }
}

function pick(settings: Settings, names: readonly string[]): Settings {
  return Object.fromEntries(Object.entries(settings).filter(([name]) => names.includes(name)))
}

function isSame(a: unknown, b: unknown): boolean {
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return a === b
  return Object.entries(a).every(([name, value]) => Reflect.get(b, name) === value)
}
