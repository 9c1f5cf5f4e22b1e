import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { gate } from '../../support/gate.ts'
import {
  assertEachJobInOneTable,
  assertRunsRecordedOnce,
  countRows,
  setup,
} from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', {
  input: typed<number>(),
  result: typed<number>(),
  retry: { failures: 2, backoff: { type: 'fixed', base: '10m' } },
})

test(
  'when one of 500 results cannot be stored, 499 jobs settle, and the one is completed without its result and says why',
  { tags: ['slow'] },
  async () => {
    await using bench = await setup()
    const { mill, sql, schema } = bench
    await sql.query(`alter table finished add constraint refused check (result::text <> '313')`)
    using runs = gate()
    using statements = watchStatements(schema)
    const worker = mill.worker({ concurrency: 500 }).handle(visit, async (number) => {
      await runs.enter(String(number))
      return number
    })
    const enqueued = await mill.enqueueMany(
      visit,
      Array.from({ length: 500 }, (_, index) => index),
    )
    await worker.start()
    await until(() => runs.now === 500)
    runs.open()
    await until(async () => (await countRows(sql, schema)).leases === 0)

    expect(await countRows(sql, schema)).toMatchObject({ finished: 500, ready: 0 })
    expect(await mill.jobs.get(enqueued[313]?.id ?? '')).toMatchObject({
      state: 'completed',
      run: 1,
      resultNotStored: 'the database rejected it',
      note: expect.stringMatching(/^the data of this run could not be stored: .*refused/),
    })
    // The batch is bisected, not written row by row.
    expect(statements.count('complete_runs')).toBeGreaterThan(1)
    expect(statements.count('complete_runs')).toBeLessThan(60)
    await assertEachJobInOneTable(sql, schema)
    await assertRunsRecordedOnce(sql, schema)
  },
)

test('a job whose record causes a data exception also without a result ends at once, and its work is done once', async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  await sql.query(
    `alter table finished add constraint refused check (1 / (state <> 'completed')::int = 1)`,
  )
  let runs = 0
  const worker = mill.worker().handle(visit, (number) => {
    runs += 1
    return number
  })
  const { id } = await mill.enqueue(visit, 1)
  await worker.start()
  expect(await mill.jobs.wait(id)).toMatchObject({
    state: 'dead',
    reason: 'gave-up',
    failures: 1,
    error: { message: expect.stringContaining('could not be stored') },
  })
  expect(runs).toBe(1)
})

test('a transient server error does not cost a run its result', { tags: ['slow'] }, async () => {
  await using bench = await setup()
  const { mill, sql, schema } = bench
  await sql.query('create sequence faults')
  await sql.query(`create function fail_once() returns trigger language plpgsql as $$
    begin
      if nextval('${schema}.faults') = 1 then
        raise exception 'tuple concurrently updated' using errcode = 'XX000';
      end if;
      return new;
    end $$`)
  await sql.query(
    'create trigger t before insert on finished for each row execute function fail_once()',
  )
  await mill
    .worker()
    .handle(visit, (number) => number)
    .start()
  const { id } = await mill.enqueue(visit, 7)
  expect(await mill.jobs.wait(id)).toMatchObject({ state: 'completed', result: 7, note: null })
})

test(
  'a job whose worker stops is not ended when the server rejects its record',
  { tags: ['slow'] },
  async () => {
    await using bench = await setup()
    const { mill, sql } = bench
    await sql.query(`alter table journal add constraint refused check (outcome <> 'released')`)
    using runs = gate()
    const worker = mill.worker().handle(visit, async (number) => {
      await runs.enter('x')
      return number
    })
    const { id } = await mill.enqueue(visit, 1)
    await worker.start()
    await until(() => runs.now === 1)
    await worker.stop({ grace: 0 })
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'running', failures: 0 })
  },
)

test('a follow-up is written with its run, also when the result of the run is rejected', async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  await sql.query(`alter table finished add constraint refused check (result::text <> '313')`)
  const worker = mill.worker().handle(visit, async (number, run) => {
    if (number === 313) await run.enqueue(visit, 1)
    return number
  })
  const { id } = await mill.enqueue(visit, 313)
  await worker.start()
  expect(await mill.jobs.wait(id)).toMatchObject({
    state: 'completed',
    resultNotStored: 'the database rejected it',
  })
  await until(async () => (await sql.query('select from finished')).rowCount === 2)
})

test(
  'a manually claimed job whose result is rejected completes without it',
  { tags: ['slow'] },
  async () => {
    await using bench = await setup()
    const { mill, sql } = bench
    await sql.query(`alter table finished add constraint refused check (result::text <> '313')`)
    for (const strict of [false, true]) {
      const { id } = await mill.enqueue(visit, 1)
      const [handle] = await mill.claim({ kinds: [visit], strict })
      expect(await handle?.complete(313)).toBe(true)
      expect(await mill.jobs.get(id)).toMatchObject({
        state: 'completed',
        resultNotStored: 'the database rejected it',
      })
    }
  },
)

test('a transaction whose result is rejected is rolled back, and its job ends at once', async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  await sql.query('create table effects (id text)')
  await sql.query(`alter table finished add constraint refused check (result::text <> '313')`)
  const worker = mill.worker().handle(visit, (_input, run) =>
    run.transaction(async (tx) => {
      await tx.query(`insert into ${bench.schema}.effects values ('x')`)
      return 313
    }),
  )
  const { id } = await mill.enqueue(visit, 1)
  await worker.start()
  expect(await mill.jobs.wait(id)).toMatchObject({ state: 'dead', reason: 'gave-up', run: 1 })
  expect((await sql.query('select from effects')).rowCount).toBe(0)
})
