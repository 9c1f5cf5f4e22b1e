import { beginningOf, isPattern, queueNamed, testOf } from '../../../core/queue-patterns.ts'

/**
 * The queues that a worker claims from. If they are few names, each claim asks all of them. Otherwise the
 * worker first finds out which of them have due jobs (`queue-finder.ts`).
 */
export interface ServedQueues {
  /** The queues that each claim asks; null if the worker first finds those with due jobs. */
  readonly names: readonly string[] | null
  /** It searches the queues whose names begin with one of these texts. */
  readonly beginnings: readonly string[]
  has(queue: string): boolean
}

/** How many runs a queue may have at once, for queues with a limit. */
export type QueueCaps = Pick<ReadonlyMap<string, number>, 'get' | 'size'>

// A claim reads each priority of each queue. With more queues it is faster to find those with due jobs first.
const MOST_NAMED = 32
const MOST_BEGINNINGS = 32

/** Reads the names and patterns of the option `queues`. */
export function servedQueues(texts: readonly string[]): ServedQueues {
  const patterns = texts.filter(isPattern).map(testOf)
  const names = new Set(texts.filter((text) => !isPattern(text)).map(queueNamed))
  const areFew = patterns.length === 0 && names.size <= MOST_NAMED
  return {
    names: areFew ? [...names] : null,
    beginnings: areFew ? [] : beginningsOf(texts),
    has: (queue) => names.has(queue) || patterns.some((matches) => matches(queue)),
  }
}

/**
 * The limit given for a queue's name goes before that of a pattern, and the first pattern before later
 * ones.
 */
export function queueCapsOf(given: ReadonlyMap<string, number>): QueueCaps {
  const patterns = [...given].flatMap(([text, cap]) =>
    isPattern(text) ? [{ matches: testOf(text), cap }] : [],
  )
  const named = [...given].flatMap(([text, cap]) =>
    isPattern(text) ? [] : [[queueNamed(text), cap] as const],
  )
  const caps = new Map(named)
  if (patterns.length === 0) return caps
  return {
    size: given.size,
    get: (queue) => caps.get(queue) ?? patterns.find(({ matches }) => matches(queue))?.cap,
  }
}

/** Leaves out texts that begin with another one. If there are still too many, what all of them begin with. */
function beginningsOf(texts: readonly string[]): readonly string[] {
  const sorted = [...new Set(texts.map(beginningOf))].toSorted()
  const apart: string[] = []
  for (const each of sorted) {
    const last = apart.at(-1)
    if (last === undefined || !each.startsWith(last)) apart.push(each)
  }
  if (apart.length <= MOST_BEGINNINGS) return apart
  return [commonBeginning(apart[0] ?? '', apart.at(-1) ?? '')]
}

function commonBeginning(first: string, last: string): string {
  let length = 0
  while (length < first.length && first[length] === last[length]) length += 1
  // Do not cut a surrogate pair in half.
  return first.slice(0, length).toWellFormed() === first.slice(0, length)
    ? first.slice(0, length)
    : first.slice(0, length - 1)
}
