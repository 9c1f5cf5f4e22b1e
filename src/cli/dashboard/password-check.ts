import { createHash, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { setTimeout } from 'node:timers/promises'

/** How many wrong passwords from one address get an immediate response. */
const MAX_UNTHROTTLED_FAILURES = 5
/** After that, its attempts are queued, and each waits this long. */
const THROTTLE_DELAY_MS = 1_000
const MAX_WAITING_ATTEMPTS = 20
const MAX_TRACKED_ADDRESSES = 10_000

interface Attempts {
  failures: number
  turn: Promise<unknown>
  waiting: number
}

/**
 * Requires a password through HTTP Basic authentication. Returns the user name that the viewer
 * entered, or the response that makes a browser prompt for one.
 *
 * After five wrong passwords an address is limited to one attempt per second. This includes the right
 * password, which an immediate response would otherwise reveal. The right password resets the limit.
 */
export function createPasswordCheck(
  password: string,
): (request: IncomingMessage) => Promise<string | Response> {
  const expected = digest(password)
  const addresses = new Map<string, Attempts>()

  return async ({ headers, socket }) => {
    const credentials = credentialsOf(headers.authorization)
    // A browser sends its first request without credentials.
    if (credentials === undefined) return unauthorized()
    const address = socket.remoteAddress ?? ''
    const attempts = addresses.get(address)
    if (attempts !== undefined && attempts.failures >= MAX_UNTHROTTLED_FAILURES) {
      if (attempts.waiting >= MAX_WAITING_ATTEMPTS) return tooManyRequests()
      attempts.waiting += 1
      attempts.turn = attempts.turn.then(() => setTimeout(THROTTLE_DELAY_MS))
      await attempts.turn
      attempts.waiting -= 1
    }
    // Digests have the same length, so the timing reveals nothing about the password.
    if (timingSafeEqual(digest(credentials.password), expected)) {
      addresses.delete(address)
      return credentials.name
    }
    recordFailure(address)
    return unauthorized()
  }

  function recordFailure(address: string): void {
    const attempts = addresses.get(address) ?? { failures: 0, turn: Promise.resolve(), waiting: 0 }
    attempts.failures += 1
    addresses.set(address, attempts)
    const [oldest] = addresses.keys()
    if (addresses.size > MAX_TRACKED_ADDRESSES && oldest !== undefined) addresses.delete(oldest)
  }
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}

interface Credentials {
  readonly name: string
  readonly password: string
}

function credentialsOf(header: string | undefined): Credentials | undefined {
  const [, encoded] = /^basic +([\w+/=-]+)$/i.exec(header ?? '') ?? []
  if (encoded === undefined) return undefined
  const text = Buffer.from(encoded, 'base64').toString('utf8')
  const colon = text.indexOf(':')
  return colon === -1 ? undefined : { name: text.slice(0, colon), password: text.slice(colon + 1) }
}

function unauthorized(): Response {
  return new Response('The password is missing or wrong. Any user name will do.\n', {
    status: 401,
    headers: {
      'www-authenticate': 'Basic realm="Millrace", charset="UTF-8"',
      'cache-control': 'no-store',
    },
  })
}

function tooManyRequests(): Response {
  return new Response('Too many wrong passwords. Try again in a minute.\n', {
    status: 429,
    headers: { 'retry-after': '60', 'cache-control': 'no-store' },
  })
}
