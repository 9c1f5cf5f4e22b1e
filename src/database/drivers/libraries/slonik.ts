import { callMethod, hasMethod, nameOf, property } from '../property.ts'
import type { Library } from './library.ts'

export const slonik: Library = {
  name: 'Slonik',
  hasOtherQuery: true,
  matches: (db) => hasMethod(db, 'maybeOneFirst'),
  isTransaction: (db) => !hasMethod(db, 'end'),
  senderOf: (tx) => ({
    async send({ text, values }) {
      try {
        return await callMethod(tx, 'query', {
          type: Symbol.for('SLONIK_TOKEN_QUERY'),
          sql: text.replaceAll(/\$(\d+)/g, '$$slonik_$1'),
          values,
        })
      } catch (error) {
        // Slonik keeps the driver's error as the cause, except for this SQLSTATE.
        if (nameOf(error) === 'InvalidInputError') Object.assign(Object(error), { code: '22P02' })
        throw error
      }
    },
    hidesRollbackOf: tx,
    // A plain connection shows no state, nor does a transaction of older versions.
    state() {
      const id = property(tx, 'transactionId')
      const current = property(property(tx, 'poolClientState'), 'transactionId')
      return id === undefined || current === undefined ? undefined : id === current
    },
  }),
  // No retries: a second call of `work` would repeat each `run.enqueue` of the first.
  open: (db, work) => callMethod(db, 'transaction', work, 0),
}
