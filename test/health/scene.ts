import { expect } from 'vitest'
import { testMill } from 'millrace/testing'
import { databaseOfFile, poolOfFile } from '../support/file-database.ts'
import { setup } from '../support/mill.ts'
import type { Scene } from './incidents.ts'

export interface OpenScene extends Scene, AsyncDisposable {
  readonly url: string
}

/** A test client whose clock begins this many minutes ago, so that it can end at the time that commands use. */
export async function openScene(minutes = 0): Promise<OpenScene> {
  const url = await databaseOfFile()
  const mill = await testMill({
    database: await poolOfFile(),
    now: new Date(Date.now() - minutes * 60_000),
  })
  const other = await setup({ schema: mill.schema })
  return {
    mill,
    url,
    sql: other.sql,
    async [Symbol.asyncDispose]() {
      await other.close()
      await mill.close()
    },
  }
}

/** Waits until `attention()` reports these rules: the client writes its counts in the background. */
export function untilRules({ mill }: Scene, ...rules: readonly string[]): Promise<void> {
  return expect
    .poll(async () => (await mill.health.attention()).map(({ rule }) => rule))
    .toEqual(rules)
}
