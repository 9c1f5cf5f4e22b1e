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
  const details = property(property(property(error, 'meta'), 'driverAdapterError'), 'cause')
  const code = textProperty(details, 'originalCode')
  if (code === undefined) return error
  // It may hold a whole row with its payload, which must stay out of logs.
  Reflect.defineProperty(Object(error), 'meta', { enumerable: false })
  return Object.assign(new Error(textProperty(details, 'originalMessage'), { cause: error }), {
    code,
  })
}
