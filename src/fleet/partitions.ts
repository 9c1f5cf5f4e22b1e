import { createHash } from 'node:crypto'
import { checkInteger, checkOptions } from '../core/options.ts'
import { createEngine } from '../database/connect.ts'
import type { Database } from '../database/connect.ts'
import type { Engine } from '../database/database.ts'
import { createNamespace } from '../database/namespace.ts'
import { InvalidOptionError } from '../errors.ts'
import type { FleetMember, FleetMembers } from './fleet.ts'

/** Options for `partitions`. */
export interface PartitionsOptions extends Pick<FleetMember, 'listenUrl'> {
  /** The name of the schemas and members, before the number. Default: `'millrace'`. */
  schema?: string | undefined
}

/** The schemas of one call of `partitions`, in order. They are also the names of its members. */
export type Partitions = readonly string[]

// A symbol survives spreading, and the CLI may be another copy of this package than the fleet's module imports.
const PARTITIONS = Symbol.for('millrace.partitions')

/**
 * Returns `count` members (1 to 256) in one database, named like their schemas: `millrace_0`,
 * `millrace_1` and so on. `fleet.for(key)` chooses among them. The count cannot be changed later.
 * Throws `InvalidOptionError`.
 *
 * @example
 * ```ts
 * import { openFleet, partitions } from 'millrace'
 *
 * await using fleet = await openFleet({ members: partitions({ env: 'COORDINATOR_URL' }, 16) })
 * const partition = await fleet.for('acme')
 * await partition.enqueue(welcome, { userId: 'ada' })
 * ```
 */
export function partitions(
  database: Database,
  count: number,
  options: PartitionsOptions = {},
): FleetMembers {
  checkOptions('partitions()', options, ['schema', 'listenUrl'])
  const length = checkInteger('count', count, {
    min: 1,
    max: 256,
    advice: 'expected an integer from 1 to 256.',
  })
  const { schema = 'millrace' } = options
  if (typeof schema !== 'string' || schema.trim() === '')
    throw new InvalidOptionError('schema', schema, "expected a name, such as 'jobs'.")
  const names = Array.from({ length }, (_, index) => `${schema}_${index}`)
  return Object.fromEntries(
    names.map((name) => [name, { ...options, database, schema: name, [PARTITIONS]: names }]),
  )
}

export function partitionsOf(member: FleetMember): Partitions | undefined {
  return Reflect.get(member, PARTITIONS)
}

/** The name of the member for `key`. Stored jobs depend on this mapping, so it must never change. */
export function partitionFor(sets: readonly Partitions[], key: unknown): string | undefined {
  const [names] = sets
  if (names === undefined || sets.length > 1) {
    const rule = `it needs members from one call of partitions(), and this fleet has ${sets.length}. Use fleet.get(name).`
    throw new InvalidOptionError('fleet.for()', key, rule)
  }
  if (typeof key === 'string' ? key === '' : typeof key !== 'bigint' && !Number.isSafeInteger(key))
    throw new InvalidOptionError(
      'key',
      key,
      "expected a non-empty string or an integer, such as the tenant's id.",
    )
  return names[createHash('sha256').update(String(key)).digest().readUInt32BE() % names.length]
}

/** Throws `InvalidOptionError` if the member is a partition, and its database stores another count. */
export async function checkPartitionCount(
  member: FleetMember & { readonly partitions?: Partitions | undefined },
  shared?: Engine,
  { stores = false }: { readonly stores?: boolean } = {},
): Promise<void> {
  if (member.partitions === undefined) return
  const { requireStoredCount } = await import('../database/migrate/partition-count.ts')
  const engine = shared ?? (await createEngine(member.database))
  try {
    // Connecting would create a missing directory.
    if (shared === undefined && engine.isSingleConnection) return
    const namespace = createNamespace(member.schema, member.prefix)
    await requireStoredCount(engine, member.partitions, { namespace, stores })
  } finally {
    if (shared === undefined) await engine.close()
  }
}
