// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob, migrations, open } from '../../src/index.ts'
import { freshDatabase } from '../support/database.ts'
import { runSql } from '../support/sql.ts'

const slow = defineJob('slow', { retry: { failures: 1 } })

test('a role with very short timeouts can migrate, and its runs may take longer', async () => {
  await using database = await freshDatabase()
  const role = `hasty_${database.name}`
  const known = await runSql(
    database.url,
    "select name::text from pg_settings where name in ('transaction_timeout', 'idle_session_timeout')",
  )
  const set = known.map(({ name }) => `alter role ${role} set ${String(name)} = '100ms'`)
  await runSql(database.url, [`create role ${role} login superuser`, ...set].join(';'))
  const url = new URL(database.url)
  url.username = role

  await using tables = migrations(url.href)
  expect((await tables.up()).applied.length).toBeGreaterThan(10)

  await using mill = await open(url.href, { logger: false })
  const worker = mill.worker().handle(slow, (_input, run) =>
    run.transaction(async (tx) => {
      await tx.query('select pg_sleep(0.4)')
      await tx.query('select 1')
    }),
  )
  await worker.start()
  expect(await mill.jobs.wait((await mill.enqueue(slow)).id)).toMatchObject({
    state: 'completed',
  })
  await mill.close()
  await tables.close()
  await runSql(database.url, `drop owned by ${role} cascade; drop role ${role}`)
})
