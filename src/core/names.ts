import { InvalidNameError, describeValue } from '../errors.ts'
import { byteLength } from './text.ts'
import { hasGroup, joinQueue } from './stored-queue.ts'
import type { StoredQueue } from './stored-queue.ts'

const MAX_NAME_BYTES = 200
const MAX_KEY_BYTES = 1_000

/** Names with this prefix are reserved for Millrace. */
const RESERVED_PREFIX = 'millrace.'

/**
 * Checks the name of a queue, a kind, a stream and so on. Any string is allowed, also with spaces,
 * if it is not blank, has at most 200 bytes and can be stored unchanged. Throws `InvalidNameError`.
 */
export function checkName(what: string, value: unknown): string {
  const name = checkString(what, value, MAX_NAME_BYTES)
  if (name.trim() === '') {
    throw new InvalidNameError(what, name, 'it is blank. Pass a readable name.')
  }
  if (name.startsWith(RESERVED_PREFIX)) {
    throw new InvalidNameError(
      what,
      name,
      `names that begin with "${RESERVED_PREFIX}" are reserved for Millrace. Choose another name.`,
    )
  }
  return name
}

/** Checks a group: any string of 1 to 200 bytes without U+001F. Throws `InvalidNameError`. */
export function checkGroup(value: unknown): string {
  if (typeof value === 'number' || typeof value === 'bigint')
    throw new InvalidNameError('group', String(value), `it is a ${typeof value}. Use String(id).`)
  if (value instanceof Promise) {
    // A rejection must not end the process.
    value.catch(() => undefined)
    throw new InvalidNameError(
      'group',
      'a promise',
      'return the string from a synchronous function.',
    )
  }
  if (value === null) throw new InvalidNameError('group', 'null', 'pass the name of a group.')
  const group = checkString('group', value, MAX_NAME_BYTES)
  if (group === '')
    throw new InvalidNameError('group', group, 'it is empty, so pass the name of a group.')
  if (hasGroup(group))
    throw new InvalidNameError('group', group, 'it contains U+001F, which is reserved. Remove it.')
  return group
}

/** The stored name of a queue, or of one of its groups. Throws `InvalidNameError`. */
export function checkStoredQueue(queue: unknown, group: unknown): StoredQueue {
  const name = checkName('queue', queue)
  if (group === undefined) return name
  if (hasGroup(name))
    throw new InvalidNameError(
      'queue',
      name,
      'a queue with groups cannot contain U+001F. Rename it.',
    )
  return joinQueue(name, checkGroup(group))
}

/** Checks a key: any string of 1 to 1 000 bytes. Throws `InvalidNameError`. */
export function checkKey(what: string, value: unknown): string {
  const key = checkString(what, value, MAX_KEY_BYTES)
  if (key === '') {
    throw new InvalidNameError(what, key, 'it is empty. Leave the key out (undefined) for none.')
  }
  return key
}

function checkString(what: string, value: unknown, limit: number): string {
  if (typeof value !== 'string') {
    throw new InvalidNameError(
      what,
      typeNameOf(value),
      `expected a string, but got ${describeValue(value)}.`,
    )
  }
  if (value.includes('\u0000')) {
    throw new InvalidNameError(
      what,
      value,
      'it contains U+0000, which PostgreSQL cannot store. Remove it.',
    )
  }
  // Encoding would replace each half by the same character, so different names could become equal.
  if (!value.isWellFormed()) {
    throw new InvalidNameError(what, value, 'it contains half of a surrogate pair. Remove it.')
  }
  const bytes = byteLength(value)
  if (bytes > limit) {
    throw new InvalidNameError(
      what,
      value,
      `it is ${bytes} bytes in UTF-8, at most ${limit} are allowed. Shorten it.`,
    )
  }
  return value
}

function typeNameOf(value: unknown): string {
  return value === null ? 'null' : typeof value
}
