import { startServer } from '../support/postgres-server.ts'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { TestServer } from '../support/postgres-server.ts'
import { parseCompareOptions } from '../../bench/compare/options.ts'
import { measureIdle } from '../../bench/compare/phases/idle.ts'
import { runComparison } from '../../bench/compare/run.ts'
import { medianOf } from '../../bench/compare/samples.ts'
import type { Sample } from '../../bench/compare/samples.ts'

// Uses the built package in separate processes, like the bench itself. No peer is installed for it.
let server: TestServer

beforeAll(async () => {
  server = await startServer()
})

afterAll(async () => {
  await server.close()
})

// A process per measurement, on a machine that may be busy.
const TIMEOUT_MS = 180_000

const SMALL = ['--jobs', '600', '--rounds', '1', '--backlog', '900', '--minutes', '0.02']

function run(command: 'peers' | 'limit', args: readonly string[]): Promise<readonly Sample[]> {
  return runComparison(server, parseCompareOptions(command, [...SMALL, ...args]), {
    sample: () => {},
    failure(what, error) {
      throw new Error(what, { cause: error })
    },
  })
}

test('each part of the comparison measures Millrace', { timeout: TIMEOUT_MS }, async () => {
  const parts = 'enqueue,drain,realistic,keyed,lean,defaults,steady,backlog,snapshot'
  const samples = await run('peers', ['--peers', 'millrace', '--only', parts, '--rate', '300'])
  expect(samples.map(({ phase, contender }) => `${phase}: ${contender}`)).toEqual([
    'one by one: millrace best',
    'in flight: millrace best',
    'bulk: millrace best',
    'drain: millrace best',
    'drain realistic: millrace best',
    'drain keyed: millrace best',
    'drain lean: millrace lean',
    'drain defaults: millrace defaults',
    'steady: millrace best',
    'backlog: millrace best',
    'snapshot: millrace best',
  ])
  for (const { figures } of samples) {
    expect(figures.rate).toBeGreaterThan(0)
    expect(figures.nodeMicros).toBeGreaterThan(0)
    expect(figures.walBytes).toBeGreaterThan(200)
    expect(figures.rssBytes).toBeGreaterThan(20e6)
  }
  const snapshot = { phase: 'snapshot', contender: 'millrace best' } as const
  expect(medianOf(samples, snapshot, 'missing')).toBe(0)
  // A ready row and a lease per job that the held snapshot keeps from being cleaned up.
  expect(medianOf(samples, snapshot, 'dead')).toBeGreaterThan(300)
  expect(medianOf(samples, snapshot, 'p50')).toBeLessThanOrEqual(
    medianOf(samples, snapshot, 'p99') ?? Number.NaN,
  )
})

test(
  'the bare loop drains the same jobs by the statements of the package',
  { timeout: TIMEOUT_MS },
  async () => {
    const samples = await run('limit', ['--only', 'drain'])
    for (const contender of ['millrace best', 'bare-loop best']) {
      expect(medianOf(samples, { phase: 'drain', contender }, 'rate')).toBeGreaterThan(0)
      // Each job left a dead row in `ready` and one in `leases`.
      expect(medianOf(samples, { phase: 'drain', contender }, 'dead')).toBeGreaterThanOrEqual(1_200)
    }
  },
)

test(
  'the idle phase counts the statements that an idle worker sends',
  { timeout: TIMEOUT_MS },
  async () => {
    const figures = await measureIdle({ system: 'millrace', mode: 'defaults' }, 1)
    // In its first seconds a worker still sets things up; a busy loop would send hundreds of statements.
    expect(figures.statements).toBeGreaterThanOrEqual(0)
    expect(figures.statements).toBeLessThan(50)
  },
)
