// @module-tag slow
import { defineJob } from 'millrace'
import type { Run } from 'millrace'
import { expect, test } from 'vitest'
import { recordError } from '../../../src/core/recorded-error.ts'
import { logText } from '../../../src/worker/run/services/log-writer.ts'
import { noteText } from '../../../src/worker/run/handler/public-types.ts'
import { liveHeap } from '../../support/heap.ts'
import { countRows, manualSetup, NEVER_MS, setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const report = defineJob('report')

/** Starts a worker with one slot, whose lines wait for a lock. */
async function startBlocked(t: Setup, jobs: number, handler: (run: Run) => void) {
  const blocker = await t.session()
  // A lock on `logs` itself would block retention too.
  await blocker.query(`
    create table barrier ();
    create function pass() returns trigger language plpgsql as $$ begin
      perform from ${t.schema}.barrier;
      return null;
    end $$;
    create trigger pass before insert on logs execute function pass()`)
  await blocker.query('begin; lock table barrier')
  await t.mill.enqueueMany(
    report,
    Array.from({ length: jobs }, () => undefined),
  )
  const started: string[] = []
  const worker = t.mill
    .worker({ concurrency: 1, ahead: 0, grace: 0 })
    .handle(report, (_input, run) => {
      started.push(run.id)
      handler(run)
    })
  await worker.start()
  return { worker, started, unblock: () => blocker.query('rollback') }
}

/** Returns a function that reads how many lines each job had at the moment when it ended. */
async function watchEnds({ sql, schema }: Setup) {
  await sql.query(`
    create table ends (lines int);
    create function count_lines() returns trigger language plpgsql as $$ begin
      insert into ${schema}.ends select count(*) from ${schema}.logs where job_id = new.job_id;
      return new;
    end $$;
    create trigger count_lines before insert on finished for each row execute function count_lines()`)
  return async () => (await sql.query('select lines from ends')).rows.map(({ lines }) => lines)
}

const finished = async ({ sql, schema }: Setup) => (await countRows(sql, schema)).finished

test('while lines wait, a bounded number of further jobs start, and none ends', async () => {
  await using t = await setup()
  const linesAtEnd = await watchEnds(t)
  const { started, unblock } = await startBlocked(t, 20, (run) => run.log('a'))
  await until(() => started.length >= 3)
  for (let check = 0; check < 20; check += 1) expect(await finished(t)).toBe(0)
  expect(started.length).toBeLessThanOrEqual(5)

  await unblock()
  await until(async () => (await finished(t)) === 20)
  expect(await linesAtEnd()).toEqual(Array.from({ length: 20 }, () => 1))
})

test('jobs that log faster than the database writes keep their slots', async () => {
  await using t = await setup()
  const { started, unblock } = await startBlocked(t, 3, (run) => {
    for (let line = 0; line < 600; line += 1) run.log('x'.repeat(2_000))
  })
  const waiting = `select from pg_locks where relation = 'barrier'::regclass and not granted`
  await until(async () => (await t.sql.query(waiting)).rowCount === 1)
  expect(started.length).toBeLessThan(3)

  await unblock()
  await until(async () => (await finished(t)) === 3)
  expect((await t.sql.query('select from logs')).rowCount).toBe(1_800)
})

test('a write that hangs does not stop the worker', async () => {
  await using t = await setup({ timeoutMs: NEVER_MS })
  const { unblock } = await startBlocked(t, 50, (run) => run.log('a'))
  await until(async () => (await finished(t)) === 50)
  await unblock()
  await until(async () => (await t.sql.query('select from logs')).rowCount === 50)
})

test('a shutdown records the runs whose lines still wait', async () => {
  await using t = await setup()
  const { worker, started, unblock } = await startBlocked(t, 2, (run) => run.log('a'))
  await until(() => started.length === 2)
  await worker.stop()
  expect(await finished(t)).toBe(2)
  await unblock()
})

test.for(['before', 'inside'])(
  'a line %s run.transaction is stored before it commits',
  async (when) => {
    await using t = await manualSetup()
    const linesAtEnd = await watchEnds(t)
    const worker = t.mill.worker().handle(report, async (_input, run) => {
      run.log('sent at once')
      await until(async () => (await t.sql.query('select from logs')).rowCount === 1)
      if (when === 'before') run.log('buffered')
      await run.transaction(async () => {
        if (when === 'inside') run.log('buffered')
      })
    })
    await t.mill.enqueue(report)
    await worker.start()
    await until(async () => (await t.mill.jobs.count({ state: 'completed' })).value === 1)
    expect(await linesAtEnd()).toEqual([2])
  },
)

test.for<[string, (text: string) => unknown]>([
  ['a truncated line', logText],
  ['a line that the handler has cut', (text) => logText(text.slice(0, 100))],
  ['a truncated note', noteText],
  ['a recorded error', (text) => recordError(new Error(text))],
])('%s does not keep the original text in memory', ([, shorten]) => {
  const before = liveHeap()
  const kept = Array.from({ length: 40 }, (_, page) =>
    shorten(JSON.stringify({ page, body: 'x'.repeat(500_000) })),
  )
  expect((liveHeap() - before) / kept.length).toBeLessThan(150_000)
})
