// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { gate } from '../../support/gate.ts'
import { NEVER_MS, setup } from '../../support/mill.ts'
import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'

const big = defineJob('big', { input: typed<string>(), result: typed<string>() })
const small = defineJob('small')
const LONG = 'x'.repeat(200_000)

test('a large result that takes long to write delays the end of no other job', async () => {
  await using bench = await setup({ timeoutMs: NEVER_MS })
  const { mill, sql } = bench
  using ends = gate()
  const worker = mill
    .worker()
    .handle(big, async () => {
      await ends.enter('big')
      return LONG
    })
    .handle(small, () => undefined)
  await worker.start()
  const { id } = await mill.enqueue(big, '')
  await until(() => ends.now === 1)
  // What writes the large record waits for this lock, as it would for a slow disk.
  await sql.query(`
    create function slow() returns trigger language plpgsql as
      'begin perform pg_advisory_xact_lock(42); return new; end';
    create trigger slow before insert on finished for each row
      when (new.job_id = '${id}') execute function slow()`)
  await sql.query('begin; select pg_advisory_xact_lock(42)')
  ends.open()
  await until(async () => (await waiting(bench.url)) > 0)
  const others = await Promise.all([mill.enqueue(small), mill.enqueue(small)])
  for (const each of others) {
    expect((await mill.jobs.wait(each.id)).state).toBe('completed')
  }
  await sql.query('commit')
  expect(await mill.jobs.wait(big, id)).toMatchObject({ state: 'completed', result: LONG })
})

test('a large payload that takes long to write delays no other enqueue', async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  await sql.query(`
    create function slow() returns trigger language plpgsql as $$
    begin
      perform pg_advisory_xact_lock(42);
      return new;
    end $$;
    create trigger slow before insert on jobs for each row
      when (octet_length(new.payload::text) > 100000) execute function ${bench.schema}.slow()`)
  await sql.query('select pg_advisory_lock(42)')
  const written = mill.enqueue(big, LONG)
  await until(async () => (await waiting(bench.url)) > 0)
  await mill.enqueue(small)
  await sql.query('select pg_advisory_unlock(42)')
  expect(await mill.jobs.get((await written).id)).toMatchObject({ state: 'pending' })
})

async function waiting(url: string): Promise<number> {
  const rows = await runSql(
    url,
    `select from pg_stat_activity where application_name like 'millrace%' and wait_event_type = 'Lock'`,
  )
  return rows.length
}
