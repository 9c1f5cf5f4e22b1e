/**
 * A group is stored as a queue of its own (ADR 35). The column `queue` has the name of the queue,
 * U+001F and the group. Only this module joins and splits such names.
 *
 * A `StoredQueue` is a string at run time, but the compiler does not accept it as one. So it cannot reach
 * a user without `queueOf` or `queueFields`.
 */
export type StoredQueue = string | QueueWithGroup

declare const brand: unique symbol

interface QueueWithGroup {
  readonly [brand]: true
}

export const GROUP_SEPARATOR = '\u001F'

export function joinQueue(queue: string, group: string | undefined): StoredQueue {
  return group === undefined ? queue : queue + GROUP_SEPARATOR + group
}

/** The whole name, for parameters of statements and keys of maps. Never show it. */
export function storedText(stored: StoredQueue): string {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the brand exists only as a type
  return stored as string
}

export function queueOf(stored: StoredQueue): string {
  const text = storedText(stored)
  const end = text.indexOf(GROUP_SEPARATOR)
  return end === -1 ? text : text.slice(0, end)
}

export function groupOf(stored: StoredQueue): string | undefined {
  const text = storedText(stored)
  const end = text.indexOf(GROUP_SEPARATOR)
  return end === -1 ? undefined : text.slice(end + 1)
}

export function hasGroup(stored: StoredQueue): boolean {
  return storedText(stored).includes(GROUP_SEPARATOR)
}

/** The fields of a record or an event. `group` is absent if there is none. */
export function queueFields(stored: StoredQueue): { queue: string; group?: string } {
  const group = groupOf(stored)
  return group === undefined ? { queue: queueOf(stored) } : { queue: queueOf(stored), group }
}

/** `queue "sync"` or `group "acme" of queue "sync"`, for messages. */
export function describeQueue(stored: StoredQueue): string {
  const group = groupOf(stored)
  const queue = `queue ${JSON.stringify(queueOf(stored))}`
  return group === undefined ? queue : `group ${JSON.stringify(group)} of ${queue}`
}

// The same in SQL. The arguments are expressions.

const SEPARATOR_SQL = String.raw`E'\x1F'`

export const sqlQueueOf = (stored: string): string => `split_part(${stored}, ${SEPARATOR_SQL}, 1)`

export const sqlHasGroup = (stored: string): string => `strpos(${stored}, ${SEPARATOR_SQL}) > 0`

export const sqlHasNoGroup = (stored: string): string => `strpos(${stored}, ${SEPARATOR_SQL}) = 0`

/** Null without a group. */
export const sqlGroupOf = (stored: string): string =>
  `case when ${sqlHasGroup(stored)} then substr(${stored}, strpos(${stored}, ${SEPARATOR_SQL}) + 1) end`

/** The same group, if any, in another queue. */
export const sqlWithQueue = (stored: string, queue: string): string =>
  `(${queue} || substr(${stored}, length(${sqlQueueOf(stored)}) + 1))`

/** The stored names of a queue's groups are at least this… */
export const sqlGroupsStart = (queue: string): string => `(${queue} || ${SEPARATOR_SQL})`

/** …and less than this: the space follows U+001F. */
export const sqlGroupsEnd = (queue: string): string => `(${queue} || ' ')`

/** A range that an index can serve. */
export const sqlIsGroupOf = (stored: string, queue: string): string =>
  `${stored} >= ${sqlGroupsStart(queue)} and ${stored} < ${sqlGroupsEnd(queue)}`
