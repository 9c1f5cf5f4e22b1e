import {
  literalPrefixOf,
  isPattern,
  unescapeQueueName,
  createQueueMatcher,
} from '../../../core/queue-patterns.ts'
import { hasGroup, queueOf, storedText } from '../../../core/stored-queue.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'

/**
 * The queues that a worker claims from. If they are few names, each claim probes all of them.
 * Otherwise the worker first finds out which of them have due jobs (`queue-finder.ts`).
 */
export interface ServedQueues {
  /** The queues that each claim probes; null if the worker first finds those with due jobs. */
  readonly names: readonly string[] | null
  /** A search reads the queues and groups whose stored names have one of these prefixes. */
  readonly prefixes: readonly string[]
  /** A worker serves all groups of its queues. */
  has(queue: StoredQueue): boolean
}

/** How many runs a queue may have at once, for queues with a cap. */
export type QueueCaps = Pick<ReadonlyMap<string, number>, 'get' | 'size'>

// A claim reads each priority of each queue. With more queues it is faster to find those with due jobs first.
const MAX_NAMED_QUEUES = 32
const MAX_PREFIXES = 32

/** Reads the names and patterns of the option `queues`. */
export function servedQueues(entries: readonly string[]): ServedQueues {
  const patterns = entries.filter(isPattern).map(createQueueMatcher)
  const names = new Set(entries.filter((entry) => !isPattern(entry)).map(unescapeQueueName))
  const areFew = patterns.length === 0 && names.size <= MAX_NAMED_QUEUES
  const matches = (queue: string): boolean =>
    names.has(queue) || patterns.some((each) => each(queue))
  return {
    names: areFew ? [...names] : null,
    prefixes: prefixesOf(entries),
    // A queue of an earlier release may have the separator in its name.
    has: (stored) =>
      matches(queueOf(stored)) || (hasGroup(stored) && names.has(storedText(stored))),
  }
}

/** The jobs that a worker claims, according to its heartbeat. */
export interface ServedJobs {
  /** A paused worker reports no queues. */
  readonly isPaused: boolean
  serves(queue: StoredQueue): boolean
  handles(kind: string): boolean
  claims(queue: StoredQueue, kind: string): boolean
}

export function servedJobs(queues: readonly string[], kinds: readonly string[]): ServedJobs {
  const served = servedQueues(queues)
  const handled = new Set(kinds)
  return {
    isPaused: queues.length === 0,
    serves: served.has,
    handles: (kind) => handled.has(kind),
    claims: (queue, kind) => handled.has(kind) && served.has(queue),
  }
}

/**
 * A cap for a queue's name takes precedence over that of a pattern, and the first pattern over
 * later ones.
 */
export function queueCapsOf(entries: ReadonlyMap<string, number | null>): QueueCaps {
  const patterns: { matches: (queue: string) => boolean; cap: number }[] = []
  const caps = new Map<string, number>()
  for (const [entry, cap] of entries) {
    if (cap === null) continue
    if (isPattern(entry)) patterns.push({ matches: createQueueMatcher(entry), cap })
    else caps.set(unescapeQueueName(entry), cap)
  }
  return {
    size: caps.size + patterns.length,
    get: (queue) => caps.get(queue) ?? patterns.find(({ matches }) => matches(queue))?.cap,
  }
}

/**
 * Omits prefixes that start with another one. If there are still too many, returns their common
 * prefix.
 */
function prefixesOf(entries: readonly string[]): readonly string[] {
  const sorted = [...new Set(entries.map(literalPrefixOf))].toSorted()
  const disjoint: string[] = []
  for (const each of sorted) {
    const last = disjoint.at(-1)
    if (last === undefined || !each.startsWith(last)) disjoint.push(each)
  }
  if (disjoint.length <= MAX_PREFIXES) return disjoint
  return [commonPrefix(disjoint[0] ?? '', disjoint.at(-1) ?? '')]
}

function commonPrefix(first: string, last: string): string {
  let length = 0
  while (length < first.length && first[length] === last[length]) length += 1
  // Do not cut a surrogate pair in half.
  const prefix = first.slice(0, length)
  return prefix.isWellFormed() ? prefix : prefix.slice(0, -1)
}
