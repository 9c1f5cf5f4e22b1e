import { has, hasMethod, property } from '../property.ts'
import { driverSenderOf } from '../borrowed/sender.ts'
import type { Library } from './library.ts'

export const drizzle: Library = {
  name: 'Drizzle',
  matches: (db) => hasMethod(db, 'execute') && has(db, 'session') && has(db, 'dialect'),
  isTransaction: (db) => hasMethod(db, 'rollback'),
  // Drizzle sends statements after the end of a transaction too. Only its driver knows of the end.
  senderOf(tx) {
    const client = property(property(tx, 'session'), 'client')
    // By then a pool of pg may have lent the client to another transaction, with a new `release`.
    const release = property(client, 'release')
    return driverSenderOf(client, () => property(client, 'release') !== release)
  },
}
