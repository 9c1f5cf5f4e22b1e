import { checkBoolean, checkInteger, checkOptions } from '../../core/options.ts'
import type { DurationInput } from '../../core/time/duration.ts'
import { checkLeaseDuration } from '../../core/time/duration.ts'
import { InvalidOptionError, UnknownKindError } from '../../errors.ts'
import { definitionOf } from '../../jobs/define/definition.ts'
import type { JobKind } from '../../jobs/define/kind.ts'
import { namesOf, queuesOf } from '../options.ts'
import { servedQueues } from '../claim/discovery/served-queues.ts'
import type { ServedQueues } from '../claim/discovery/served-queues.ts'

/** Options for `mill.claim`: which jobs to claim, and for how long. */
export interface ClaimOptions<Kinds extends readonly JobKind[]> {
  /** The kinds to claim. */
  kinds: Kinds
  /**
   * Queues to claim from: names or patterns, as for a worker: `['mail', 'tenant-*']`, or `'all'`.
   * Default: the queues that the kinds name, and `default` for kinds that name none.
   */
  queues?: 'all' | readonly string[] | undefined
  /**
   * The maximum number of jobs to claim, up to 500. A value of 0 or less claims none. Default: 1.
   */
  limit?: number | undefined
  /** How long the jobs are reserved for you. At most 24 days. Default: the `lease` of each job. */
  lease?: DurationInput | undefined
  /**
   * If `true`, all methods of the handle return `false` once the lease has expired. Default:
   * `false`, so you can still complete or retry the job until a worker or a later claim recovers it.
   */
  strict?: boolean | undefined
}

/** The options, validated and with defaults. */
export interface CheckedClaim {
  readonly kinds: ReadonlyMap<string, JobKind>
  /** Names and patterns. */
  readonly queues: readonly string[]
  readonly served: ServedQueues
  readonly limit: number
  readonly leaseMs: number | null
  readonly isStrict: boolean
}

const OPTIONS = ['kinds', 'queues', 'limit', 'lease', 'strict']
const MAX_LIMIT = 500
const MAX_LEASE_MS = 24 * 86_400_000

/** Throws `InvalidOptionError`, `InvalidNameError` or `UnknownKindError`. */
export function checkClaim(options: ClaimOptions<readonly JobKind[]>): CheckedClaim {
  const raw = checkOptions('claim()', options, OPTIONS)
  const { queues, lease } = options
  const kinds = kindsOf(raw['kinds'])
  const patterns = queues === undefined ? queuesOf(kinds.values()) : queuePatternsOf(queues)
  return {
    kinds,
    queues: patterns,
    served: servedQueues(patterns),
    limit: claimSizeOf(raw['limit']),
    leaseMs: lease === undefined ? null : checkLeaseDuration('lease', lease, { max: MAX_LEASE_MS }),
    isStrict: strictOf(raw['strict']),
  }
}

function kindsOf(raw: unknown): ReadonlyMap<string, JobKind> {
  const kinds = new Map<string, JobKind>()
  for (const kind of checkArray<JobKind>('kinds', raw)) {
    const { name } = definitionOf(kind)
    if (kinds.has(name)) throw new UnknownKindError(name, 'is listed twice. Name each kind once.')
    kinds.set(name, kind)
  }
  if (kinds.size === 0) throw new InvalidOptionError('kinds', raw, 'name at least one kind.')
  return kinds
}

function queuePatternsOf(queues: unknown): readonly string[] {
  return queues === 'all' ? ['*'] : namesOf(checkArray<string>('queues', queues))
}

function checkArray<T>(option: string, raw: unknown): readonly T[] {
  if (Array.isArray(raw)) return raw
  throw new InvalidOptionError(option, raw, 'pass an array.')
}

function claimSizeOf(limit: unknown = 1): number {
  const advice = `pass an integer of at most ${MAX_LIMIT}.`
  return checkInteger('limit', limit, { max: MAX_LIMIT, advice })
}

function strictOf(strict: unknown = false): boolean {
  return checkBoolean('strict', strict)
}
