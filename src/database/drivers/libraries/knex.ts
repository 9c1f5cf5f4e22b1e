import { callMethod, hasMethod, property } from '../property.ts'
import type { Library } from './library.ts'

export const knex: Library = {
  name: 'Knex',
  matches: (db) =>
    typeof db === 'function' &&
    hasMethod(db, 'raw') &&
    hasMethod(db, 'transaction') &&
    !objection.matches(db),
  isTransaction: (db) => property(db, 'isTransaction') === true,
  senderOf: (trx) => ({
    // Knex would take each `?` for a placeholder, also in the name of a schema. It passes `options`
    // to pg as they are, and its logs and errors show only the name of the statement.
    send: ({ name, text, values }) =>
      callMethod(callMethod(trx, 'raw', `millrace ${name}`), 'options', { text, values }),
    state: () => callMethod(trx, 'isCompleted') !== true,
  }),
}

/** Model classes. Their transactions are those of Knex, and a class may be bound to one. */
export const objection: Library = {
  name: 'Objection',
  hasOtherQuery: true,
  matches: (model) => hasMethod(model, 'bindKnex'),
  isTransaction: (model) => knex.isTransaction(callMethod(model, 'knex')),
  senderOf: (model) => knex.senderOf(callMethod(model, 'knex')),
}
