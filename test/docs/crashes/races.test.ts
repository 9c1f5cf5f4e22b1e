import { readFileSync } from 'node:fs'
import { defineHandlers, defineJob, typed } from 'millrace'
import { crashTest } from 'millrace/testing'
import type { CrashFault, CrashScenario } from 'millrace/testing'
import postgres from 'postgres'
import { beforeEach, expect, onTestFinished, test } from 'vitest'
import { variants } from '../../support/short-run.ts'
import { useCrashServer } from '../../testing/crash/server.ts'
import type { LibraryScenario } from './library-scenarios.ts'
import { loadCode } from './load.ts'
import {
  ADD_CONSTRAINT,
  CREATE_LEDGER,
  CURE_SCENARIOS,
  DEDUP_SCENARIO,
  RACE_SCENARIOS,
  UNGUARDED_BOOKING,
  UNIQUE_BOOKING,
} from './race-scenarios.ts'

const TESTING_GUIDE = 'docs/guide/crash-tests.md'
const SLOW = { tags: ['slow'] }
const server = useCrashServer()

beforeEach(async () => {
  await server.pool.query('drop schema public cascade; create schema public')
})

async function runWithRival({ at, tables, run }: LibraryScenario, ...otherFaults: CrashFault[]) {
  const { database } = server
  const sql = postgres(database)
  onTestFinished(() => sql.end())
  await sql.unsafe(tables)
  const { races = 0 } = await crashTest((mill) => run(sql, mill, (fakes) => loadCode(at, fakes)), {
    database,
    faults: ['race', 'sql-error', ...otherFaults],
    points: 'all',
    timeout: '1m',
  })
  return { hadRival: races > 0, warnings: server.warnings }
}

test.each(RACE_SCENARIOS)('$at.0: $title', SLOW, async (scenario) => {
  expect(await runWithRival(scenario)).toEqual({ hadRival: true, warnings: [] })
})

test.each(CURE_SCENARIOS)('$at.0: $title, also after a crash', SLOW, async (scenario) => {
  const faults = variants('deploy', 'error', 'clock', 'crash')
  expect(await runWithRival(scenario, ...faults)).toEqual({ hadRival: true, warnings: [] })
})

test('a dedup key with the default scope books twice', SLOW, async () => {
  const bookOnce = defineJob('book-once', { input: typed<object>(), dedup: () => 'payment:7' })
  const result = runWithRival({
    ...DEDUP_SCENARIO,
    run: (sql, mill, load) => DEDUP_SCENARIO.run(sql, mill, () => load({ bookOnce })),
  })
  await expect(result).rejects.toThrow('{ payment: 7, cents: 500 }, { payment: 7, cents: 500 }')
})

const RACE_TEST = 'a repeated payment'
const book = loadCode(UNGUARDED_BOOKING).get('book')

async function runGuideTest(title: string, values: object): Promise<void> {
  const tests: Promise<void>[] = []
  await loadCode([TESTING_GUIDE, title], {
    ...values,
    expect,
    test: (_title: string, _options: object, body: () => Promise<void>) => tests.push(body()),
    crashTest: (scenario: CrashScenario, options: object) =>
      crashTest(scenario, { ...options, database: server.database, timeout: '1m' }),
  }).execute()
  expect(await Promise.all(tests)).toHaveLength(1)
}

test("the guide's test finds a check before a write, as the page shows", async () => {
  await server.pool.query(CREATE_LEDGER)
  const page = readFileSync(new URL(`../../../${TESTING_GUIDE}`, import.meta.url), 'utf8')
  const [history = 'a history on the page'] = /^Job 1 'book'[^`]+(?=\n```)/m.exec(page) ?? []
  const handlers = loadCode(UNGUARDED_BOOKING).handlers()
  await expect(runGuideTest(RACE_TEST, { book, handlers })).rejects.toThrow(history)
})

test('a single job reveals a swallowed error, as the guide says', async () => {
  await server.pool.query(CREATE_LEDGER)
  const code = loadCode([TESTING_GUIDE, 'function insertBooking'], { pool: server.pool })
  const insert = code.get<(payment: number, cents: number) => Promise<void>>('insertBooking')
  await server.pool.query(ADD_CONSTRAINT)
  const single = defineJob('single')
  const result = crashTest(
    async (mill) => {
      await mill.query('delete from ledger')
      await mill.enqueue(single)
      await mill.drain(defineHandlers().handle(single, () => insert(7, 500)))
      expect((await mill.query('table ledger')).rows).toHaveLength(1)
    },
    { database: server.database, faults: 'all', timeout: '1m' },
  )
  await expect(result).rejects.toThrow('an sql-error at insert')
})

test("the guide's test passes with a unique constraint", async () => {
  await server.pool.query(`${CREATE_LEDGER}; ${ADD_CONSTRAINT}`)
  await runGuideTest(RACE_TEST, { book, handlers: loadCode(UNIQUE_BOOKING).handlers() })
  expect(server.warnings).toEqual([])
})
