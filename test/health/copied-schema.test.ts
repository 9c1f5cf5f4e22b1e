// @module-tag slow
import { expect, test } from 'vitest'
import { releasedMigrations } from '../../src/database/migration-files.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { defineJob, migrations, open } from '../../src/index.ts'
import { freshDatabase } from '../support/database.ts'
import { runSql } from '../support/sql.ts'

test('doctor finds a schema that was copied from a template, and its fix works', async () => {
  await using database = await freshDatabase()
  const { url } = database
  await using tables = migrations(url, { schema: 'template' })
  await tables.up()
  const [template, copy] = [createNamespace('template'), createNamespace('acme')]
  await runSql(
    url,
    'create schema acme; create table acme.migrations (like template.migrations including all); insert into acme.migrations table template.migrations',
  )
  for (const [index, { sql }] of (await releasedMigrations()).entries()) {
    // The later ones are an upgrade of the copy.
    await runSql(
      url,
      copy.apply(index < 66 ? sql.replaceAll('{{channel}}', template.channel) : sql),
    )
  }
  await using mill = await open(url, { schema: 'acme', logger: false })
  const findings = async () =>
    (await mill.health.diagnose()).findings.filter(({ code }) => code === 'schema-differs')
  const [finding] = await findings()
  expect(finding?.message).toContain('created for another schema')

  await runSql(url, finding?.cure ?? '')
  expect(await findings()).toEqual([])
  const sync = defineJob('sync', { queue: 'api', limits: { concurrency: 1 } })
  const { id } = await mill.enqueue(sync)
  await mill
    .worker()
    .handle(sync, () => undefined)
    .run({ until: 'idle' })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed' })
})
