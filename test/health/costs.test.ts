import { expect, test } from 'vitest'
import type { Runner } from '../../src/database/connections/executor.ts'
import { attention } from '../../src/health/attention/attention.ts'
import { deadKinds, recentDeaths } from '../../src/health/attention/dead-statements.ts'
import { readFailingKinds } from '../../src/health/attention/failing-kinds.ts'
import { insertFinished } from '../support/finished.ts'
import { NOON } from '../support/mill.ts'
import { statementSetup } from '../support/statement-setup.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { bind } from '../../src/database/statement.ts'
import { due, facts, HOUR, MINUTE, NOW, runs, worker } from './facts.ts'

const kindsOf = (length: number): string[] => Array.from({ length }, (_, index) => `kind-${index}`)

/** Counts how often the fields of rows are read. */
function createReadCounter() {
  const counter = {
    reads: 0,
    watch: <Row extends object>(row: Row): Row =>
      new Proxy(row, {
        get(target, field) {
          counter.reads += 1
          return Reflect.get(target, field)
        },
      }),
  }
  return counter
}

async function periodReads(count: number): Promise<number> {
  const counter = createReadCounter()
  const kinds = kindsOf(count)
  const period = { at: NOW - MINUTE, runs: 100, failed: 90, lost: 0, completed: 10, dead: 5 }
  const rows: Record<string, readonly object[]> = {
    recent_runs: kinds.map((kind) => runs(kind, 100, 90)),
    run_periods: kinds.map((kind) => counter.watch({ kind, ...period })),
    recent_deaths: kinds.map((kind) =>
      counter.watch({ kind, at: period.at, jobs: 5, handled: 0, given_up: 0 }),
    ),
  }
  const runner: Runner = Object({ run: async ({ name }: { name: string }) => rows[name] })
  const windows = { since: NOW - HOUR, recentSince: NOW - 4 * MINUTE }
  expect(await readFailingKinds(runner, windows)).toHaveLength(count)
  return counter.reads
}

test('ten times as many failing kinds cost ten times as much to judge', async () => {
  expect(await periodReads(200)).toBe(10 * (await periodReads(20)))
})

function runReads(count: number): number {
  const counter = createReadCounter()
  const kinds = kindsOf(count)
  const handled = JSON.stringify(Object.fromEntries(kinds.map((kind) => [kind, null])))
  const run = { worker: 'app-1', queue: 'mail', jobs: 1, job_id: 'a', last_started_at: NOW }
  const healthy = facts({
    workers: [worker({ kinds: handled, concurrency: 1_000 })],
    running: kinds.map((kind) => counter.watch({ ...run, kind })),
    due: kinds.map((kind) => due('mail', kind, 1)),
  })
  expect(attention(healthy, () => undefined)).toEqual([])
  return counter.reads
}

test('the running jobs of a worker with room are not read again for each due kind', () => {
  expect(runReads(200)).toBe(10 * runReads(20))
})

test('findings parse only the errors of dead jobs that may have given up', async () => {
  await using t = await statementSetup()
  for (let count = 0; count < 20; count += 1) await insertFinished(t.sql)
  const error = { name: 'StepFailedError', message: 'no card', causes: [{ name: 'GiveUp' }] }
  const id = await insertFinished(t.sql)
  await t.sql.query('update finished set error = $1 where job_id = $2', [error, id])
  const [since, now] = [new Date(NOON - HOUR).toISOString(), new Date(NOON).toISOString()]
  const namespace = createNamespace(t.schema)
  const deaths = bind(recentDeaths, { since, now, max_rows: 100, kinds: '["ended"]' }, namespace)
  const kinds = bind(deadKinds, { since, now, max_rows: 100 }, namespace)

  await t.sql.query(`begin; set local track_functions = 'pl'`)
  const { rows: minutes } = await t.sql.query(deaths.text, [...deaths.values])
  const { rows: causes } = await t.sql.query(kinds.text, [...kinds.values])
  const parsed = await t.rows(`select pg_stat_get_xact_function_calls('readable'::regproc)`)
  await t.sql.query('rollback')

  expect(minutes).toMatchObject([{ jobs: 21, given_up: expect.closeTo(1) }])
  expect(causes.map(({ cause, jobs }) => `${cause} ${jobs}`).toSorted()).toEqual([
    'failed 20',
    'gave-up 1',
  ])
  expect(parsed).toEqual(['2'])
})
