import type { Warn } from '../../core/warn.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { readCommitted, showIsolation } from './transaction-statements.ts'

/**
 * Puts the application's transactions at READ COMMITTED, and warns if that lowers their level. No statement can both
 * read and set the level. So it is only read until another one is found, and from then on only set.
 */
export interface Isolation {
  /** Must precede every query of the transaction. */
  enforce(runner: Runner): Promise<void>
  /** For a level other than READ COMMITTED that the caller has found. */
  report(level: string | undefined): void
}

/** One for each kind or consumer, which `caller` names in the warning. */
export function createIsolation(warn: Warn, caller: string, kind: string): Isolation {
  let hasOtherLevel = false

  function report(level: string | undefined): void {
    hasOtherLevel = true
    if (level !== 'serializable' && level !== 'repeatable read') return
    warn(
      `${caller} of "${kind}" lowers the isolation level of your transaction from ${level.toUpperCase()} to READ COMMITTED, so rows can change after you read them.`,
      { code: 'isolation-lowered', kind },
    )
  }

  return {
    report,
    async enforce(runner) {
      if (!hasOtherLevel) {
        const [row] = await runner.run(showIsolation, {})
        if (row?.transaction_isolation === 'read committed') return
        report(row?.transaction_isolation)
      }
      await runner.run(readCommitted, {})
    },
  }
}
