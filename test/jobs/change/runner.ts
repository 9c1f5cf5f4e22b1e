import type { Runner } from '../../../src/database/connections/executor.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { bind } from '../../../src/database/statement.ts'
import type { Parameters, Statement } from '../../../src/database/statement.ts'
import type { Setup } from '../../support/mill.ts'

/** Sends statements in the test's own session. */
export const runnerOf = ({ sql, schema }: Setup): Runner => ({
  async run<P extends Parameters, R>(statement: Statement<P, R>, params: P): Promise<R[]> {
    const { text, values } = bind(
      statement,
      { now: new Date().toISOString(), ...params },
      createNamespace(schema),
    )
    return (await sql.query(text, [...values])).rows
  },
})
