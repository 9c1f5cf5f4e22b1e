import { clientError } from '../../../errors.ts'
import type { DatabaseError } from '../../../errors.ts'
import { TOO_MANY_CONNECTIONS } from './sqlstates.ts'

// Kept beside the error, which has the SQLSTATE of the server's own limit.
const budgetErrors = new WeakSet<object>()

/** The client has reached its `connections`, and has not asked the server. */
export function budgetError(max: number): DatabaseError {
  const error = clientError(
    `all ${max} connections of open({ connections }) are in use. Try again.`,
    { sqlstate: TOO_MANY_CONNECTIONS, retryable: true },
  )
  budgetErrors.add(error)
  return error
}

export function isBudgetError(error: DatabaseError): boolean {
  return budgetErrors.has(error) || budgetErrors.has(Object(error.cause))
}
