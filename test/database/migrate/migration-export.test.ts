import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { checkDatabase } from '../../../src/database/verify/check.ts'
import { exportMigrations } from '../../../src/database/migrate/migration-export.ts'
import { migrateUp } from '../../../src/database/migrate/migrate.ts'
import { migrationStatus } from '../../../src/database/migrate/migration-status.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { freshDatabase } from '../../support/database.ts'
import { sessionOn } from '../../support/migrated.ts'
import { runSql } from '../../support/sql.ts'

async function temporaryDirectory() {
  const path = await mkdtemp(join(tmpdir(), 'millrace-'))
  return { path, [Symbol.asyncDispose]: () => rm(path, { recursive: true }) }
}

test.each([
  ['millrace', ''],
  ['app', 'work_'],
  [`it's "$body$"`, '{{schema}}\\'],
])(
  'after another tool ran the exported files the check finds no problem: %j %j',
  { tags: ['slow'] },
  async (schema, prefix) => {
    await using database = await freshDatabase()
    await using directory = await temporaryDirectory()
    await using session = await sessionOn(database.url)
    const namespace = createNamespace(schema, prefix)

    for (const path of await exportMigrations(join(directory.path, 'sql'), namespace)) {
      await runSql(database.url, `begin;\n${await readFile(path, 'utf8')}\ncommit;`)
    }

    expect(await checkDatabase(session, namespace)).toEqual([])
    expect(await migrateUp(session, namespace)).toEqual({ applied: [] })
    const { migrations } = await migrationStatus(session, namespace)
    expect(migrations[0]).toMatchObject({
      state: 'applied',
      release: null,
      appliedAt: expect.any(Date),
    })
  },
)

test('an exported file runs for a role that may not create schemas, if the schema exists', async () => {
  await using database = await freshDatabase()
  await using directory = await temporaryDirectory()
  const role = `tool_${database.name}`
  await runSql(database.url, `create role ${role}; create schema millrace authorization ${role}`)
  const [path = ''] = await exportMigrations(directory.path, createNamespace())
  try {
    await runSql(database.url, `set role ${role};\n${await readFile(path, 'utf8')}`)
    expect(await runSql(database.url, 'select id from millrace.migrations')).toEqual([{ id: 1 }])
  } finally {
    await runSql(database.url, `drop owned by ${role} cascade; drop role ${role}`)
  }
})

test('the same release exports the same text again, and keeps existing files', async () => {
  await using directory = await temporaryDirectory()
  const [path = ''] = await exportMigrations(directory.path, createNamespace())
  const first = await readFile(path, 'utf8')

  await exportMigrations(directory.path, createNamespace())

  expect(await readFile(path, 'utf8')).toBe(first)
})

test('a file exported by release 0.1.0 is not changed, since the tool that ran it may have its checksum', async () => {
  await using directory = await temporaryDirectory()
  const [path = ''] = await exportMigrations(directory.path, createNamespace())
  const earlier = (await readFile(path, 'utf8'))
    .replace(/^-- Of a node of Citus.*\nset local citus.*\n\n/m, '')
    .replace(/\nset local citus.*\n$/, '')
  expect(earlier).not.toContain('citus')
  await writeFile(path, earlier)

  await exportMigrations(directory.path, createNamespace())

  expect(await readFile(path, 'utf8')).toBe(earlier)
})

test('a different file with the same name is not overwritten', async () => {
  await using directory = await temporaryDirectory()
  const path = join(directory.path, '0001-jobs.sql')
  await writeFile(path, 'mine')

  await expect(exportMigrations(directory.path, createNamespace())).rejects.toMatchObject({
    code: 'MIGRATION',
    migration: path,
  })
  expect(await readFile(path, 'utf8')).toBe('mine')
})

test.each<readonly [string, (text: string) => string]>([
  ['CRLF', (text) => text.replaceAll('\n', '\r\n')],
  ['a BOM', (text) => `\uFEFF${text}`],
  ['no final newline', (text) => text.trimEnd()],
])('an exported file that now has %s is accepted and not rewritten', async (_what, change) => {
  await using directory = await temporaryDirectory()
  const [path = ''] = await exportMigrations(directory.path, createNamespace())
  const changed = change(await readFile(path, 'utf8'))
  await writeFile(path, changed)

  await exportMigrations(directory.path, createNamespace())

  expect(await readFile(path, 'utf8')).toBe(changed)
})

test('exported files that ran with CRLF pass the check', { tags: ['slow'] }, async () => {
  await using database = await freshDatabase()
  await using directory = await temporaryDirectory()
  await using session = await sessionOn(database.url)
  for (const path of await exportMigrations(directory.path, createNamespace())) {
    await runSql(database.url, (await readFile(path, 'utf8')).replaceAll('\n', '\r\n'))
  }

  expect(await checkDatabase(session, createNamespace())).toEqual([])
})
