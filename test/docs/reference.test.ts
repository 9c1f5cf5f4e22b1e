import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { docsFolder, referencePages } from '../../scripts/reference/pages.ts'
import { schemaPages } from '../../scripts/reference/schema-page.ts'
import { migrateUp } from '../../src/database/migrate/migrate.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { freshDatabase } from '../support/database.ts'
import { sessionOn } from '../support/migrated.ts'

const pages = await referencePages()

test('the generated pages are up to date (else: npm run reference)', () => {
  const committed = [...pages.keys()].map((name) => [
    name,
    readFileSync(join(docsFolder, name), 'utf8'),
  ])
  expect(Object.fromEntries(committed)).toEqual(Object.fromEntries(pages))
})

test('every page of the reference lists its tables and errors', () => {
  expect(pages.get('contributing/internal-schema.md')).toContain('### leases\n')
  expect(pages.get('contributing/internal-schema.md')).toContain(
    '`worker` | text | The worker that runs it.',
  )
  expect(pages.get('reference/errors.md')).toContain('## NotMigratedError `NOT_MIGRATED`\n')
})

test('the page of the schema for users has the views, and no table', () => {
  expect(pages.get('reference/schema.md')).toContain('### all_jobs\n')
  expect(pages.get('reference/schema.md')).not.toContain('### leases\n')
})

test('a new column needs a description on the page about the schema', async () => {
  const column = { relation: 'jobs', name: 'colour', type: 'text' }
  const page = schemaPages(async (query) => (query.includes('pg_attribute') ? [column] : []))
  await expect(page).rejects.toThrow('"comment on" to the migration for [jobs.colour]')
})

test(
  'schema.sql loads, and migrate up recognises all its objects',
  { tags: ['slow'] },
  async () => {
    await using database = await freshDatabase()
    await using session = await sessionOn(database.url)
    await session.execute(pages.get('reference/schema.sql') ?? '')

    const { restored } = await migrateUp(session, createNamespace())

    expect(restored).toBeGreaterThanOrEqual(58)
  },
)
