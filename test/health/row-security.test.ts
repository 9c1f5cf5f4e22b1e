// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob, diagnose, migrations, open } from '../../src/index.ts'
import { freshDatabase } from '../support/database.ts'
import { DEFAULT_TEMPLATE } from '../support/migrated-template.ts'
import { runSql } from '../support/sql.ts'

const findings = async (target: string) =>
  (await diagnose(target)).findings.filter(({ code }) => code === 'rights-missing')

test('row-level security is named as the cause, with policies that repair it', async () => {
  await using database = await freshDatabase(DEFAULT_TEMPLATE)
  const sql = (text: string) => runSql(database.url, text)
  const url = new URL(database.url)
  url.username = `app_${database.name}`
  await sql(`create role ${url.username} login`)
  await using tables = migrations(database.url)
  await tables.grants(url.username)

  await sql('alter table millrace.ready enable row level security')
  await using mill = await open(url.href, { logger: false })
  await expect(mill.enqueue(defineJob('greet'))).rejects.toThrow('Row-level security must')
  expect((await findings(url.href))[0]?.message).toContain('hides rows of ready from')

  await sql('alter table millrace.migrations enable row level security')
  await expect(open(url.href)).rejects.toThrow('row-level security hides rows of migrations')
  expect(await findings(database.url)).toEqual([])
  expect((await diagnose(database.url)).skipped.join()).toContain('row-level security on ready')

  for (const { cure } of await findings(url.href)) await sql(cure)
  expect(await findings(url.href)).toEqual([])
  await mill.enqueue(defineJob('greet'))
})
