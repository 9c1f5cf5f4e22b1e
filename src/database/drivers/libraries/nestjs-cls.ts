import type { TransactionHost } from '../../transaction-types.ts'
import { hasMethod } from '../property.ts'

/** It is no library of its own: its `tx` is a transaction of the library that its adapter wraps. */
export function isTransactionHost(value: unknown): value is TransactionHost<unknown> {
  return hasMethod(value, 'withTransaction') && hasMethod(value, 'isTransactionActive')
}
