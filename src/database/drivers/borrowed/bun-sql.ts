import type { Query } from '../../database.ts'
import { callMethod, hasMethod, property } from '../property.ts'

/** Bun's built-in `SQL`, or a transaction of it. Its other methods are those of postgres.js. */
export function isBunSql(value: unknown): value is (...values: unknown[]) => unknown {
  return typeof value === 'function' && hasMethod(value, 'beginDistributed')
}

/** The same client also connects to MySQL and SQLite. */
export function isOnPostgres(sql: unknown): boolean {
  return property(property(sql, 'options'), 'adapter') === 'postgres'
}

/** The code with which Bun 1.5 rejects a statement after the end of its transaction. */
export const BUN_TRANSACTION_ENDED = 'ERR_POSTGRES_INVALID_TRANSACTION_STATE'

/**
 * Runs a query in a transaction of Bun. After the end of the transaction, `unsafe` of Bun 1.3 still
 * sends statements, and a tagged template does not. So the statement is a fragment of a template.
 */
export async function queryBunSql(
  tx: (...values: unknown[]) => unknown,
  { text, values }: Query,
): Promise<unknown> {
  const query = tx`${callMethod(tx, 'unsafe', text, [...values])}`
  if (hasMethod(query, 'execute')) return query
  // Bun 1.3 returns a rejected promise instead of a query, and blames the connection.
  await Promise.allSettled([query])
  throw Object.assign(new Error('the transaction has ended'), { code: BUN_TRANSACTION_ENDED })
}
