import type { Query } from '../../database.ts'
import { asLastCte, returnsRows } from '../../transaction-guard.ts'

// A call may still be waiting when the application rolls back, as under `Promise.all`. Some libraries send its
// statements anyway, and they would commit by themselves. So such a call reads the id of its transaction when it is made,
// ahead of any rollback, and its statements fail in every other transaction.

export interface PendingCall {
  /** Its own read of the id, if the library does not show its state. */
  readonly ownId: Promise<string> | undefined
  /** That of `ConnectionHistory`, when the call was made. */
  readonly idleCount: number | undefined
  /** Its transactions that were found aborted or ended after it was made. One object may stand for several at once. */
  readonly endedIds: Set<string>
  readonly hasWaited: boolean
}

export interface PendingCalls {
  readonly calls: Set<PendingCall>
  /** Read once for all calls, until none is pending. */
  sharedId?: Promise<string> | undefined
}

const known = new WeakMap<object, PendingCalls>()

export function pendingCallsOf(transaction: object): PendingCalls {
  let pending = known.get(transaction)
  if (pending === undefined) known.set(transaction, (pending = { calls: new Set() }))
  return pending
}

const ID = 'pg_current_xact_id()::text'
export const READ_ID: Query = { name: 'transaction_id', text: `select ${ID} as id`, values: [] }
/** Part of the server's error, which is that of a failed cast. */
export const OTHER_TRANSACTION = 'Millrace rejected a statement outside of its transaction'

// With Kysely every statement is checked, and parsing it each time is slow.
const checkedTexts = new Map<string, string | undefined>()

/** Makes a query fail unless it runs in this transaction. Commands such as `savepoint` stay unchanged. */
export function onlyInTransaction(query: Query, id: string): Query {
  if (!checkedTexts.has(query.text)) checkedTexts.set(query.text, withCheck(query))
  const text = checkedTexts.get(query.text)
  return text === undefined ? query : { ...query, text, values: [...query.values, id] }
}

function withCheck({ text, values }: Query): string | undefined {
  const ctes = asLastCte(text, 'pinned')
  if (ctes === undefined) return undefined
  const check = `(case ${ID} when $${values.length + 1}::text then 'true' else '${OTHER_TRANSACTION}' end)::boolean`
  const select = returnsRows(text) ? 'select * from pinned where' : 'select 1 where not'
  return `${ctes}\n${select} ${check}`
}
