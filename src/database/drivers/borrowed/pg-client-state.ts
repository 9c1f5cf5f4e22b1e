import { callMethod, hasMethod, property, textProperty } from '../property.ts'

/** What the server has reported to a client of pg since Millrace first saw it. */
export interface ConnectionHistory {
  status: unknown
  /** How often it was outside of a transaction. If this has changed, a transaction has ended. */
  idleCount: number
}

const histories = new WeakMap<object, ConnectionHistory>()

/** Undefined if this is not a client of pg. */
export function historyOf(client: unknown): ConnectionHistory | undefined {
  const connection = property(client, 'connection')
  if (!hasMethod(connection, 'on')) return undefined
  const known = histories.get(Object(connection))
  if (known !== undefined) return known
  const history: ConnectionHistory = { status: undefined, idleCount: 0 }
  histories.set(Object(connection), history)
  callMethod(connection, 'on', 'readyForQuery', (message: unknown) => {
    history.status = property(message, 'status')
    if (history.status === 'I') history.idleCount += 1
  })
  return history
}

const ROLLBACK = /^\s*(?:rollback|abort)\b/i
// Newer versions of pg warn if the old names are read.
const QUERY_FIELDS = ['_activeQuery', '_sentQueryQueue', '_queryQueue']
const OLD_QUERY_FIELDS = ['activeQuery', 'queryQueue']

/**
 * Whether the client has sent or queued a rollback. Its status still shows the transaction, but a new statement
 * would run after the rollback, and commit by itself.
 */
export function isRollingBack(client: unknown): boolean {
  return (property(client, '_queryQueue') === undefined ? OLD_QUERY_FIELDS : QUERY_FIELDS)
    .flatMap((name) => property(client, name))
    .some((query) => ROLLBACK.test(textProperty(query, 'text') ?? ''))
}

/** Whether this is pg's own client, without the fields that `isRollingBack` reads. Wrappers need not have them. */
export function lacksQueryFields(client: unknown): boolean {
  const isOwn = (name: string): boolean => Object.hasOwn(Object(client), name)
  if (!isOwn('connectionParameters') || !isOwn('connection')) return false
  const queue = property(client, '_queryQueue')
  if (queue === undefined) return !Array.isArray(property(client, 'queryQueue'))
  return !Array.isArray(queue) || !isOwn('_activeQuery')
}
