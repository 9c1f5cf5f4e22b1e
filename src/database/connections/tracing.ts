import { isTraced, statementChannel } from '../../core/contracts/telemetry.ts'
import type { Origin } from '../../core/contracts/telemetry.ts'
import type { Queryable } from '../database.ts'

/** Publishes each statement on the diagnostics channel while it has subscribers. */
export function withTracing(queryable: Queryable, lane: string, origin: Origin): Queryable {
  return {
    query(query) {
      if (!isTraced(statementChannel)) return queryable.query(query)
      const context = { origin, statement: query.name, lane }
      return statementChannel.tracePromise(() => queryable.query(query), context)
    },
  }
}
