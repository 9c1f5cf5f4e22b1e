import { Client } from 'pg'
import { expect, test } from 'vitest'
import { createNamespace } from '../../src/database/namespace.ts'
import { render } from '../../src/database/statement.ts'
import { allStatements } from '../support/all-statements.ts'
import { freshDatabase } from '../support/database.ts'
import { DEFAULT_TEMPLATE } from '../support/migrated-template.ts'
import { conditionsOf, isWrite } from './conditions.ts'
import { REASONS } from './reasons.ts'

test('each condition is found whole', () => {
  const sql = `delete from t where a between 1 and 2 and b = 'x and y' and exists (select from u where c) returning a`
  expect(conditionsOf(sql).map(({ text }) => text)).toEqual([
    'a between 1 and 2',
    `b = 'x and y'`,
    'exists (select from u where c)',
    'c',
  ])
})

test('each explained condition exists', async () => {
  const statements = await allStatements()
  for (const [name, explained] of REASONS.flatMap(({ conditions }) => Object.entries(conditions))) {
    const sql = statements.find((each) => each.name === name)?.text ?? ''
    expect(conditionsOf(sql).map(({ text }) => text)).toEqual(
      expect.arrayContaining([...explained]),
    )
  }
})

// An invalid statement would fail every test, and count as caught.
test('every mutant is valid SQL', { tags: ['slow'] }, async () => {
  await using database = await freshDatabase(DEFAULT_TEMPLATE)
  const sql = new Client(database.url)
  await sql.connect()
  const namespace = createNamespace()
  const invalid: string[] = []
  for (const statement of (await allStatements()).filter(({ text }) => isWrite(text))) {
    for (const { text, mutant } of conditionsOf(statement.text)) {
      await sql
        .query(
          `deallocate all; prepare mutant as ${render({ ...statement, text: mutant }, namespace)}`,
        )
        .catch((error: Error) => invalid.push(`${statement.name}: ${text}: ${error.message}`))
    }
  }
  await sql.end()
  expect(invalid).toEqual([])
})
