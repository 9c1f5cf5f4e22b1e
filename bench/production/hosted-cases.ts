import { absolute, atLeast, atMost, BEFORE, divide, ratio } from './case.ts'
import type { Case, Variant } from './case.ts'

const GRAPHILE = 'graphile-worker'

// A client defers its notifications only once it has seen that calls are frequent.
const WINDOW = { warmUpMs: 1_500, durationMs: 1_500 }
const OTHER_WRITES = {
  signal: 'signal',
  event: 'event',
  'outbox message': 'message',
}
// Without notifications, which is its default, pg-boss commits fastest.
export const COMMIT_PEERS: Readonly<Record<typeof GRAPHILE | 'pg-boss', Variant['options']>> = {
  [GRAPHILE]: {},
  'pg-boss': { isPolling: true },
}
const SERIAL = { limits: { perGroup: { concurrency: 1 } } }
const KEYS = 1_000
const SHORT_JOBS = { jobs: 8_000, concurrency: 10, jobMs: 5, durationMs: 1_500 }
const BUSY_WORKERS = { jobs: 45_000, concurrency: 10, jobMs: 50, durationMs: 3_000 }
const IDLE_WORKERS = {
  workers: 12,
  count: 100,
  warmUp: { count: 100 },
  intervalMs: 40,
  countsClaims: true,
}
const TRANSACTIONS = { jobs: 3_000, concurrency: 10, durationMs: 1_200 }
const [OWN, LIBRARY] = ['run.transaction(fn)', 'run.transaction(db, fn)']
const RECORDS = { '125 000 jobs': 125_000, '500 000 jobs': 500_000 }
const STARTS = { count: 20 }
const VERSION_CHECK = `startCheck: 'version'`

export function commits(
  name: string,
  options: Variant['options'],
  peers?: Variant['peers'],
): Variant {
  return {
    name,
    task: 'commits',
    options: { ...WINDOW, callers: 50, ...options },
    flushDelayMs: 2,
    peers: peers ?? {},
    isSecondary: peers === undefined,
  }
}

const HOT_PATHS: readonly Variant[] = [
  { name: 'drain', task: 'drain', options: { jobs: 200_000, concurrency: 100, durationMs: 3_000 } },
  commits('commits', { write: 'job', durationMs: 3_000 }, {}),
].flatMap((variant) => [
  variant,
  { ...variant, name: `${variant.name} behind PgBouncer`, route: 'pgbouncer' as const },
])

/** Its goals need `--before`, so the default run leaves it out. */
export const HOT_PATHS_CASE: Case = {
  name: 'hot-paths',
  title: 'The drain and commits with a job, directly and behind PgBouncer, beside --before',
  figures: ['rate'],
  summary: ['rate'],
  variants: HOT_PATHS.map((variant) => ({ ...variant, isMillraceOnly: true })),
  goals: HOT_PATHS.map(({ name }) => ratio([name, BEFORE], 'rate', atLeast(0.98))),
}

/** The cases of `--only hosted`: slow commits, a network, and the default concurrency. */
export const HOSTED_CASES: readonly Case[] = [
  {
    name: 'commits',
    title: '50 connections insert a row, enqueue and commit, with a flush delay',
    figures: ['rate', 'workerRate', 'commitMs'],
    summary: ['rate'],
    variants: [
      commits('no job', { write: 'nothing' }),
      commits('job', { write: 'job' }, COMMIT_PEERS),
      commits('job beside a worker', { write: 'job', hasWorker: true }, COMMIT_PEERS),
      commits('keyed job', { write: 'keyedJob' }, { 'pg-boss': COMMIT_PEERS['pg-boss'] }),
      ...Object.entries(OTHER_WRITES).map(([name, write]) => commits(name, { write })),
      ...Object.entries({
        'run.transaction': 'insert',
        'run.transaction with a follow-up': 'followUp',
      }).map(([name, effect]) => ({
        ...commits(name, { effect, jobs: 8_000, concurrency: 50, connections: 55 }),
        task: 'drain',
      })),
    ],
    goals: [
      ...['job', 'job beside a worker'].flatMap((name) => [
        ratio([name, GRAPHILE], 'rate', atLeast(2.5)),
        ratio([name, 'pg-boss'], 'rate', atLeast(1)),
        ratio([name, 'no job'], 'rate', atLeast(0.5)),
      ]),
      ratio(['keyed job', 'pg-boss'], 'rate', atLeast(1)),
      ...['keyed job', ...Object.keys(OTHER_WRITES)].map((name) =>
        ratio([name, 'no job'], 'rate', atLeast(0.5)),
      ),
      ratio(['run.transaction with a follow-up', 'run.transaction'], 'rate', atLeast(0.5)),
    ],
  },
  {
    name: 'serial-keys',
    title: '1 000 serial keys, concurrency 10, 5 ms jobs, 10 ms round trip',
    figures: ['rate', 'groupPeak', 'roundTrip'],
    summary: ['rate'],
    variants: [
      {
        name: 'no groups',
        task: 'groupDrain',
        options: SHORT_JOBS,
        isSecondary: true,
        route: 10,
        isMillraceOnly: true,
      },
      {
        name: '1 000 keys',
        task: 'groupDrain',
        options: { ...SHORT_JOBS, ...SERIAL, groups: KEYS },
        route: 10,
        needsLimits: true,
        peers: { [GRAPHILE]: {} },
      },
    ],
    goals: [
      ratio(['1 000 keys', GRAPHILE], 'rate', atLeast(1.2)),
      ratio(['1 000 keys', 'no groups'], 'rate', atLeast(0.8)),
      absolute('1 000 keys', 'groupPeak', atMost(1)),
    ],
  },
  {
    name: 'serial-workers',
    title: '1 000 serial keys, workers with concurrency 10, 50 ms jobs, 2 ms round trip',
    figures: ['rate', 'groupPeak', 'roundTrip'],
    summary: ['rate'],
    variants: [4, 25].map((workers) => ({
      name: `${workers} workers`,
      task: 'groupDrain',
      options: {
        ...BUSY_WORKERS,
        ...SERIAL,
        groups: KEYS,
        workers,
        warmUpMs: 5_000 + 220 * workers,
      },
      isSecondary: workers === 4,
      route: 2,
      needsLimits: true,
      // A job in a local queue locks its key, so larger queues would leave some workers without keys.
      peers: { [GRAPHILE]: { localQueueSize: KEYS / workers } },
    })),
    goals: [
      ratio(['25 workers', GRAPHILE], 'rate', atLeast(2)),
      ratio(['25 workers', '4 workers'], 'rate', atLeast(1)),
      absolute('25 workers', 'groupPeak', atMost(1)),
    ],
  },
  {
    name: 'idle-groups',
    title: '12 idle workers at 25 jobs/s, each job in a new serial group',
    figures: ['claims', 'p50'],
    summary: ['claims'],
    variants: [
      {
        name: 'no groups',
        task: 'paced',
        options: IDLE_WORKERS,
        isCurrentOnly: true,
        isOnce: true,
      },
      {
        name: 'groups',
        task: 'paced',
        options: { ...IDLE_WORKERS, ...SERIAL },
        needsLimits: true,
        isMillraceOnly: true,
      },
    ],
    goals: [absolute('groups', 'claims', atMost(2.5))],
  },
  {
    name: 'log-line',
    title: 'One run.log line in 5 ms jobs, concurrency 10, 10 ms round trip',
    figures: ['rate', 'roundTrip'],
    summary: ['rate'],
    variants: Object.entries({ 'no line': undefined, 'one line': 'log' }).map(([name, effect]) => ({
      name,
      task: 'drain',
      options: { ...SHORT_JOBS, effect },
      isSecondary: effect === undefined,
      route: 10,
      isMillraceOnly: true,
    })),
    goals: [ratio(['one line', 'no line'], 'rate', atLeast(0.7))],
  },
  {
    name: 'run-transaction',
    title: 'One insert in the transaction that completes the job, concurrency 10, 2 ms round trip',
    figures: ['rate', 'roundTrips', 'roundTrip'],
    summary: ['rate', 'roundTrips'],
    variants: [
      {
        name: OWN,
        task: 'drain',
        options: { ...TRANSACTIONS, effect: 'insert' },
        route: 2,
        peers: { 'pg-boss': { isTransactional: true } },
      },
      {
        name: LIBRARY,
        task: 'drain',
        options: { ...TRANSACTIONS, effect: 'insert', hasPool: true },
        route: 2,
        isMillraceOnly: true,
      },
    ],
    goals: [
      absolute(LIBRARY, 'roundTrips', atMost(5.5)),
      ratio([OWN, 'pg-boss'], 'rate', atLeast(1)),
      {
        what: `${LIBRARY} ÷ pg-boss: jobs/s`,
        bound: atLeast(1),
        measure: (at) => divide(at(LIBRARY, 'rate'), at(OWN, 'rate', 'pg-boss')),
      },
    ],
  },
  {
    name: 'rare-kind',
    title:
      'The first page of a rare kind among finished jobs, also with the index that doctor suggests',
    figures: ['byKindMs', 'byStateMs', 'diskBytes'],
    summary: ['byKindMs', 'diskBytes'],
    variants: [false, true].flatMap((hasIndex) =>
      Object.entries(RECORDS).map(([size, records]) => {
        const name = hasIndex ? `${size}, index` : size
        const options = { records, hasIndex }
        return {
          name,
          task: 'list',
          options,
          database: name,
          isMillraceOnly: true,
          isCurrentOnly: hasIndex,
        }
      }),
    ),
    // A scan would take four times as long.
    goals: [ratio(['500 000 jobs, index', '125 000 jobs, index'], 'byKindMs', atMost(1.5))],
  },
  {
    name: 'migrate',
    title: 'A client opens an empty database and migrates it',
    figures: ['roundTrips'],
    summary: ['roundTrips'],
    variants: [{ name: 'empty schema', task: 'migrate', options: {}, isOnce: true }],
    goals: [absolute('empty schema', 'roundTrips', atMost(100))],
  },
  {
    name: 'cold-start',
    title: 'A new client connects, enqueues one job and closes',
    figures: ['roundTrips'],
    summary: ['roundTrips', 'serverMs'],
    variants: [
      { name: 'default', task: 'coldStart', options: STARTS },
      {
        name: VERSION_CHECK,
        task: 'coldStart',
        options: { ...STARTS, openOptions: { startCheck: 'version' } },
        isCurrentOnly: true,
      },
    ],
    goals: ['default', VERSION_CHECK].flatMap((name) => [
      absolute(name, 'roundTrips', atMost(6)),
      {
        what: `${name} ÷ ${GRAPHILE}: server CPU ms`,
        bound: atMost(1.5),
        measure: (at) => divide(at(name, 'serverMs'), at('default', 'serverMs', GRAPHILE)),
      },
    ]),
  },
]
