// @module-tag slow
import { readdirSync, readFileSync } from 'node:fs'
import postgres from 'postgres'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { sampleClock } from '../../../src/database/connections/clock-sample.ts'
import { createNodePostgresEngine } from '../../../src/database/drivers/node-postgres/node-postgres.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { bind, render, ELAPSED_MS } from '../../../src/database/statement.ts'
import type { Parameters } from '../../../src/database/statement.ts'
import { expectedCatalogue, sequencesOf } from '../../../src/database/verify/catalogue.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { setup } from '../../support/mill.ts'
import { allStatements } from '../../support/all-statements.ts'
import { COLUMNS } from './statement-columns.ts'

const namespace = createNamespace('t_statements')
const statements = await allStatements()
let sql: postgres.Sql

beforeAll(async () => {
  const { close } = await setup({ schema: namespace.schema })
  await close()
  sql = postgres(await databaseOfFile(), { max: 1, onnotice: () => {} })
})
afterAll(() => sql.end())

test('every statement of src is checked here', () => {
  expect(statements.length).toBeGreaterThan(20)
  expect(new Set(statements.map(({ name }) => name))).toEqual(new Set(Object.keys(COLUMNS)))
})

describe.each(statements.map((each) => [each.name, each] as const))('%s', (name, statement) => {
  test('is accepted by the server, and returns the columns of its TypeScript type', async () => {
    const described = await sql.unsafe(render(statement, namespace)).describe()
    const columns = described.columns.map((column) => [column.name, typeOf(column.type)] as const)
    expect(Object.fromEntries(columns)).toEqual(COLUMNS[name])
    expect(described.types).toHaveLength(statement.parameters.length)
  })

  test('has only columns of the four types that all drivers return alike', async () => {
    const { columns } = await sql.unsafe(render(statement, namespace)).describe()
    const types = columns.map(({ type }) => typeOf(type))
    const allowed = new Set<unknown>(['text', 'int4', 'float8', 'bool', 'void'])
    expect(types.filter((type) => !allowed.has(type))).toEqual([])
  })

  test('names its tables in the default schema, so that it can be pasted into psql', () => {
    const tables = [...statement.text.matchAll(/\b(?:from|join|into|update)\s+millrace\.(\w+)/g)]
    const known = new Set([
      'jobs',
      'ready',
      'leases',
      'finished',
      'journal',
      'timeline',
      'carries',
      'queues',
      'workers',
      'rollups',
      'rollup_minutes',
      'rollup_hours',
      'totals',
      'time_series',
      'schedules',
      'stopped_workers',
      'kinds',
      'kind_declarations',
      'kind_publishers',
      'forget_kind',
      'throttles',
      'locks',
      'lock_waiters',
      'streams',
      'event_inbox',
      'events',
      'consumers',
      'sequence_events',
      'outbox_inbox',
      'outbox_line',
      'outbox_heads',
      'migrations',
      'environments',
      'decisions',
      'logs',
      'outputs',
      'steps',
      'signals',
      'follow_ups',
      'children',
      'follow_ups',
      'former_children',
      'suspensions',
      'queue_limits',
      'limit_usage',
      'queue_capacity',
      'limit_capacity',
      'lock_keys',
      'stranded_messages',
      'skipped_hooks',
      ...sequencesOf(expectedCatalogue()).map((sequence) => sequence.name),
    ])
    expect(tables.map(([, table = '']) => table).filter((table) => !known.has(table))).toEqual([])
  })
})

test('a missing parameter throws, instead of being sent as NULL', () => {
  const statement = statements.find(({ name }) => name === 'next_jobs')
  const params: Parameters = { most: 1, now: '' }

  expect(() => statement && bind(statement, params, namespace)).toThrow(
    'next_jobs is missing the parameter $queue',
  )
})

describe('names', () => {
  const names = statements.map(({ name }) => name)

  test('are unique, and short enough for every driver', () => {
    expect(names).toHaveLength(new Set(names).size)
    expect(names.filter((name) => !/^[a-z_]{3,50}$/.test(name))).toEqual([])
  })

  test('are the names of the prepared statements', async () => {
    await using engine = createNodePostgresEngine({ url: await databaseOfFile() })
    await using session = await engine.connect({ purpose: 'test', timeoutMs: 10_000 })
    const parameterless = statements.filter(
      (each) => each.parameters.length === 0 && /^\s*select/.test(each.text),
    )
    expect(parameterless.map(({ name }) => name)).toContain('sample_clock')
    for (const each of parameterless) await session.query(bind(each, {}, namespace))
    const rows = await session.query({
      name: 'look',
      text: `select split_part(name, '~', 1) as name from pg_prepared_statements where name not like 'look~%' order by 1`,
      values: [],
    })
    expect(rows.map((row) => row['name'])).toEqual(parameterless.map(({ name }) => name).toSorted())
  })
})

describe("the database's clock", () => {
  const CLOCK =
    /\b(?:now\s*\(|clock_timestamp|statement_timestamp|transaction_timestamp|timeofday|current_(?:timestamp|date|time)\b|localtime(?:stamp)?\b|age\s*\(\s*\w+\s*\)|['"](?:now|today|tomorrow|yesterday)['"])/i

  test('is read by the statement that samples it', () => {
    expect(sampleClock.text).toMatch(CLOCK)
  })

  test('is read by no other statement, except to measure how long a statement took', () => {
    const reading = statements
      .filter(({ text }) => CLOCK.test(text.replaceAll(ELAPSED_MS, '')))
      .map(({ name }) => name)
    // The doctor compares the server's clock with the times in its tables.
    // The start time of a transaction only identifies it.
    expect(reading).toEqual([
      'sample_clock',
      'old_snapshots',
      'written_times',
      'bound_transaction',
      'bound_and_lock',
    ])
  })

  // The released statement `lock_keys` has no `$now`. Its time only says when a lock's row may be pruned.
  test('is read in the migrations only by the SQL functions for triggers, lock_keys and the relay', () => {
    const folder = new URL('../../../src/database/migrations/', import.meta.url)
    const files = readdirSync(folder).filter((file) => file.endsWith('.sql'))
    expect(files.length).toBeGreaterThan(1)
    const reading = files.filter((file) => {
      const text = readFileSync(new URL(file, folder), 'utf8').replaceAll(/--.*$/gm, '')
      return CLOCK.test(
        text.replace(
          /create (?:or replace )?function millrace\.(?:enqueue|enqueue_in_group|lock_keys|record_legacy_limits|add_job|write_job|merge_job|is_own_write|announce_job|send_signal|apply_cancel|finish_cancels|send_hint|relay_hints|has_worker_without_relay|check_deferred_hint)\([\s\S]*?\$body\$;/g,
          '',
        ),
      )
    })
    // There the start time of a transaction only identifies it.
    expect(reading).toEqual(['0062-skipped-triggers.sql'])
  })
})

/** The names of PostgreSQL's types by their oid, as far as they matter here. */
function typeOf(oid: number): string {
  return { 16: 'bool', 23: 'int4', 25: 'text', 701: 'float8', 2278: 'void' }[oid] ?? `type ${oid}`
}
