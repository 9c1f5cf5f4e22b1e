import { shareWithAllCopies } from '../../../core/copies.ts'
import type { DatabaseError } from '../../../errors.ts'

// Kept beside the error, so that its public shape is that of every DatabaseError.
const errors = shareWithAllCopies('stopped-databases', () => new WeakSet<object>())

/** Marks the error of a database that will never respond again, so that nothing waits for it. */
export function markStopped(error: DatabaseError): DatabaseError {
  errors.add(error)
  return error
}

export function hasDatabaseStopped(error: DatabaseError): boolean {
  return errors.has(error) || errors.has(Object(error.cause))
}
