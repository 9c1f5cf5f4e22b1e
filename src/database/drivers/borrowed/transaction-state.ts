import { describeMissingInternal } from '../../../core/missing-internal.ts'
import { callMethod, has, hasMethod, property } from '../property.ts'
import { historyOf, isRollingBack, lacksQueryFields } from './pg-client-state.ts'

/**
 * Returns whether a transaction is open, as far as its library knows it without a round trip.
 * Undefined if it does not.
 */
export type TransactionState = () => boolean | undefined

/** Finds out how this library shows whether the caller's transaction is still open. */
export function stateOf(tx: unknown): TransactionState {
  if (hasMethod(tx, 'savepoint') && hasMethod(tx, 'unsafe')) return postgresJsState(tx)
  const runner = typeOrmRunnerOf(tx)
  if (runner !== undefined) return () => typeOrmState(runner)
  if (hasMethod(tx, 'getTransactionStatus')) {
    return () => !isRollingBack(tx) && isOpen(callMethod(tx, 'getTransactionStatus'))
  }
  // Clients of pg before 8.23 do not show the state.
  const history = historyOf(tx)
  if (history !== undefined) return () => !isRollingBack(tx) && isOpen(history.status)
  // A transaction of PGlite.
  const isClosed = property(tx, 'closed')
  return typeof isClosed === 'boolean' ? () => property(tx, 'closed') !== true : () => undefined
}

const UNSEEN_ROLLBACK = 'a job that is enqueued during a rollback can be committed'
const NO_QUERY_QUEUE = describeMissingInternal('pg', 'the query queue', UNSEEN_ROLLBACK)
const NO_CONNECTION = describeMissingInternal('TypeORM', 'databaseConnection', UNSEEN_ROLLBACK)

/** A warning if the library has changed so that `stateOf` cannot see a queued rollback. */
export function stateWarningOf(tx: unknown): string | undefined {
  const runner = typeOrmRunnerOf(tx)
  if (lacksQueryFields(property(runner, 'databaseConnection') ?? tx)) return NO_QUERY_QUEUE
  // A runner connects lazily, but it has done so once the server has started its transaction.
  const hasStarted = Number(property(runner, 'transactionDepth')) > 0
  const isConnected = hasStarted && property(runner, 'isReleased') === false
  return isConnected && !has(runner, 'databaseConnection') ? NO_CONNECTION : undefined
}

// I: no transaction. T: inside one. E: inside a failed one, which may still go back to a savepoint.
function isOpen(status: unknown): boolean | undefined {
  if (status === 'I') return false
  return status === 'T' || status === 'E' ? true : undefined
}

export function typeOrmRunnerOf(tx: unknown): unknown {
  return hasMethod(tx, 'startTransaction') ? tx : property(tx, 'queryRunner')
}

// The query runner does not know of a `begin` that was sent as a statement, so "not active" says
// nothing.
function typeOrmState(runner: unknown): boolean | undefined {
  if (property(runner, 'isReleased') === true) return false
  if (isRollingBack(property(runner, 'databaseConnection'))) return false
  return property(runner, 'isTransactionActive') === true ? true : undefined
}

/**
 * postgres.js 4 and Bun reject statements after the end of a transaction. postgres.js 3 sends them
 * outside of any transaction. But it reserves a connection until the transaction ends. An empty
 * statement, whose response nothing waits for, shows which connection that is.
 */
function postgresJsState(tx: unknown): TransactionState {
  if (hasMethod(tx, 'begin')) return () => true
  const known = states.get(Object(tx))
  if (known !== undefined) return known
  let connection: unknown
  let reservation: unknown
  let hasResponse = false
  const onexecute = (executing: unknown): boolean => {
    connection = executing
    reservation = property(executing, 'reserved')
    return true
  }
  const state: TransactionState = () => {
    // postgres.js skips `onexecute` if its pipeline is full. Then only the server knows the state.
    if (connection === undefined) return hasResponse ? undefined : true
    return isReservation(reservation) && property(connection, 'reserved') === reservation
  }
  states.set(Object(tx), state)
  const shown = callMethod(callMethod(tx, 'unsafe', '', [], { onexecute }), 'execute')
  const onResponse = (): void => void (hasResponse = true)
  callMethod(shown, 'then', onResponse, onResponse)
  return state
}

const states = new WeakMap<object, TransactionState>()

function isReservation(reservation: unknown): boolean {
  return typeof reservation === 'function'
}
