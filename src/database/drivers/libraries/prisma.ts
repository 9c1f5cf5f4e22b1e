import { clientError } from '../../../errors.ts'
import { callMethod, has, hasMethod, property, textProperty } from '../property.ts'
import type { Library } from './library.ts'

export const prisma: Library = {
  name: 'Prisma',
  matches: (db) => hasMethod(db, '$queryRawUnsafe'),
  isTransaction: (db) => !hasMethod(db, '$connect'),
  senderOf: (tx) => ({
    async send({ name, text, values }) {
      try {
        return await callMethod(tx, '$queryRawUnsafe', text, ...values)
      } catch (error) {
        if (isExpired(error)) throw clientError(EXPIRED, { statement: name, cause: error })
        throw asDriverError(error)
      }
    },
    // Prisma itself rejects statements after the end.
    state: () => true,
  }),
  open: (db, work, timeoutMs) =>
    callMethod(db, '$transaction', work, ...timeoutOptions(db, timeoutMs)),
}

/**
 * The argument that extends a transaction of Prisma to `timeoutMs`. There is none if its own limit is longer or unknown.
 * `overrides` are the options that a wrapper passes to it.
 */
export function timeoutOptions(
  db: unknown,
  timeoutMs: number | undefined,
  overrides?: unknown,
): { timeout: number }[] {
  if (timeoutMs === undefined || !prisma.matches(db)) return []
  // Prisma has no public way to read its options.
  const config = property(db, '_engineConfig')
  // Accelerate rejects a timeout above the limit of its plan.
  if (has(db, '$accelerate') || has(config, 'accelerateUrl')) return []
  const limit =
    property(overrides, 'timeout') ?? property(property(config, 'transactionOptions'), 'timeout')
  return typeof limit === 'number' && limit < timeoutMs ? [{ timeout: timeoutMs }] : []
}

// P2028 stands for every misuse or limit of a transaction. Only the message tells them apart.
function isExpired(error: unknown): boolean {
  return property(error, 'code') === 'P2028' && String(error).includes('expired transaction')
}

const EXPIRED =
  "the transaction has ended, because it exceeded Prisma's timeout (5 seconds by default). Raise transactionOptions.timeout of the PrismaClient, or the timeout of the step or of $transaction(). For a consumer, you can also lower its limit."

/** Whether Prisma could not begin a transaction because the server or its pool had no connection. */
export function isPrismaUnavailable(error: unknown): boolean {
  if (!String(property(error, 'name')).startsWith('PrismaClient')) return false
  return (
    UNAVAILABLE_CODES.has(property(error, 'code') ?? property(error, 'errorCode')) ||
    property(detailsOf(error), 'severity') === 'FATAL' ||
    /Unable to start a transaction|Can't reach database server|FATAL: /.test(String(error))
  )
}

// Unreachable, two timeouts, closed, the pool's timeout, and too many connections.
const UNAVAILABLE_CODES = new Set<unknown>(['P1001', 'P1002', 'P1008', 'P1017', 'P2024', 'P2037'])

function detailsOf(error: unknown): unknown {
  return property(property(property(error, 'meta'), 'driverAdapterError'), 'cause')
}

const CLOSED = 'Server has closed the connection.'

/** Prisma drops the driver's error, and keeps the SQLSTATE and the message in its own. */
function asDriverError(error: unknown): unknown {
  const meta = property(error, 'meta')
  const details = detailsOf(error)
  const isClosed =
    property(error, 'code') === 'P1017' ||
    property(details, 'kind') === 'ConnectionClosed' ||
    property(meta, 'message') === CLOSED
  if (isClosed)
    return Object.assign(new Error('the connection was closed', { cause: error }), {
      code: 'ECONNRESET',
    })
  const code = textProperty(details, 'originalCode') ?? textProperty(meta, 'code')
  if (code === undefined) return error
  // It may hold a whole row with its payload, which must stay out of logs.
  Reflect.defineProperty(Object(error), 'meta', { enumerable: false })
  const message = textProperty(details, 'originalMessage') ?? removeDetail(error, code)
  return Object.assign(new Error(message, { cause: error }), { code })
}

/**
 * The Rust engine of Prisma 5 and 6 writes the server's `detail`, which may be a whole row, into the
 * message. Removes it from the error, and returns the server's message.
 */
function removeDetail(error: unknown, code: string): string {
  const full = textProperty(property(error, 'meta'), 'message')
  if (full === undefined) return 'no reason given'
  const message = DETAIL_ONLY[code] ?? full.replace(/^[A-Z]+: |\n(?:DETAIL|HINT): .*/gs, '')
  for (const name of ['stack', 'message']) {
    Reflect.set(Object(error), name, textProperty(error, name)?.split(full).join(message))
  }
  return message
}

// For these codes the engine may return the detail instead of the message.
const DETAIL_ONLY: Readonly<Record<string, string>> = {
  '23502': 'not null violation',
  '23505': 'unique violation',
}
