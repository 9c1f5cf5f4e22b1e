import { callMethod, hasMethod, property } from '../property.ts'
import type { Library } from './library.ts'

export const kysely: Library = {
  name: 'Kysely',
  matches: (db) => hasMethod(db, 'executeQuery') && hasMethod(db, 'withoutPlugins'),
  isTransaction: (db) => property(db, 'isTransaction') === true,
  senderOf(trx) {
    // Plugins would rename columns and parse strings that look like JSON.
    const plain = callMethod(trx, 'withoutPlugins')
    return {
      send: ({ name, text, values }) =>
        callMethod(plain, 'executeQuery', {
          sql: text,
          parameters: values,
          query: { kind: 'RawNode', sqlFragments: [text], parameters: [] },
          queryId: { queryId: name },
        }),
      hidesRollbackOf: trx,
      // Only a transaction of `startTransaction()` shows its state. For others the server is
      // queried.
      state() {
        const isCommitted = property(trx, 'isCommitted')
        if (typeof isCommitted !== 'boolean') return undefined
        return !isCommitted && property(trx, 'isRolledBack') !== true
      },
    }
  },
  open: (db, work) => callMethod(callMethod(db, 'transaction'), 'execute', work),
}
