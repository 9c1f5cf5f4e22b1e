import { createNamespace } from '../../src/database/namespace.ts'
import { bind } from '../../src/database/statement.ts'
import type { Parameters, Statement } from '../../src/database/statement.ts'
import { manualSetup } from './mill.ts'
import type { ManualSetup } from './mill.ts'

export interface StatementSetup extends ManualSetup {
  /** The payloads of all notifications so far. A session gets its own before its statement returns. */
  readonly hints: readonly string[]
  /** Fails if the statement waits for a lock. */
  run<Params extends Parameters>(statement: Statement<Params>, params: Params): Promise<unknown[]>
  /** The rows of a query, sorted, each with spaces between its columns. */
  rows(query: string): Promise<string[]>
  /** Runs `action` while another session locks the rows of `from`. */
  whileLocked<Result>(from: string, action: () => Promise<Result>): Promise<Result>
}

/** For tests that send one statement at a time, without a worker. */
export async function statementSetup(): Promise<StatementSetup> {
  const t = await manualSetup()
  const namespace = createNamespace(t.schema)
  const session = await t.session()
  const hints: string[] = []
  session.on('notification', ({ payload = '' }) => hints.push(payload))
  await session.query(`set lock_timeout = '2s'; listen "${namespace.channel}"`)
  return {
    ...t,
    hints,
    async run(statement, params) {
      const now = new Date(t.clock.now()).toISOString()
      const { text, values } = bind(statement, { ...params, now }, namespace)
      return (await session.query(text, [...values])).rows
    },
    async rows(text) {
      const { rows } = await t.sql.query({ text, rowMode: 'array' })
      return rows.map((row) => row.join(' ')).toSorted()
    },
    async whileLocked(from, action) {
      await t.sql.query(`begin; select from ${from} for update`)
      try {
        return await action()
      } finally {
        await t.sql.query('rollback')
      }
    },
  }
}
