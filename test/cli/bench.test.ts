// @module-tag slow
import { afterAll, beforeAll, expect, test } from 'vitest'
import { millrace } from '../support/command-line.ts'
import { databaseUrl, freshDatabase } from '../support/database.ts'
import type { FreshDatabase } from '../support/database.ts'
import { runSql } from '../support/sql.ts'

let database: FreshDatabase

beforeAll(async () => {
  database = await freshDatabase()
  await runSql(database.url, 'create schema millrace; create table millrace.jobs (precious text)')
})

afterAll(() => database.drop())

const TINY = ['--jobs', '40', '--concurrency', '3']

test('the benchmark measures every phase in a temporary schema, and drops it at the end', async () => {
  const { code, out, err } = await millrace(['bench', '-d', database.url, '--json', ...TINY])

  expect({ code, err }).toEqual({ code: 0, err: '' })
  const report: Report = JSON.parse(out)
  expect(report.schema).toMatch(/^millrace_bench_[0-9a-f]{12}$/)
  expect(report.phases.map(({ name, jobs }) => [name, jobs])).toEqual([
    ['one-by-one', 1],
    ['callers', 20],
    ['bulk', 40],
    ['drain-default', 61],
    ['drain', 40],
  ])
  for (const { jobsPerSecond, bound } of report.phases) {
    expect(jobsPerSecond).toBeGreaterThan(0)
    expect(bound).not.toBe('')
  }
  expect(report.latency.jobs).toBe(40)
  expect(report.latency.p50).toBeGreaterThan(0)
  expect(report.latency.p99).toBeGreaterThanOrEqual(report.latency.p50)
  expect(report.commitMs).toBeGreaterThan(0)
  expect(await schemasOf(database.url)).toEqual(['millrace', 'public'])
  expect(await runSql(database.url, 'select precious from millrace.jobs')).toEqual([])
})

interface Report {
  readonly schema: string
  readonly commitMs: number
  readonly phases: readonly {
    readonly name: string
    readonly jobs: number
    readonly jobsPerSecond: number
    readonly bound: string
  }[]
  readonly latency: { readonly jobs: number; readonly p50: number; readonly p99: number }
}

test('without --json the benchmark prints a table and where it measured', async () => {
  const env = { DATABASE_URL: withPassword(database.url), MILLRACE_SCHEMA: 'millrace' }

  const { code, out, err } = await millrace(['bench', ...TINY], { env })

  expect(code).toBe(0)
  expect(err).toMatch(/in the new schema millrace_bench_[0-9a-f]+/)
  for (const line of ['enqueue, one by one', 'run, 3 at once', 'p99', 'round trip']) {
    expect(out).toContain(line)
  }
  expect(out + err).not.toContain('secret')
})

test('a benchmark that fails drops its schema', async () => {
  await using other = await freshDatabase()
  await runSql(other.url, REJECT_TABLES)

  const { code, err } = await millrace(['bench', '-d', other.url, ...TINY])

  expect(code).not.toBe(0)
  expect(err).toContain('no more tables here')
  expect(await schemasOf(other.url)).toEqual(['public'])
})

const REJECT_TABLES = `
create function refuse() returns event_trigger language plpgsql as $$
begin
  raise exception 'no more tables here';
end $$;
create event trigger refuse on ddl_command_end when tag in ('CREATE TABLE')
execute function refuse()`

test('a schema that cannot be dropped is reported, with the command that drops it', async () => {
  await using other = await freshDatabase()
  await runSql(other.url, REJECT_DROPS)

  const { code, err } = await millrace(['bench', '-d', other.url, ...TINY])

  const [schema] = await schemasOf(other.url)
  expect(code).toBe(4)
  expect(err).toContain(
    `DATABASE: the schema "${String(schema)}" could not be dropped: nothing goes here`,
  )
  expect(err).toContain(`Run: drop schema ${String(schema)} cascade`)
})

const REJECT_DROPS = `
create function refuse() returns event_trigger language plpgsql as $$
begin
  raise exception 'nothing goes here';
end $$;
create event trigger refuse on ddl_command_start when tag in ('DROP SCHEMA')
execute function refuse()`

test('without the privilege to create a schema the benchmark reports which privilege is missing', async () => {
  await using other = await freshDatabase()
  await runSql(other.url, `create role ${other.name} login`)
  const url = new URL(databaseUrl(other.url, other.name))
  url.username = other.name

  const { code, err } = await millrace(['bench', '-d', url.href, ...TINY])

  await runSql(other.url, `drop role ${other.name}`)
  expect(code).toBe(4)
  expect(err).toMatch(
    /^DATABASE: the schema "millrace_bench_\w+" could not be created: permission/m,
  )
  expect(err).toContain('Grant the role CREATE')
})

test.each<readonly [what: string, args: readonly string[], why: string]>([
  ['no database', [], 'no database is specified'],
  ['an embedded one', ['-d', './data'], 'the benchmark needs a server'],
  ['a schema', ['-d', 'postgres://localhost/none', '-s', 'orders'], 'a new schema'],
  ['a prefix', ['-d', 'postgres://localhost/none', '-p', 'x_'], 'a new schema'],
  ['no jobs', ['-d', 'postgres://localhost/none', '--jobs', '0'], 'an integer of at least 1'],
  ['no runs', ['-d', 'postgres://localhost/none', '-c', 'many'], 'an integer of at least 1'],
])('invalid arguments are rejected with exit code 2: %s', async (_what, args, why) => {
  const { code, err } = await millrace(['bench', ...args])
  expect(err).toContain(why)
  expect(code).toBe(2)
})

async function schemasOf(url: string): Promise<readonly unknown[]> {
  const rows = await runSql(
    url,
    String.raw`select nspname from pg_namespace where nspname !~ '^pg_' and nspname <> 'information_schema' order by nspname`,
  )
  return rows.map(({ nspname }) => nspname)
}

function withPassword(text: string): string {
  const url = new URL(text)
  url.password = 'secret'
  return url.href
}
