import type { Clock } from '../../core/time/clock.ts'
import { instantText } from '../../core/time/instant-text.ts'
import { statementChannel } from '../../core/contracts/telemetry.ts'
import type { Origin } from '../../core/contracts/telemetry.ts'
import type { Queryable, Row } from '../database.ts'
import type { Namespace } from '../namespace.ts'
import { bind } from '../statement.ts'
import type { Parameters, Statement } from '../statement.ts'

export interface Runner {
  /** Every statement gets `$now` from the client's clock, unless `params` has it. */
  run<Params extends Parameters, Result>(
    statement: Statement<Params, Result>,
    params: Params,
  ): Promise<readonly Result[]>
}

export interface RunnerOptions {
  readonly clock: Clock
  readonly namespace: Namespace
  readonly origin: Origin
  /** Changes how the bound queries are sent. */
  readonly decorate?: (queryable: Queryable) => Queryable
}

export function runnerOn(queryable: Queryable, lane: string, options: RunnerOptions): Runner {
  const { clock, namespace, origin } = options
  const sender = withTracing(options.decorate?.(queryable) ?? queryable, lane, origin)
  return {
    async run<Params extends Parameters, Result>(
      statement: Statement<Params, Result>,
      params: Params,
    ): Promise<readonly Result[]> {
      // Retried statements pass their own `now`. Then the current time need not be formatted.
      const needsNow = params['now'] === undefined
      const values = needsNow ? { now: instantText(clock.now()), ...params } : params
      const query = bind(statement, values, namespace)
      return rowsOf<Result>(await sender.query(query))
    },
  }
}

/**
 * The only cast of rows. The statement's type says what its columns are, and a test checks every
 * statement's columns against a database.
 */
export function rowsOf<Result>(rows: readonly Row[]): readonly Result[] {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the only cast
  return rows as readonly unknown[] as readonly Result[]
}

/** Publishes each statement on the diagnostics channel while it has subscribers. */
export function withTracing(queryable: Queryable, lane: string, origin: Origin): Queryable {
  return {
    query(query) {
      if (!statementChannel.hasSubscribers) return queryable.query(query)
      const context = { origin, statement: query.name, lane }
      return statementChannel.tracePromise(() => queryable.query(query), context)
    },
  }
}
