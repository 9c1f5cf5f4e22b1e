import { expect, test } from 'vitest'
import { checkDatabase } from '../../../src/database/verify/check.ts'
import { grantRole, grantStatements } from '../../../src/database/migrate/grants.ts'
import { migrateUp } from '../../../src/database/migrate/migrate.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { requireTransaction } from '../../../src/database/drivers/borrowed/borrowed.ts'
import { freshDatabase } from '../../support/database.ts'
import { sessionOn } from '../../support/migrated.ts'
import { laterMigration, newestReleased, withLater } from '../../support/migrations.ts'
import { createRole } from '../../support/roles.ts'
import { runSql } from '../../support/sql.ts'

test('a role that owns nothing can work after its grants, and cannot alter a table', async () => {
  await using database = await freshDatabase()
  await using owner = await sessionOn(database.url)
  const namespace = createNamespace('app', "it's_")
  await migrateUp(owner, namespace)
  const role = `App "${database.name}"`
  const named = `"App ""${database.name}"""`
  await runSql(database.url, `create role ${named} login password 'secret'`)
  const url = new URL(database.url)
  url.username = encodeURIComponent(role)
  url.password = 'secret'
  try {
    const statements = await grantRole(owner, namespace, role)
    await grantRole(owner, namespace, role)

    expect(statements).toEqual(grantStatements(namespace, role))
    await using session = await sessionOn(url.href)
    expect(await checkDatabase(session, namespace)).toEqual([])
    const run = (sql: string) => runSql(url.href, namespace.apply(sql))
    expect(await run("select millrace.enqueue('kind') is not null as enqueued")).toEqual([
      { enqueued: true },
    ])
    expect(await run('select state from millrace.all_jobs')).toEqual([{ state: 'pending' }])
    await run(`insert into millrace.journal (job_id, at, run, failures, outcome)
      values ('a', now(), 1, 0, 'completed')`)
    await run('delete from millrace.ready; update millrace.jobs set priority = 1')
    await run(`begin; ${requireTransaction.text}; commit`)
    await expect(run('create table millrace.mine (id int)')).rejects.toThrow('permission denied')
    await expect(run('drop table millrace.jobs')).rejects.toThrow('must be owner')
    await expect(run('delete from millrace.migrations')).rejects.toThrow('permission denied')
  } finally {
    await runSql(database.url, `drop owned by ${named}; drop role ${named}`)
  }
})

test('objects that a later release has dropped are skipped, and other missing ones are an error', async () => {
  await using database = await freshDatabase()
  await using owner = await sessionOn(database.url)
  await using app = await createRole(database, 'app')
  const namespace = createNamespace()
  await migrateUp(owner, namespace)
  await owner.execute('drop table millrace.decisions; drop function millrace.forget_kind')
  await expect(grantRole(owner, namespace, app.name)).rejects.toThrow(/decisions.* does not exist/)
  expect(await app.privileges()).toEqual([])

  const newest = await newestReleased()
  const migrations = await withLater(laterMigration(newest + 1, 'select', newest))
  await migrateUp(owner, namespace, { migrations })

  expect(await grantRole(owner, namespace, app.name)).toEqual(
    grantStatements(namespace, app.name).filter((sql) => !/"(?:decisions|forget_kind)/.test(sql)),
  )
  expect(await app.privileges()).toContain('jobs INSERT')
})

test('a missing role is an error that says how to create it', { tags: ['slow'] }, async () => {
  await using database = await freshDatabase()
  await using owner = await sessionOn(database.url)
  await migrateUp(owner, createNamespace())

  await expect(grantRole(owner, createNamespace(), 'nobody here')).rejects.toMatchObject({
    code: 'INVALID_NAME',
    message: expect.stringContaining('create role "nobody here" login'),
  })
})
