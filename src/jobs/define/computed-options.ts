import { storedFields, withOptions } from '../../core/job-options.ts'
import { queueFields } from '../../core/stored-queue.ts'
import { chosenSettings } from './chosen-options.ts'
import type { Declaration } from './declaration.ts'
import { definitionFrom } from './definition.ts'
import type { Definition } from './definition.ts'
import { kindFrom } from './kind.ts'
import { DEFAULT_QUEUE, derivedFrom, stampOptions, storedSettings } from './options.ts'
import type { Stamp, StampContext } from './options.ts'
import { decodePolicy, DEFAULT_POLICY, hasDefaultRetry } from './policy.ts'
import { usesRecordScope, withRecordKeep } from './record-keep.ts'
import { SETTINGS, SETTINGS_OF } from './stamped-options.ts'
import type { Setting, Settings } from './stamped-options.ts'

// Computes the options of a job again when its input changes.

/** The stored options that hold settings. The others, such as hooks and the trace, do not depend on the input. */
const STORED_SETTINGS: ReadonlySet<string> = new Set([...SETTINGS, 'keep'])

export interface NewInput extends Pick<StampContext, 'queues'> {
  readonly definition: Definition
  /** As the schema returned it. */
  readonly parsed: unknown
}

export interface ComputedInput extends Omit<NewInput, 'parsed'> {
  /** What `declaredSettings` returned for the input. */
  readonly declared: Settings
}

/**
 * The stamp with the options that the kind computes from another input, except for the `kept` settings.
 * If that changes the queue, its defaults apply. Throws what `stampOptions` throws.
 */
export function recompute(stamp: Stamp, input: ComputedInput, kept: readonly Setting[]): Stamp {
  const { definition, declared, queues } = input
  const old = settingsOf(stamp)
  const named = { ...declared, ...pick(old, kept) }
  const fresh = usesRecordScope(definition.dedup)
    ? withRecordKeep(named, queues?.defaultsOf(named.queue ?? DEFAULT_QUEUE))
    : named
  const computed = new Set(definition.derived.flatMap(({ option }) => SETTINGS_OF[option]))
  const hasMoved = computed.has('queue') && (fresh.queue ?? DEFAULT_QUEUE) !== old.queue
  const unchanged = SETTINGS.filter(
    (name) => !computed.has(name) && (!hasMoved || name === 'group' || name === 'cost'),
  )
  const changed = SETTINGS.filter((name) => !unchanged.includes(name))
  return restamp(stamp, { ...pick(old, unchanged), ...pick(fresh, changed) }, queues)
}

export function withSettings(stamp: Stamp, settings: Settings): Stamp {
  return restamp(stamp, { ...settingsOf(stamp), ...settings }, undefined)
}

function restamp(stamp: Stamp, settings: Settings, queues: NewInput['queues']): Stamp {
  const next = stampOf(settings, queues)
  const others = Object.entries(storedFields(stamp.policyText)).filter(
    ([name]) => !STORED_SETTINGS.has(name),
  )
  const policyText = withOptions(next.policyText, Object.fromEntries(others))
  return { ...next, delayMs: stamp.delayMs, at: stamp.at, policyText }
}

/** The settings in which the stamp of an earlier release differs from that of a call without options. */
export function overriddenSettings(stamp: Stamp, input: NewInput): readonly Setting[] {
  const own = settingsOf(stamp)
  const fresh = stampOf(declaredSettings(input.definition, input.parsed), input.queues)
  // That release stored no default retry.
  const { failures, backoff } =
    hasDefaultRetry(fresh.policy) && !hasDefaultRetry(stamp.policy) ? DEFAULT_POLICY : fresh.policy
  const plain = { ...settingsOf(fresh), failures, backoff }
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

/** The computed options that another input would change, unless the job's call chose them. The expiry is not compared. */
export function outdatedOptions(stamp: Stamp, { definition, parsed }: NewInput): readonly string[] {
  return accidentalDifferences(stamp, derivedFrom(definition, parsed))
}

/** The same for any declared settings. */
export function accidentalDifferences(stamp: Stamp, declared: Settings): readonly string[] {
  const ignored = new Set([...chosenSettings(stamp.policyText), ...SETTINGS_OF.expires])
  const compared = SETTINGS.filter((name) => !ignored.has(name))
  return unmetOptions(stamp, pick(declared, compared))
}

// The function may read the clock.
const EXPIRY_TOLERANCE_MS = 1_000

/** Whether the kind computes different expiries from two inputs. */
export function hasOtherExpiry(definition: Definition, a: unknown, b: unknown): boolean {
  const expiryOf = (input: unknown): number => {
    const { expiresAt, expiresAfterMs } = derivedFrom(definition, input)
    return expiresAt ?? expiresAfterMs ?? Number.MAX_VALUE
  }
  return Math.abs(expiryOf(a) - expiryOf(b)) >= EXPIRY_TOLERANCE_MS
}

/** The stamp of a stored job, without its times. */
export function storedStamp(
  job: Pick<Stamp, 'queue' | 'priority'> & { readonly options: string | null },
): Stamp {
  const { queue, priority, options: policyText } = job
  const policy = decodePolicy(policyText)
  const times = { expiresAfterMs: null, expiresAt: null, delayMs: null, at: null }
  return { ...times, queue, priority, leaseMs: policy.leaseMs, policy, policyText }
}

export function declaresExpiry({ settings, computed }: Declaration): boolean {
  return 'expiresAt' in settings || computed.includes('expires')
}

export function settingNames(settings: Settings): readonly Setting[] {
  return SETTINGS.filter((name) => name in settings)
}

/** The constant and the computed settings of a kind. */
export function declaredSettings(definition: Definition, parsed: unknown): Settings {
  return { ...definition.settings, ...derivedFrom(definition, parsed) }
}

const PLAIN = definitionFrom('plain', {})

function stampOf(settings: Settings, queues: NewInput['queues']): Stamp {
  return stampOptions(kindFrom({ ...PLAIN, settings }), undefined, { options: {}, queues })
}

export function settingsOf(stamp: Stamp): Settings {
  const { priority, expiresAfterMs, expiresAt } = stamp
  const stored = storedSettings(stamp.policyText, stamp.policy)
  // A call may have chosen to have no group.
  const { queue, group } = queueFields(stamp.queue)
  return { queue, group, cost: 1, ...stored, priority, expiresAfterMs, expiresAt }
}

export function pick(settings: Settings, names: readonly string[]): Settings {
  return Object.fromEntries(Object.entries(settings).filter(([name]) => names.includes(name)))
}

function isSame(a: unknown, b: unknown): boolean {
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return a === b
  return Object.entries(a).every(([name, value]) => Reflect.get(b, name) === value)
}
