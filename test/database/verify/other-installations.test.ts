// @module-tag slow
import { diagnose, open } from 'millrace'
import { expect, test } from 'vitest'
import { freshDatabase } from '../../support/database.ts'
import { runSql } from '../../support/sql.ts'

test('if the tables are missing, the error first names the installation that exists', async () => {
  await using database = await freshDatabase()
  await runSql(database.url, 'create table public.migrations (id int)')
  await expect(open(database.url)).rejects.toThrow(/^the database has no schema/)

  await (await open(database.url, { schema: 'my shop', prefix: 'q_', migrate: 'auto' })).close()
  await expect(open(database.url)).rejects.toMatchObject({
    code: 'NOT_MIGRATED',
    schema: 'millrace',
    problems: [{ command: 'npx --no-install millrace migrate up' }],
    message: expect.stringMatching(
      /^this database has Millrace in schema "my shop" with prefix "q_". To use it, pass --schema 'my shop' --prefix q_.*has no schema "millrace"/,
    ),
  })
  const { findings } = await diagnose(database.url)
  expect(findings.map(({ message }) => message).join()).toContain("--schema 'my shop'")
})
