// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import { untilBlocked } from '../../support/blocked.ts'
import { collect } from '../../support/collect.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { setup } from '../../support/mill.ts'

const visit = defineJob('visit')

test('a job can be read while the statistics take long', async () => {
  await using t = await setup()
  const { mill, sql } = t
  const { id } = await mill.enqueue(visit)
  const watch = await t.session()
  await sql.query('begin')
  await sql.query('lock table workers in access exclusive mode')
  const stats = mill.jobs.stats()
  await untilBlocked(watch)
  expect((await mill.jobs.get(id))?.state).toBe('pending')
  expect(await mill.queues.next('default')).toHaveLength(1)
  await sql.query('commit')
  expect((await stats).total.due.value).toBe(1)
})

test('lists and statistics open one more connection, and short reads none', async () => {
  await using t = await setup({ database: await databaseOfFile() })
  const { mill, sql } = t
  const { id } = await mill.enqueue(visit)
  const connections = async (): Promise<number> => {
    const { rows } = await sql.query<{ count: number }>(
      `select count(*)::int from pg_stat_activity where datname = current_database()`,
    )
    return rows[0]?.count ?? 0
  }
  await mill.jobs.get(id)
  const before = await connections()
  await mill.jobs.explain(id)
  expect(await connections()).toBe(before)
  await mill.jobs.stats()
  await collect(mill.jobs.list())
  expect(await connections()).toBe(before + 1)
})
