import type { Duration } from '../../core/time/duration.ts'
import { leaseMilliseconds } from '../../core/time/duration.ts'
import { checkOptions } from '../../core/names.ts'
import { InvalidOptionError, UnknownKindError } from '../../errors.ts'
import { definitionOf } from '../../jobs/define/definition.ts'
import type { JobKind } from '../../jobs/define/kind.ts'
import { namesOf, queuesOf } from '../options.ts'
import { servedQueues } from '../claim/queues/served-queues.ts'
import type { ServedQueues } from '../claim/queues/served-queues.ts'

/** Which jobs to claim, and for how long. */
export interface ClaimOptions<Kinds extends readonly JobKind[]> {
  /** Only jobs of these kinds. */
  kinds: Kinds
  /**
   * Queues to claim from: names or patterns, as for a worker: `['mail', 'tenant-*']`, or `'all'`.
   * Default: the queues that the kinds name, and `default` for kinds that name none.
   */
  queues?: 'all' | readonly string[] | undefined
  /** At most this many jobs, up to 500. 0 or less claims none. Default 1. */
  limit?: number | undefined
  /**
   * How long no other worker takes these jobs. At most 24 days. Default: the `lease` of each job.
   */
  lease?: Duration | undefined
  /**
   * True: once the lease has ended, all methods of the handle return false. Default: the job can
   * still be completed, retried and so on, until another worker takes it.
   */
  strict?: boolean | undefined
}

/** The options, validated and with defaults. */
export interface CheckedClaim {
  readonly kinds: ReadonlyMap<string, JobKind>
  readonly served: ServedQueues
  readonly limit: number
  readonly leaseMs: number | null
  readonly isStrict: boolean
}

const OPTIONS = ['kinds', 'queues', 'limit', 'lease', 'strict']
const LARGEST_LIMIT = 500
const LONGEST_LEASE = 24 * 86_400_000

/** Throws `InvalidOptionError`, `InvalidNameError` or `UnknownKindError`. */
export function checkClaim(options: ClaimOptions<readonly JobKind[]>): CheckedClaim {
  const given = checkOptions('claim()', options, OPTIONS)
  const { queues, lease } = options
  const kinds = kindsOf(given['kinds'])
  return {
    kinds,
    served: servedQueues(queues === undefined ? queuesOf(kinds.values()) : textsOf(queues)),
    limit: limitOf(given['limit']),
    leaseMs: lease === undefined ? null : leaseMilliseconds('lease', lease, { max: LONGEST_LEASE }),
    isStrict: strictOf(given['strict']),
  }
}

function kindsOf(given: unknown): ReadonlyMap<string, JobKind> {
  const kinds = new Map<string, JobKind>()
  for (const kind of listOf<JobKind>('kinds', given)) {
    const { name } = definitionOf(kind)
    if (kinds.has(name)) throw new UnknownKindError(name, 'is there twice. Name each kind once.')
    kinds.set(name, kind)
  }
  if (kinds.size === 0) throw new InvalidOptionError('kinds', given, 'name at least one kind.')
  return kinds
}

function textsOf(queues: unknown): readonly string[] {
  return queues === 'all' ? ['*'] : namesOf(listOf<string>('queues', queues))
}

function listOf<T>(option: string, given: unknown): readonly T[] {
  if (Array.isArray(given)) return given
  throw new InvalidOptionError(option, given, 'pass a list.')
}

function limitOf(limit: unknown = 1): number {
  if (typeof limit === 'number' && Number.isInteger(limit) && limit <= LARGEST_LIMIT) return limit
  throw new InvalidOptionError('limit', limit, `pass a whole number up to ${LARGEST_LIMIT}.`)
}

function strictOf(strict: unknown = false): boolean {
  if (typeof strict === 'boolean') return strict
  throw new InvalidOptionError('strict', strict, 'pass true or false.')
}
