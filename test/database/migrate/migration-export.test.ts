import { createHash } from 'node:crypto'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { checkDatabase } from '../../../src/database/verify/check.ts'
import { exportMigrations } from '../../../src/database/migrate/migration-export.ts'
import { migrateUp } from '../../../src/database/migrate/migrate.ts'
import { migrationStatus } from '../../../src/database/migrate/migration-status.ts'
import { planMigration } from '../../../src/database/migrate/migration-plan.ts'
import { releasedMigrations } from '../../../src/database/migration-files.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { freshDatabase } from '../../support/database.ts'
import { sessionOn } from '../../support/migrated.ts'
import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'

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

test(
  'an exported file runs for a role that may not create schemas, if the schema exists',
  { tags: ['slow'] },
  async () => {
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
  },
)

test('the same release exports the same text again, and keeps existing files', async () => {
  await using directory = await temporaryDirectory()
  const [path = ''] = await exportMigrations(directory.path, createNamespace())
  const first = await readFile(path, 'utf8')

  await exportMigrations(directory.path, createNamespace())

  expect(await readFile(path, 'utf8')).toBe(first)
})

const digestOf = (texts: readonly string[]): string =>
  createHash('sha256').update(texts.join('')).digest('hex').slice(0, 16)
const readAll = (paths: readonly string[]): Promise<string[]> =>
  Promise.all(paths.map((path) => readFile(path, 'utf8')))

// The digests are those of the files that the releases wrote.
test.each([
  { release: 'preview', count: 11, digest: expect.any(String) },
  { release: '0.1.0', count: 21, digest: '62a78b319f65c1cc' },
  { release: '0.2.0', count: 45, digest: 'f30029331e8e0bc0' },
])(
  'the files of release $release are kept, since their tool may have their checksums',
  { tags: ['slow'] },
  async ({ release, count, digest }) => {
    await using directory = await temporaryDirectory()
    const namespace = createNamespace()
    const released = await releasedMigrations()
    const paths = (await exportMigrations(directory.path, namespace)).slice(0, count)
    for (const [index, migration] of released.slice(0, count).entries()) {
      const path = paths[index] ?? ''
      const text = (await readFile(path, 'utf8'))
        .replace(
          /Run each file[^]*?-- On Citus.*/,
          'Run it once, in one transaction, in the order of the names.\n\n-- Of a node of Citus these tables are its own; elsewhere this setting means nothing.',
        )
        .replaceAll(/set local citus.use_citus_managed_tables.*\n/g, '')
        .replace(/-- Workers queue behind[^]*?\$locks\$;\n\n/, '')
        .replace(namespace.apply(planMigration(migration, released).sql), () =>
          namespace.apply(migration.sql),
        )
      await writeFile(
        path,
        release === 'preview'
          ? text.replaceAll(/\n(-- Of a node.*\n)?set local citus.*\n/g, '')
          : text,
      )
    }

    const earlier = await readAll(paths)

    await exportMigrations(directory.path, namespace)

    expect(await readAll(paths)).toEqual(earlier)
    expect(digestOf(await readAll(paths))).toEqual(digest)
  },
)

// If this fails after a release, `exportMigrations` must accept that release's text too.
test('the text of exported files does not change', { tags: ['slow'] }, async () => {
  await using directory = await temporaryDirectory()
  const paths = await exportMigrations(directory.path, createNamespace())

  expect(digestOf(await readAll(paths.slice(0, 45)))).toMatchInlineSnapshot(`"88f2be54b2e3fa32"`)
})

test(
  'after the statements that a file lists, it builds no index on an existing table',
  { tags: ['slow'] },
  async () => {
    await using database = await freshDatabase()
    await using directory = await temporaryDirectory()
    await using session = await sessionOn(database.url)
    const indexes = () =>
      session.query({
        name: 'indexes',
        values: [],
        text: "select tablename, indexname from pg_indexes where schemaname = 'millrace'",
      })

    for (const text of await readAll(await exportMigrations(directory.path, createNamespace()))) {
      expect(text).toContain('one transaction per file')
      for (const [, sql = ''] of text.matchAll(/^-- {3}((?:begin|create) ?.*;)$/gm))
        await session.execute(sql)
      const existing = new Set((await indexes()).flatMap((row) => Object.values(row)))
      await session.execute(text)
      const built = (await indexes()).filter(
        ({ tablename, indexname }) => existing.has(tablename) && !existing.has(indexname),
      )
      expect(built).toEqual([])
    }

    expect(await checkDatabase(session, createNamespace())).toEqual([])
  },
)

test(
  'behind a report, a file lets writers pass and retries, unless it shares its transaction',
  { tags: ['slow'] },
  async () => {
    await using database = await freshDatabase()
    await using directory = await temporaryDirectory()
    await using tool = await sessionOn(database.url)
    await using report = await sessionOn(database.url)
    const namespace = createNamespace("it's $locks$", '%\\')
    const texts = await readAll(await exportMigrations(directory.path, namespace))
    const [previous = '', altersLeases = ''] = texts.slice(20)
    await tool.execute(texts.slice(0, 20).join(''))
    await report.execute(namespace.apply('begin; select from millrace.leases'))

    await expect(tool.execute(previous + altersLeases)).rejects.toThrow('one transaction per file')

    await tool.execute(previous)
    await tool.execute("begin; set local lock_timeout = '1h'")
    const running = tool.execute(altersLeases)
    const sleeping =
      "select from pg_stat_activity where datname = current_database() and wait_event = 'PgSleep'"
    await until(async () => (await runSql(database.url, sleeping)).length > 0)
    await runSql(database.url, namespace.apply('update millrace.leases set run = run'))
    await report.execute('commit')
    await running
    expect(await tool.query({ name: 'show', text: 'show lock_timeout', values: [] })).toEqual([
      { lock_timeout: '1h' },
    ])
  },
)

test('a different file with the same name is not overwritten', { tags: ['slow'] }, async () => {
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
])(
  'an exported file that now has %s is accepted and not rewritten',
  { tags: ['slow'] },
  async (_what, change) => {
    await using directory = await temporaryDirectory()
    const [path = ''] = await exportMigrations(directory.path, createNamespace())
    const changed = change(await readFile(path, 'utf8'))
    await writeFile(path, changed)

    await exportMigrations(directory.path, createNamespace())

    expect(await readFile(path, 'utf8')).toBe(changed)
  },
)

test('exported files that ran with CRLF pass the check', { tags: ['slow'] }, async () => {
  await using database = await freshDatabase()
  await using directory = await temporaryDirectory()
  await using session = await sessionOn(database.url)
  for (const path of await exportMigrations(directory.path, createNamespace())) {
    await runSql(database.url, (await readFile(path, 'utf8')).replaceAll('\n', '\r\n'))
  }

  expect(await checkDatabase(session, createNamespace())).toEqual([])
})
