import { checkDuration } from '../../core/time/duration.ts'
import type { Duration } from '../../core/time/duration.ts'
import { checkKey, checkOptions } from '../../core/names.ts'
import type { RawOptions } from '../../core/names.ts'
import type { OneOf } from '../../core/one-of.ts'
import { InvalidOptionError } from '../../errors.ts'

/**
 * A dedup key, or a function of the parsed input that returns one. If it returns undefined, the job has no key.
 */
export type DedupKey<In> = string | ((input: In) => string | undefined)

/**
 * When two jobs of a kind are duplicates. Each kind has its own keys.
 *
 * - a key alone, or `scope: 'pending'`: if a job with the key is waiting, `enqueue` updates it (see
 *   `merge`) and creates no other;
 * - `scope: 'live'`: a running job counts too. `enqueue` then changes nothing and returns its id.
 *   With `rerun: true` it creates a job that waits, and runs once after the current run;
 * - `scope: 'record'`: a job in any state counts, until retention deletes its record. `enqueue` changes
 *   nothing and returns its id. It cannot be combined with `merge`;
 * - `throttle`: at most one job per key within this duration;
 * - `debounce`: the job runs when there has been no call for this long, with the last input, and at the
 *   latest `atMost` after the first call. It never runs before the `delay` or `at` of the last call.
 *
 * @example
 * defineJob('index', { input: typed<{ document: string }>(), dedup: ({ document }) => document })
 * defineJob('save', { input: typed<{ id: string }>(), dedup: { key: ({ id }) => id, debounce: '2s' } })
 */
export type Dedup<In> =
  | DedupKey<In>
  | OneOf<
      | { key: DedupKey<In>; scope?: 'pending' | undefined }
      | { key: DedupKey<In>; scope: 'live'; rerun?: boolean | undefined }
      | { key: DedupKey<In>; scope: 'record' }
      | { key: DedupKey<In>; throttle: Duration }
      | { key: DedupKey<In>; debounce: Duration; atMost?: Duration | undefined }
    >

/** The validated `dedup` option, without the key. */
export type DedupMode =
  | { readonly type: 'pending' }
  | { readonly type: 'live'; readonly rerun: boolean }
  | { readonly type: 'record' }
  | { readonly type: 'throttle'; readonly windowMs: number }
  | { readonly type: 'debounce'; readonly windowMs: number; readonly atMostMs: number | null }

/** The `dedup` option of a kind, validated. */
export interface DedupRule {
  readonly key: string | ((input: unknown) => unknown)
  readonly mode: DedupMode
}

/** The mode of a key that is passed to `enqueue` when the kind has no `dedup`. */
export const PENDING: DedupMode = { type: 'pending' }

/** Checks the `dedup` option of a kind. Throws `InvalidOptionError` or `InvalidNameError`. */
export function readDedup(value: unknown): DedupRule {
  if (isKeySource(value)) return { key: keySource(value), mode: PENDING }
  const options = checkOptions('dedup', value, [
    'key',
    'scope',
    'rerun',
    'throttle',
    'debounce',
    'atMost',
  ])
  if (!isKeySource(options['key'])) {
    throw new InvalidOptionError(
      'dedup.key',
      options['key'],
      'pass a string, or a function of the input',
    )
  }
  return { key: keySource(options['key']), mode: readMode(options) }
}

/** The key of one job: from the call, or else from the kind. Null: it has none. */
export function keyOf(rule: DedupRule | null, input: unknown, call: unknown): string | null {
  if (call !== undefined) return checkKey('dedup key', call)
  if (rule === null) return null
  const key = typeof rule.key === 'string' ? rule.key : rule.key(input)
  return key === undefined ? null : checkKey('dedup key', key)
}

function readMode(options: RawOptions): DedupMode {
  const { scope, rerun, throttle, debounce, atMost } = options
  const modes = [scope, throttle, debounce].filter((mode) => mode !== undefined)
  if (modes.length > 1) {
    throw new InvalidOptionError('dedup', options, 'pass only one of scope, throttle and debounce')
  }
  if (rerun !== undefined && scope !== 'live') {
    throw new InvalidOptionError('dedup.rerun', rerun, "it requires scope: 'live'")
  }
  if (atMost !== undefined && debounce === undefined) {
    throw new InvalidOptionError('dedup.atMost', atMost, 'it requires debounce')
  }
  if (throttle !== undefined) {
    return { type: 'throttle', windowMs: checkDuration('dedup.throttle', throttle) }
  }
  if (debounce !== undefined) {
    return {
      type: 'debounce',
      windowMs: checkDuration('dedup.debounce', debounce),
      atMostMs: atMost === undefined ? null : checkDuration('dedup.atMost', atMost),
    }
  }
  return readScope(scope, rerun)
}

function readScope(scope: unknown, rerun: unknown): DedupMode {
  if (scope === undefined || scope === 'pending') return PENDING
  if (scope === 'record') return { type: 'record' }
  if (scope !== 'live') {
    throw new InvalidOptionError('dedup.scope', scope, "pass 'pending', 'live' or 'record'")
  }
  if (rerun !== undefined && typeof rerun !== 'boolean') {
    throw new InvalidOptionError('dedup.rerun', rerun, 'pass true or false')
  }
  return { type: 'live', rerun: rerun === true }
}

function isKeySource(value: unknown): value is DedupRule['key'] {
  return typeof value === 'string' || typeof value === 'function'
}

function keySource(source: DedupRule['key']): DedupRule['key'] {
  return typeof source === 'string' ? checkKey('dedup key', source) : source
}
