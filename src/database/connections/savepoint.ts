import { MAX_BATCH_ROWS } from './batcher.ts'
import type { Runner } from './executor.ts'
import { statement } from '../statement.ts'
import type { Statement } from '../statement.ts'

type NoParams = Record<string, never>

export const setSavepoint: Statement<NoParams, never> = statement(
  'set_savepoint',
  'savepoint millrace',
)
export const rollBackToSavepoint: Statement<NoParams, never> = statement(
  'roll_back_to_savepoint',
  'rollback to savepoint millrace',
)
export const releaseSavepoint: Statement<NoParams, never> = statement(
  'release_savepoint',
  'release savepoint millrace',
)

/**
 * Whether to validate these inputs before the savepoint, whose rollback would also undo the caller's concurrent statements.
 * Others may not fit in memory, or their iterator makes writes that must be undone with the call.
 */
export function isSmallArray(inputs: unknown): boolean {
  return Array.isArray(inputs) && inputs.length <= MAX_BATCH_ROWS
}

/**
 * Runs several statements in the caller's transaction, all or nothing. If one fails, or `work`
 * throws, the others are undone, and the caller can continue with the transaction.
 */
export async function withSavepoint<T>(runner: Runner, work: () => Promise<T>): Promise<T> {
  await runner.run(setSavepoint, {})
  try {
    const result = await work()
    await runner.run(releaseSavepoint, {})
    return result
  } catch (error) {
    // If this fails too, the whole transaction is lost, and the first error is the useful one. The
    // savepoint is released after the rollback, because an outer savepoint may have the same name,
    // and the next rollback would find the wrong one.
    await runner
      .run(rollBackToSavepoint, {})
      .then(() => runner.run(releaseSavepoint, {}))
      .catch(() => undefined)
    throw error
  }
}
