import { decodeTime, encodeTime, incrementBase32, TIME_MAX, ulid } from 'ulid'
import { BASE32_DIGITS } from './id-halves.ts'

/**
 * Creates a new id: a ULID with the time `now`, in milliseconds since the Unix epoch. Each id is
 * greater than the one before in this process, even if the clock stands still or goes back. So jobs
 * of one producer sort in the order in which they were enqueued.
 */
export function createId(now: number): string {
  // Limits the time to the range of a ULID. For 0 the package would read the machine's clock.
  const time = Math.min(Math.max(1, Math.floor(now)), TIME_MAX)
  if (time > lastTime) {
    lastTime = time
    startFrom(ulid(time, randomFraction))
  } else if (suffixIndex === SUFFIXES.length) {
    startFrom(`${incrementBase32(prefix)}00`)
  }
  suffixIndex += 1
  return prefix + SUFFIXES[suffixIndex - 1]
}

/** Lets the next id have an earlier time than the last one. For tests whose clock was in the future. */
export function resetLastId(): void {
  lastTime = 0
}

/** Whether `text` is an id as Millrace writes it: 26 characters, upper case, within 128 bits. */
export function isId(text: unknown): text is string {
  return typeof text === 'string' && /^[0-7][0-9A-HJKMNP-TV-Z]{25}$/.test(text)
}

/**
 * The common prefix of all ids of this millisecond. It sorts before them, and after all earlier
 * ids.
 */
export function idPrefixAt(milliseconds: number): string {
  return encodeTime(Math.min(Math.max(0, Math.floor(milliseconds)), TIME_MAX))
}

/** The time in an id, in milliseconds. */
export function timeOfId(id: string): number {
  return decodeTime(id)
}

/** A random number in [0, 1). Apart from ids, this is the only randomness in the package. */
export function secureRandom(): number {
  const [bits = 0] = globalThis.crypto.getRandomValues(new Uint32Array(1))
  return bits / 2 ** 32
}

// Within a millisecond each id is the last one plus one, as the specification of ULIDs says. Mostly
// only the last two characters change, so only these are counted. Counting in all 26 is slower and
// leaves more garbage.
const SUFFIXES = Array.from(BASE32_DIGITS, (one) =>
  Array.from(BASE32_DIGITS, (other) => one + other),
).flat()
let lastTime = 0
let prefix = ''
let suffixIndex = 0

function startFrom(id: string): void {
  prefix = id.slice(0, -2)
  suffixIndex = SUFFIXES.indexOf(id.slice(-2))
}

// Two processes that start in the same way must not generate the same ids, so the bytes come from
// the system. They are fetched in blocks, because the package requests them one by one, and a call
// for each is slow.
const randomBytes = new Uint8Array(256)
let used = randomBytes.length

function randomFraction(): number {
  if (used === randomBytes.length) {
    globalThis.crypto.getRandomValues(randomBytes)
    used = 0
  }
  const byte = randomBytes[used] ?? 0
  used += 1
  return byte / 256
}
