// @module-tag slow
import { crashDatabase } from 'millrace/testing'
import postgres from 'postgres'
import { expect, onTestFinished, test } from 'vitest'
import { databaseOfFile } from '../../support/file-database.ts'
import { LIBRARY_SCENARIOS } from './library-scenarios.ts'
import { runScenario } from './scenario.ts'

test.each(LIBRARY_SCENARIOS)('$at.0: $title', async ({ tables, run, ...scenario }) => {
  const url = await crashDatabase(await databaseOfFile())
  const sql = postgres(url)
  onTestFinished(() => sql.end())
  await sql.unsafe(tables)
  expect(await runScenario({ ...scenario, run: (...args) => run(sql, ...args) }, url)).toEqual([])
})
