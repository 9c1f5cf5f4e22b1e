import { InvalidOptionError } from '../../../errors.ts'
import { BATCH_SIZE } from '../../source.ts'
import type { Redis, Script } from './connection.ts'
import { identifyQueue, listIds, readJobs } from './read-scripts.ts'
import type { StoredJob } from './read-scripts.ts'

/** A queue of BullMQ. */
export interface OldQueue {
  readonly name: string
  run<Input, Row>(script: Script<Input, Row>, input: Input): Promise<readonly Row[]>
  /** The jobs that have not ended, in the order in which they would run. In a large queue, one that changes its state meanwhile may be missing. */
  listIds(): Promise<readonly string[]>
  readJobs(ids: readonly string[]): Promise<readonly StoredJob[]>
}

export interface QueueOptions {
  /** The prefix of BullMQ's keys. */
  readonly fromSchema: string
  readonly only: readonly string[]
  readonly maxPayload: number
}

/** Throws `InvalidOptionError` if the prefix has no queues, or not one of `only`. */
export async function findQueues(
  redis: Redis,
  options: QueueOptions,
): Promise<{ readonly queues: readonly OldQueue[]; readonly warnings: readonly string[] }> {
  const { fromSchema: prefix, only } = options
  const all = await scanQueues(redis)
  const own = all.filter((each) => each.prefix === prefix)
  const others = all.filter((each) => each.prefix !== prefix)
  const isCluster = await redis.send<string>('INFO', 'cluster').then(
    (info) => info.includes('cluster_enabled:1'),
    // The user may lack this permission.
    () => false,
  )
  const missing = only.find((name) => !own.some((each) => each.name === name))
  if (own.length === 0 || missing !== undefined) {
    const found = `${all.length === 0 ? 'It has no queues of BullMQ 5 or 6 at all. Check the host and the database number' : `It has ${describe([...own, ...others])}`}.${isCluster ? ` ${ONE_NODE}` : ''}`
    throw own.length === 0
      ? new InvalidOptionError(
          '--from-prefix',
          prefix,
          `${redis.name} has no queue with this prefix. ${found}`,
        )
      : new InvalidOptionError(
          '--only',
          missing,
          `${redis.name} has no such queue with the prefix "${prefix}". ${found}`,
        )
  }
  const selected = own.filter(({ name }) => only.length === 0 || only.includes(name))
  const unseen = others.filter(({ name }) => only.length === 0 || only.includes(name))
  return {
    queues: selected.map(({ name }) => createQueue(redis, name, options)),
    warnings: [
      unseen.length > 0 && `Only --from-prefix moves these queues: ${describe(unseen)}.`,
      isCluster && ONE_NODE,
      selected.some(({ library }) => library?.startsWith('bullmq-pro')) &&
        'The groups of BullMQ Pro are not read. Their jobs stay, and are not counted.',
    ].filter((each) => each !== false),
  }
}

const ONE_NODE = 'This server is one node of a cluster. Run the command for each primary node.'

interface FoundQueue {
  readonly prefix: string
  readonly name: string
  readonly library?: string | undefined
}

// A prefix may contain colons; the name of a queue may not.
async function scanQueues(redis: Redis): Promise<readonly FoundQueue[]> {
  const keys = new Set<string>()
  let cursor = '0'
  do {
    const command = ['SCAN', cursor, 'MATCH', '*:*:meta', 'COUNT', String(PAGE_SIZE)]
    const [next, page] = await redis.send<[string, string[]]>(...command)
    for (const key of page) keys.add(key)
    cursor = next
  } while (cursor !== '0')
  const found: FoundQueue[] = []
  for (const key of [...keys].toSorted()) {
    const [, prefix = '', name = ''] = /^(.*):([^:]*):meta$/s.exec(key) ?? []
    const [row] = await redis.run(identifyQueue, `${prefix}:${name}:`, null)
    if (row !== undefined) found.push({ prefix, name, ...row })
  }
  return found
}

const MAX_NAMED_QUEUES = 30

function describe(queues: readonly FoundQueue[]): string {
  const named = queues.slice(0, MAX_NAMED_QUEUES)
  const groups = [...new Set(named.map(({ prefix }) => prefix))].map((prefix) => {
    const names = named.filter((each) => each.prefix === prefix).map(({ name }) => name)
    return `${names.join(', ')} (prefix "${prefix}")`
  })
  const more = queues.length - named.length
  return groups.join('; ') + (more > 0 ? `; and ${more} more` : '')
}

// Redis serves nobody else while it runs a command.
const PAGE_SIZE = 5_000

function createQueue(redis: Redis, name: string, options: QueueOptions): OldQueue {
  const run: OldQueue['run'] = (script, input) =>
    redis.run(script, `${options.fromSchema}:${name}:`, input)
  return {
    name,
    run,
    async listIds() {
      const pages: { readonly order: number; readonly ids: readonly string[] }[] = []
      for (let from = 0; ; from += PAGE_SIZE) {
        const found = await run(listIds, { from, to: from + PAGE_SIZE - 1 })
        pages.unshift(...found)
        if (found.every(({ ids }) => ids.length < PAGE_SIZE)) break
      }
      const sorted = pages.toSorted((a, b) => a.order - b.order)
      return [...new Set(sorted.flatMap(({ ids }) => ids.toReversed()))]
    },
    async readJobs(ids) {
      const jobs: StoredJob[] = []
      for (const batch of inBatches(ids))
        jobs.push(...(await run(readJobs, { ids: batch, maxBytes: options.maxPayload })))
      return jobs
    },
  }
}

export function inBatches(ids: readonly string[]): readonly (readonly string[])[] {
  return Array.from({ length: Math.ceil(ids.length / BATCH_SIZE) }, (_, index) =>
    ids.slice(index * BATCH_SIZE, (index + 1) * BATCH_SIZE),
  )
}
