import { beforeAll, expect, test } from 'vitest'
import { defineHandlers, defineJob } from '../../src/index.ts'
import { testMill } from '../../src/testing/index.ts'
import { acquireEmbedded } from '../../src/testing/namespace/embedded.ts'
import { openSession } from '../../src/testing/namespace/test-namespace.ts'

const job = defineJob('job')

/** A whole test, whose job runs the statements in a transaction. Returns the rows of the last. */
async function runTest(...statements: readonly string[]): Promise<readonly unknown[]> {
  await using mill = await testMill()
  let rows: readonly unknown[] = []
  const handlers = defineHandlers().handle(job, (_input, run) =>
    run.transaction(async (tx) => {
      for (const text of statements) rows = (await tx.query(text)).rows
    }),
  )
  await mill.enqueue(job)
  expect(await mill.drain(handlers)).toMatchObject([{ outcome: 'completed' }])
  return rows
}

const PREPARED = 'select name, prepare_time::text from pg_prepared_statements'
const PUBLIC_ID = "select 'public'::regnamespace::oid"
const STATE = `select nspname, nspowner, nspacl::text, obj_description(oid, 'pg_namespace'),
  (select count(*) from pg_depend where refclassid = 'pg_namespace'::regclass and refobjid = n.oid),
  current_setting('timezone') as zone, nullif(current_setting('app.tenant', true), '') as tenant, to_regclass('mine')::text,
  (select count(*) from pg_locks where locktype = 'advisory' and objid = 7) as locks
from pg_namespace n where nspname !~ '^pg_' order by 1`
let cleanState: readonly unknown[]

beforeAll(async () => {
  // The first test has the `public` of initdb, which has grants and a comment.
  await runTest()
  cleanState = await runTest(STATE)
})

test('later tests use the statements of earlier ones, and no schema is dropped that would discard their plans', async () => {
  const prepared = await runTest(PREPARED)
  const id = await runTest('create table mine (id serial primary key)', PUBLIC_ID)
  expect(await runTest(PUBLIC_ID)).toEqual(id)
  expect(prepared).not.toEqual([])
  expect(await runTest(PREPARED)).toEqual(expect.arrayContaining([...prepared]))
})

test.each([
  'deallocate all',
  'grant create on schema public to public',
  'alter schema public owner to pg_monitor',
  "comment on schema public is 'mine'",
  'alter default privileges in schema public grant select on tables to public',
  'alter schema public rename to "My schema"',
  'drop schema public',
  'create table "My table" (id serial) partition by list (id)',
  'create type mood as enum ()',
  "set timezone = 'Asia/Tokyo'",
  "set app.tenant = 'a'",
  'create temp table mine (id int)',
  'select pg_advisory_lock(7)',
])('the next test does not notice %s', async (change) => {
  await runTest(change)
  expect(await runTest(STATE)).toEqual(cleanState)
})

test('the next test has the plan settings again', async () => {
  await runTest('reset all')
  const namespace = await acquireEmbedded()
  await using session = await openSession(namespace.engine)
  const rows = await session.query({ name: 'show', text: 'show enable_seqscan', values: [] })
  await namespace.release()
  expect(rows).toEqual([{ enable_seqscan: 'off' }])
})
