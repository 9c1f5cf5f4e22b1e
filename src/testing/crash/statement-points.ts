import { isObject } from '../../core/objects.ts'
import type { Query, Row } from '../../database/database.ts'
import { DatabaseError } from '../../errors.ts'
import type { Reach } from './cases.ts'
import type { Gate } from './relay/connection.ts'
import { STATEMENT_TIMEOUT } from './relay/observer.ts'
import type { RequestObserver } from './relay/observer.ts'
import { statementsOf, tableReadBy, writeOf } from './relay/writes.ts'
import type { Write } from './relay/writes.ts'

/** The points of a run at single statements, which only the faults `race` and `sql-error` use. */
export interface StatementPoints extends RequestObserver {
  /** Sends a statement of `tx.query` or `mill.query`. These do not pass the relay. */
  query(query: Query, send: (query: Query) => Promise<readonly Row[]>): Promise<readonly Row[]>
  /** Passes the point before a writing method of the client. Returns the error, if the call is to fail. */
  beforeCall(method: string, target: unknown): DatabaseError | undefined
}

interface StatementPointsOptions {
  readonly gate: Pick<Gate, 'volatileFunctions'>
  /** Throws if the statement is to fail. */
  readonly reach: Reach
  readonly log: (line: string) => void
}

const FAILING_STATEMENT = `do $$ begin raise '${STATEMENT_TIMEOUT.message}' using errcode = '${STATEMENT_TIMEOUT.sqlstate}'; end $$`
// What Millrace sends in the application's transaction. `statementsOf` gives the test's schema this name.
const OF_MILLRACE = /\bmillrace"?\./
const MAX_LENGTH = 160

export function createStatementPoints({
  gate,
  reach,
  log,
}: StatementPointsOptions): StatementPoints {
  async function beforeWrite({ label, sql }: Write): Promise<'send' | 'fail'> {
    try {
      await reach('write', `at ${label}`, { sql })
      return 'send'
    } catch {
      return 'fail'
    }
  }

  async function beforeReads(statements: readonly string[]): Promise<void> {
    for (const sql of statements) {
      const table = isOfApplication({ sql }) ? tableReadBy(sql) : undefined
      // The relay can hold only a whole request.
      if (table !== undefined) return reach('read', `before "${shorten(sql)}"`, { sql, table })
    }
  }

  function atCommit(side: 'before' | 'after', writes: readonly Write[]): Promise<void> | undefined {
    const write = writes.find(isOfApplication) ?? writes[0]
    return write && reach('gap', `${side} the commit of ${write.label}`, { sql: write.sql })
  }

  // At the response, so that a statement which has waited for a lock comes after its holder's commit.
  function logStatements(statements: readonly string[], hasFailed: boolean): void {
    for (const sql of statements)
      if (sql !== '' && isOfApplication({ sql })) log(shorten(sql) + (hasFailed ? ' (failed)' : ''))
  }

  return {
    async before({ statements, writes, committed }) {
      const write = writes.find(isOfApplication)
      if (write !== undefined) return beforeWrite(write)
      await beforeReads(statements)
      await atCommit('before', committed)
      return 'send'
    },
    async after({ statements, committed }, hasFailed) {
      logStatements(statements, hasFailed)
      if (!hasFailed) await atCommit('after', committed)
    },
    async query(query, send) {
      const statements = statementsOf(query.text)
      const sql = statements.join('; ')
      const write = writeOf(sql, gate.volatileFunctions)
      if (write === undefined) await reach('gap', `before "${shorten(sql)}"`, { sql })
      else if ((await beforeWrite(write)) === 'fail')
        return send({ ...query, text: FAILING_STATEMENT, values: [] })
      const rows = await send(query).catch((error: unknown) => {
        logStatements(statements, true)
        throw error
      })
      logStatements(statements, false)
      return rows
    },
    beforeCall(method, target) {
      // Without the name of the kind, outbox or stream, sampling would take different calls for a loop.
      const name = isObject(target) ? target['name'] : undefined
      const suffix = typeof name === 'string' ? ` for '${name}'` : ''
      try {
        // No fault waits here, so the method still reads its arguments before it returns.
        void reach('call', `at mill.${method}()${suffix}`)
        return undefined
      } catch {
        const { message, sqlstate } = STATEMENT_TIMEOUT
        const facts = { sqlstate, statement: null, retryable: true, outcomeUnknown: false }
        return new DatabaseError(message, { ...facts, unsent: false })
      }
    },
  }
}

function isOfApplication({ sql }: Pick<Write, 'sql'>): boolean {
  return !OF_MILLRACE.test(sql)
}

/** An ORM lists each column, so the table and the condition are at the ends. */
function shorten(sql: string): string {
  if (sql.length <= MAX_LENGTH) return sql
  return `${sql.slice(0, MAX_LENGTH / 2)} … ${sql.slice(-MAX_LENGTH / 2)}`
}
