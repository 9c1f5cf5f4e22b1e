import { callMethod, hasMethod, property, textProperty } from '../property.ts'
import type { Library } from './library.ts'

export const prisma: Library = {
  name: 'Prisma',
  matches: (db) => hasMethod(db, '$queryRawUnsafe'),
  isTransaction: (db) => !hasMethod(db, '$connect'),
  senderOf: (tx) => ({
    async send({ text, values }) {
      try {
        return await callMethod(tx, '$queryRawUnsafe', text, ...values)
      } catch (error) {
        throw asDriverError(error)
      }
    },
    // Prisma itself rejects statements after the end.
    state: () => true,
  }),
  open: (db, work) => callMethod(db, '$transaction', work),
}

/** Prisma drops the driver's error, and keeps the SQLSTATE and the message in its own. */
function asDriverError(error: unknown): unknown {
  const meta = property(error, 'meta')
  const details = property(property(meta, 'driverAdapterError'), 'cause')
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
