import type { Query } from '../../database.ts'
import { isBunSql, isOnPostgres, queryBunSql } from './bun-sql.ts'
import { type PostgresJsQueryable, queryPostgresJs } from '../postgres-js/postgres-js.ts'
import { callMethod, hasMethod } from '../property.ts'
import { stateOf, typeOrmRunnerOf } from './transaction-state.ts'
import type { TransactionState } from './transaction-state.ts'

/** How statements get into a transaction of the caller. */
export interface Sender {
  /** Returns `{ rows }` or an array of rows, or a promise of either. */
  readonly send: (query: Query) => unknown
  readonly state: TransactionState
  /** The library takes several microtasks to send a rollback, and `state` shows it only then. */
  readonly isStateDelayed?: boolean
}

/**
 * For postgres.js, Bun and any object with `query(text, values)`; otherwise undefined. `hasEnded`
 * is what a library on top of the driver knows.
 */
export function driverSenderOf(tx: unknown, hasEnded?: () => boolean): Sender | undefined {
  const send = sendOf(tx)
  if (send === undefined) return undefined
  const state = stateOf(tx)
  return {
    send,
    state: hasEnded === undefined ? state : () => !hasEnded() && state(),
    isStateDelayed: typeOrmRunnerOf(tx) !== undefined,
  }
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
