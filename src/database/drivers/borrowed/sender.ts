import { clearInterval, setInterval } from 'node:timers'
import type { Query } from '../../database.ts'
import { isBunSql, isOnPostgres, queryBunSql } from './bun-sql.ts'
import { type PostgresJsQueryable, queryPostgresJs } from '../postgres-js/postgres-js.ts'
import { callMethod, hasMethod } from '../property.ts'
import { stateOf, stateWarningOf, typeOrmRunnerOf } from './transaction-state.ts'
import type { TransactionState } from './transaction-state.ts'

/** How statements get into a transaction of the caller. */
export interface Sender {
  /** Returns `{ rows }` or an array of rows, or a promise of either. */
  readonly send: (query: Query) => unknown
  readonly state: TransactionState
  /** Why `state` is unreliable with the installed version of the library. */
  readonly warning?: string | undefined
  /** The library takes several microtasks to send a rollback, and `state` shows it only then. */
  readonly isStateDelayed?: boolean
  /** The library's own transaction, if it still sends statements during a rollback that `state` does not show yet. */
  readonly hidesRollbackOf?: unknown
}

/**
 * For postgres.js, Bun and any object with `query(text, values)`; otherwise undefined. `hasEnded`
 * is what a library on top of the driver knows.
 */
export function driverSenderOf(tx: unknown, hasEnded?: () => boolean): Sender | undefined {
  const send = sendOf(tx)
  if (send === undefined) return undefined
  const state = stateOf(tx)
  const isVersion3 = isPostgresJs(tx) && !hasMethod(tx, 'begin')
  return {
    send: isVersion3 ? (query) => whileOpen(send(query), state) : send,
    hidesRollbackOf: isVersion3 ? tx : undefined,
    state: hasEnded === undefined ? state : () => !hasEnded() && state(),
    warning: stateWarningOf(tx),
    isStateDelayed: typeOrmRunnerOf(tx) !== undefined,
  }
}

const STATE_INTERVAL_MS = 50

/** postgres.js 3 neither sends nor rejects a statement that it has queued behind the end of its transaction. */
function whileOpen(response: unknown, state: TransactionState): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const timer = setInterval(() => {
      if (state() !== false) return
      clearInterval(timer)
      reject(Object.assign(new Error('the transaction has ended'), { code: '25P01' }))
    }, STATE_INTERVAL_MS)
    void Promise.resolve(response)
      .then(resolve, reject)
      .then(() => clearInterval(timer))
  })
}

function sendOf(tx: unknown): Sender['send'] | undefined {
  if (isBunSql(tx)) return isOnPostgres(tx) ? (query) => queryBunSql(tx, query) : undefined
  if (isPostgresJs(tx)) return (query) => queryPostgresJs(tx, query, false)
  if (!hasMethod(tx, 'query')) return undefined
  return ({ text, values }) => callMethod(tx, 'query', text, [...values])
}

function isPostgresJs(tx: unknown): tx is PostgresJsQueryable {
  return hasMethod(tx, 'unsafe') && hasMethod(tx, 'typed')
}
