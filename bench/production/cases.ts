import { guardCount, guardRate, guardTime } from '../compare/goals.ts'
import { absolute, atLeast, atMost, divide, ratio } from './case.ts'
import type { Case } from './case.ts'

const GRAPHILE = 'graphile-worker'

const SERIAL = { callers: 1, maxCalls: 600, durationMs: 1_500 }
const CONCURRENT = { callers: 50, durationMs: 1_200 }
const KEYS = { 'new keys': undefined, '50 keys': 50, 'one key': 1 }
const TRIGGERS = {
  'new keys': { callers: 4, rows: 1 },
  'waiting keys': { callers: 4, rows: 1, keys: 100_000 },
  'new keys, 1 000 rows': { callers: 1, rows: 1_000 },
  'waiting keys, 1 000 rows': { callers: 1, rows: 1_000, keys: 100_000 },
  'one key, 1 000 rows': { callers: 1, rows: 1_000, keys: 1 },
}
const TRIGGER = { task: 'trigger', needsAddJob: true, peers: { [GRAPHILE]: {} } }
const TWENTY_A_SECOND = { count: 40, intervalMs: 50 }
const POLLING_WORKERS = { ...TWENTY_A_SECOND, isPolling: true }
const MANY_KINDS = { ...TWENTY_A_SECOND, queues: 10, caps: 10 }
// Long enough for all of them on a busy machine, so that the counts per job are comparable.
const SCHEDULES = { count: 1_000, durationMs: 20_000 }
const CLEANER = { records: 100_000, durationMs: 1_500 }

/** The default run has these cases and the hosted ones. */
export const CASES: readonly Case[] = [
  {
    name: 'user-sql',
    title: 'A query that needs a bitmap scan, in the transaction of a handler',
    figures: ['pages', 'ownPages'],
    variants: [{ name: 'one job', task: 'userSql', options: {}, isOnce: true }],
    goals: [
      {
        what: 'pages ÷ pages on an own connection',
        bound: atMost(1),
        measure: (at) => divide(at('one job', 'pages'), at('one job', 'ownPages')),
      },
    ],
  },
  {
    name: 'connections',
    title: 'A burst of 50 ms transactions at concurrency 50, then no jobs until the idle timeout',
    figures: ['workerPeak', 'idleWorker', 'idleProducer'],
    variants: [
      {
        name: '2 workers',
        task: 'connections',
        options: { workers: 2, concurrency: 50, jobs: 500, staysIdle: true },
        isOnce: true,
      },
      {
        name: 'connections: 4',
        task: 'connections',
        options: { workers: 1, concurrency: 50, jobs: 60, budget: 4 },
        isMillraceOnly: true,
        isOnce: true,
      },
    ],
    goals: [
      absolute('connections: 4', 'workerPeak', atMost(4)),
      absolute('2 workers', 'idleWorker', atMost(3)),
      absolute('2 workers', 'idleProducer', atMost(1)),
    ],
  },
  {
    name: 'keyed-backlog',
    title: 'Keyed enqueues, one by one, beside waiting keyed jobs',
    figures: ['rate'],
    variants: [
      { name: 'empty', task: 'keyed', options: SERIAL, isMillraceOnly: true },
      {
        name: '4 000',
        task: 'keyed',
        options: { ...SERIAL, waiting: 4_000 },
        isMillraceOnly: true,
      },
      { name: 'backlog', task: 'keyed', options: SERIAL, isLarge: true },
    ],
    goals: ['4 000', 'backlog'].flatMap((name) => [
      ratio([name, 'empty'], 'rows', atMost(1.2)),
      ratio([name, 'empty'], 'serverMs', atMost(1.2)),
    ]),
  },
  {
    name: 'keyed-rate',
    title: 'Keyed enqueues of 50 callers, 2 ms round trip',
    figures: ['rate', 'roundTrip'],
    variants: Object.entries(KEYS).map(([name, keys]) => ({
      name,
      task: 'keyed',
      options: { ...CONCURRENT, keys },
      route: 2,
    })),
    goals: Object.keys(KEYS).flatMap((name) => [
      ratio([name, GRAPHILE], 'rate', atLeast(3)),
      ratio([name, 'pg-boss'], 'rate', atLeast(1)),
    ]),
  },
  {
    name: 'trigger',
    title: 'Keyed add_job from a row trigger, beside 100 000 waiting keyed jobs',
    figures: ['rate'],
    variants: [
      { ...TRIGGER, name: 'empty', options: TRIGGERS['new keys'] },
      ...Object.entries(TRIGGERS).map(([name, options]) => ({
        ...TRIGGER,
        name,
        options: { ...options, waiting: 100_000 },
        database: 'trigger',
      })),
    ],
    goals: [
      ...Object.keys(TRIGGERS).map((name) => ratio([name, GRAPHILE], 'rate', atLeast(1))),
      ratio(['new keys', 'empty'], 'rows', atMost(1.2)),
    ],
  },
  {
    name: 'delayed',
    title: 'A capped kind at 20 jobs/s, beside delayed jobs of another kind',
    figures: ['p50'],
    variants: [
      {
        name: 'empty',
        task: 'paced',
        options: { ...TWENTY_A_SECOND, caps: 1, waiting: 0 },
        isMillraceOnly: true,
      },
      { name: 'backlog', task: 'paced', options: { ...TWENTY_A_SECOND, caps: 1 }, isLarge: true },
    ],
    goals: [ratio(['backlog', 'empty'], 'serverMs', atMost(1.2))],
  },
  {
    name: 'many-workers',
    title: 'Idle workers at 20 jobs/s; pg-boss polls twice a second',
    figures: ['p50', 'p99', 'maxWait'],
    variants: [
      { name: '1 worker', task: 'paced', options: { ...POLLING_WORKERS, workers: 1 } },
      {
        name: '10 workers',
        task: 'paced',
        options: { ...POLLING_WORKERS, workers: 10 },
        isMillraceOnly: true,
      },
      { name: '50 workers', task: 'paced', options: { ...POLLING_WORKERS, workers: 50 } },
      {
        name: '50 workers, delayed jobs',
        task: 'paced',
        options: { ...POLLING_WORKERS, workers: 50, delayMs: 300 },
        isMillraceOnly: true,
      },
      {
        name: '3 of 4 frozen',
        task: 'frozen',
        options: { workers: 3, count: 5, intervalMs: 1_300 },
        isMillraceOnly: true,
        isOnce: true,
      },
    ],
    goals: [
      ratio(['50 workers', '1 worker'], 'statements', atMost(4)),
      ratio(['50 workers', GRAPHILE], 'serverMs', guardTime(14.1 / 22.7)),
      ratio(['50 workers', GRAPHILE], 'p50', atMost(1)),
      absolute('3 of 4 frozen', 'maxWait', atMost(1_000)),
    ],
  },
  {
    name: 'latency',
    title: 'From enqueue to start, with the worker in another process',
    figures: ['p50', 'p99'],
    variants: [
      {
        name: '100 jobs/s',
        task: 'paced',
        options: { count: 400, intervalMs: 10, warmUp: { count: 500, intervalMs: 3 } },
      },
    ],
    goals: [
      ratio(['100 jobs/s', GRAPHILE], 'p50', guardTime(4.5 / 4.4)),
      ratio(['100 jobs/s', GRAPHILE], 'p99', guardTime(8.2 / 7.3)),
      // An enqueue, a claim and a settlement.
      absolute('100 jobs/s', 'statements', guardCount(3)),
    ],
  },
  {
    name: 'kinds',
    title: 'One kind, or many in 10 queues with 10 caps, at 20 jobs/s',
    figures: ['p50'],
    variants: [
      { name: '1 kind', task: 'paced', options: TWENTY_A_SECOND, isMillraceOnly: true },
      { name: '50 kinds', task: 'paced', options: { ...MANY_KINDS, kinds: 50 } },
      {
        name: '500 kinds',
        task: 'paced',
        options: { ...MANY_KINDS, kinds: 500 },
        isMillraceOnly: true,
      },
    ],
    goals: ['50 kinds', '500 kinds'].map((name) => ratio([name, '1 kind'], 'serverMs', atMost(2))),
  },
  {
    name: 'slow-jobs',
    title: 'One job in 20 takes 500 ms and the others 5 ms, 20 ms round trip',
    figures: ['busy', 'rate', 'roundTrip'],
    variants: [
      {
        name: '10 slots',
        task: 'drain',
        options: {
          jobs: 3_000,
          concurrency: 10,
          jobMs: 5,
          slow: { every: 20, ms: 500 },
          durationMs: 3_000,
        },
        route: 20,
      },
    ],
    goals: [absolute('10 slots', 'busy', atLeast(95))],
  },
  {
    name: 'capped',
    title: 'A capped kind with 5 ms jobs, 2 ms round trip',
    figures: ['busy', 'rate', 'roundTrip'],
    variants: [
      {
        name: 'cap of 5',
        task: 'drain',
        options: { jobs: 4_000, concurrency: 10, cap: 5, jobMs: 5, durationMs: 1_500 },
        route: 2,
      },
    ],
    goals: [absolute('cap of 5', 'busy', atLeast(80))],
  },
  {
    name: 'transaction',
    title: 'One insert in a plain transaction, after which the job completes, 2 ms round trip',
    figures: ['rate', 'roundTrip'],
    variants: [
      {
        name: '10 slots',
        task: 'drain',
        options: {
          jobs: 5_000,
          concurrency: 10,
          effect: 'insert',
          hasPool: true,
          isTransactional: false,
          durationMs: 2_000,
        },
        route: 2,
      },
    ],
    goals: [ratio(['10 slots', GRAPHILE], 'rate', atLeast(1))],
  },
  {
    name: 'schedules',
    title: `${SCHEDULES.count} schedules that are due at once`,
    figures: ['rate'],
    variants: [
      { name: 'plain', isKeyed: false, workers: 1 },
      { name: 'keyed', isKeyed: true, workers: 1 },
      { name: 'keyed, 10 workers', isKeyed: true, workers: 10 },
    ].map(({ name, ...options }) => ({
      name,
      task: 'schedules',
      options: { ...SCHEDULES, ...options },
      isMillraceOnly: true,
    })),
    goals: [
      ratio(['keyed', 'plain'], 'rate', guardRate(1_795 / 3_162)),
      absolute('keyed', 'statements', guardCount(0.16)),
    ],
  },
  {
    name: 'pgbouncer',
    title: 'Behind PgBouncer in transaction mode',
    figures: ['rate', 'statementRate', 'roundTripRate'],
    variants: [
      {
        name: 'drain',
        task: 'drain',
        options: { jobs: 80_000, concurrency: 100, durationMs: 1_500 },
      },
      { name: 'cleaner', task: 'cleaner', options: { ...CLEANER, isAnalyzed: true } },
      {
        name: 'cleaner, no statistics',
        task: 'cleaner',
        options: { ...CLEANER, isAnalyzed: false },
      },
      {
        name: 'idle',
        task: 'idle',
        options: { settleMs: 6_000, durationMs: 30_000 },
        isOnce: true,
      },
    ].map((variant) => ({ ...variant, route: 'pgbouncer', isMillraceOnly: true })),
    goals: [
      ratio(['cleaner', 'drain'], 'rate', atLeast(1)),
      ratio(['cleaner, no statistics', 'drain'], 'rate', atLeast(1)),
      absolute('idle', 'roundTripRate', guardCount(2.7)),
    ],
  },
]
