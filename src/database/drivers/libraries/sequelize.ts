import { callMethod, has, hasMethod, property } from '../property.ts'
import { driverSenderOf } from '../borrowed/sender.ts'
import type { Library } from './library.ts'

export const sequelize: Library = {
  name: 'Sequelize',
  matches: (db) => hasMethod(db, 'getQueryInterface') || hasMethod(db, 'afterCommit'),
  isTransaction: (db) => hasMethod(db, 'afterCommit'),
  // `sequelize.query` would take each `$` for a parameter, also in the name of a schema.
  senderOf(tx) {
    const client = property(tx, 'connection') ?? callMethod(tx, 'getConnectionIfExists')
    return driverSenderOf(client, () => has(tx, 'finished'))
  },
  // By default version 7 joins a transaction around the call, which might be rolled back later.
  open: (db, work) => callMethod(db, 'transaction', { nestMode: 'separate' }, work),
}
