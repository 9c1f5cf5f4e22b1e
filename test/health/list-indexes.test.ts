// @module-tag slow
import { expect, test } from 'vitest'
import { createNamespace, quoted } from '../../src/database/namespace.ts'
import { defineJob } from '../../src/index.ts'
import { createIndexSql } from '../../src/jobs/inspect/list/index-statements.ts'
import { millrace } from '../support/command-line.ts'
import { setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'

const suggestionsOf = async ({ mill }: Setup) => (await mill.health.diagnose()).suggestions ?? []

test('a large history gets suggestions whose SQL runs as printed', async () => {
  const names = { schema: `Ada's $jobs`, prefix: 'app_' }
  await using t = await setup(names)
  expect(await t.mill.health.diagnose()).not.toHaveProperty('suggestions')
  await t.sql.query(`update pg_class set reltuples = 500000 where oid = 'app_finished'::regclass`)
  const suggestions = await suggestionsOf(t)
  expect(suggestions.map(({ code }) => code)).toEqual(['kind-index', 'queue-index'])

  const env = { DATABASE_URL: t.url }
  const printed = await millrace(['doctor', '--schema', t.schema, '--prefix', 'app_'], { env })
  expect(printed.code).toBe(0)
  for (const { message, cure } of suggestions) {
    expect(printed.out).toContain(`suggestion: ${message}\n  ${cure}\n`)
    await t.sql.query(cure)
  }

  await t.sql.query(`update pg_class set reltuples = 500000 where oid = 'app_finished'::regclass`)
  await using restarted = await setup(names)
  const diagnosis = await restarted.mill.health.diagnose()
  expect(diagnosis).not.toHaveProperty('suggestions')
  expect(diagnosis.passed).toContain('lists by queue use the index app_finished_by_queue')
})

test('a build blocks no write, and lists ignore the index if it fails', async () => {
  await using t = await setup()
  const [writer, builder] = [await t.session(), await t.session()]
  const { rows } = await builder.query('select pg_backend_pid() as pid')
  await writer.query('begin; lock table finished in row exclusive mode')
  const build = builder
    .query(createNamespace(t.schema).apply(createIndexSql('kind')))
    .catch((error: unknown) => error)
  await until(() => t.sql.query(`select 'finished_by_kind'::regclass`))
  const { id } = await t.mill.enqueue(defineJob('greet'))
  await t.mill.jobs.cancel(id)
  const during = await t.mill.health.diagnose()
  expect(during).not.toHaveProperty('suggestions')
  expect(during.skipped).toContain('the index finished_by_kind: a build is in progress')

  await t.sql.query('select pg_cancel_backend($1)', [rows[0].pid])
  expect(await build).toMatchObject({ code: '57014' })
  await writer.query('rollback')
  await using restarted = await setup({ schema: t.schema })
  using sent = watchStatements(t.schema)
  const list = restarted.mill.jobs.list({ kind: 'greet' })
  await list.page()
  expect((await list.page()).items).toMatchObject([{ id }])
  expect(sent.count('list_by_kind_newest')).toBe(0)

  const cure = `drop index concurrently ${quoted(t.schema)}."finished_by_kind"`
  expect(await suggestionsOf(t)).toMatchObject([{ code: 'invalid-index', cure }])
  await t.sql.query(cure)
  expect(await suggestionsOf(t)).toEqual([])
})
