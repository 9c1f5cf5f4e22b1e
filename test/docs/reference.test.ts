import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { referenceFolder, referencePages } from '../../scripts/reference/pages.ts'
import { schemaPage } from '../../scripts/reference/schema-page.ts'
import { migrateUp } from '../../src/database/migrate/migrate.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { freshDatabase } from '../support/database.ts'
import { sessionOn } from '../support/migrated.ts'

const pages = await referencePages()

test('the generated pages of docs/reference are up to date (else: npm run reference)', () => {
  const committed = [...pages.keys()].map((name) => [
    name,
    readFileSync(join(referenceFolder, name), 'utf8'),
  ])
  expect(Object.fromEntries(committed)).toEqual(Object.fromEntries(pages))
})

test('every page of the reference lists its tables and errors', () => {
  expect(pages.get('schema.md')).toContain('### leases\n')
  expect(pages.get('schema.md')).toContain('`worker` | text | The worker that runs it.')
  expect(pages.get('errors.md')).toContain('## NotMigratedError `NOT_MIGRATED`\n')
})

test('a new column needs a description on the page about the schema', async () => {
  const column = { relation: 'jobs', name: 'colour', type: 'text' }
  const page = schemaPage(async (query) => (query.includes('pg_attribute') ? [column] : []))
  await expect(page).rejects.toThrow('"comment on" to the migration for [jobs.colour]')
})

test(
  'schema.sql loads, and migrate up recognises all its objects',
  { tags: ['slow'] },
  async () => {
    await using database = await freshDatabase()
    await using session = await sessionOn(database.url)
    await session.execute(pages.get('schema.sql') ?? '')

    const { restored } = await migrateUp(session, createNamespace())

    expect(restored).toBeGreaterThanOrEqual(58)
  },
)
