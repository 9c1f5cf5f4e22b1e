import { callMethod, hasMethod, property } from '../property.ts'
import { historyOf, isRollingBack } from './pg-client-state.ts'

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
  const onexecute = (executing: unknown): boolean => {
    connection = executing
    reservation = property(executing, 'reserved')
    return true
  }
  const state: TransactionState = () =>
    connection === undefined ||
    (isReservation(reservation) && property(connection, 'reserved') === reservation)
  states.set(Object(tx), state)
  const shown = callMethod(callMethod(tx, 'unsafe', '', [], { onexecute }), 'execute')
  callMethod(shown, 'catch', () => undefined)
  return state
}

const states = new WeakMap<object, TransactionState>()

function isReservation(reservation: unknown): boolean {
  return typeof reservation === 'function'
}
