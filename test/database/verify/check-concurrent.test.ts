// @module-tag slow
import { Client } from 'pg'
import { expect, test } from 'vitest'
import { checkDatabase } from '../../../src/database/verify/check.ts'
import type { Queryable } from '../../../src/database/database.ts'
import { releasedMigrations } from '../../../src/database/migration-files.ts'
import { migrateUp } from '../../../src/database/migrate/migrate.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { freshDatabase } from '../../support/database.ts'
import { sessionOn } from '../../support/migrated.ts'
import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'

const namespace = createNamespace()

async function connected(url: string) {
  const client = new Client(url)
  await client.connect()
  return Object.assign(client, { [Symbol.asyncDispose]: () => client.end() })
}

test('REINDEX CONCURRENTLY is not reported as drift, neither while it runs nor after it was cancelled', async () => {
  await using database = await freshDatabase()
  await using session = await sessionOn(database.url)
  await migrateUp(session, namespace)
  await using reader = await connected(database.url)
  await using operator = await connected(database.url)
  await reader.query('begin isolation level repeatable read; select count(*) from millrace.jobs')
  // It waits for the reader before it swaps the new indexes for the old ones.
  const reindexed = operator.query('reindex table concurrently millrace.jobs').catch(String)
  const copies = () =>
    runSql(
      database.url,
      "select from pg_class where relname like 'jobs%\\_ccnew' and relkind = 'i'",
    )
  await until(async () => (await copies()).length > 0)

  expect(await checkDatabase(session, namespace)).toEqual([])
  await reader.query(
    "select pg_cancel_backend(pid) from pg_stat_activity where query like 'reindex table%' and datname = current_database()",
  )
  expect(await reindexed).toContain('canceling statement')

  expect(await copies()).not.toEqual([])
  expect(await checkDatabase(session, namespace)).toEqual([])
})

test('a migration applied while the check runs is not reported as drift', async () => {
  await using database = await freshDatabase()
  await using session = await sessionOn(database.url)
  await using other = await sessionOn(database.url)
  await migrateUp(session, namespace, { migrations: (await releasedMigrations()).slice(0, 3) })
  let isMigrated = false
  const meanwhile: Queryable = {
    async query(query) {
      const rows = await session.query(query)
      if (!isMigrated) await migrateUp(other, namespace)
      isMigrated = true
      return rows
    },
  }

  expect(await checkDatabase(meanwhile, namespace)).toEqual([])
})
