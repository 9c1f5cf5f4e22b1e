import { afterAll, beforeAll, expect, test } from 'vitest'
import { startMillrace } from '../support/command-line.ts'
import { freshDatabase } from '../support/database.ts'
import type { FreshDatabase } from '../support/database.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'

let database: FreshDatabase

beforeAll(async () => {
  database = await freshDatabase()
})

afterAll(() => database.drop())

test.each<readonly [when: string, hasCome: () => Promise<boolean>]>([
  ['as soon as it has created its schema', async () => (await benchSchemas()).length === 1],
  ['while it drains', hasDrained],
])('SIGINT ends the benchmark and drops its schema: %s', async (_when, isReached) => {
  const child = startMillrace(['bench', '-d', database.url, '--jobs', '6000', '-c', '1'])
  const ended = new Promise((resolve) => child.on('close', resolve))
  let out = ''
  child.stdout.on('data', (chunk) => (out += chunk))
  await until(isReached, { ms: 60_000 })

  child.kill('SIGINT')

  expect(await ended).toBe(1)
  expect(out).toBe('interrupted before completion\n')
  expect(await benchSchemas()).toEqual([])
})

async function hasDrained(): Promise<boolean> {
  const [schema] = await benchSchemas()
  const rows = await runSql(database.url, `select job_id from ${String(schema)}.finished limit 1`)
  return rows.length > 0
}

async function benchSchemas(): Promise<readonly unknown[]> {
  const schemas = await schemasOf(database.url)
  return schemas.filter((name) => String(name).startsWith('millrace_bench_'))
}

async function schemasOf(url: string): Promise<readonly unknown[]> {
  const rows = await runSql(
    url,
    String.raw`select nspname from pg_namespace where nspname !~ '^pg_' and nspname <> 'information_schema' order by nspname`,
  )
  return rows.map(({ nspname }) => nspname)
}
