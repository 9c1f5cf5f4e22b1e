import { absolute, atLeast, ratio } from './case.ts'
import type { Case, Variant } from './case.ts'
import { COMMIT_PEERS, commits } from './hosted-cases.ts'

const KEYS = 200

function variant(
  name: string,
  options: Variant['options'],
  peers: Variant['peers'] = COMMIT_PEERS,
): Variant {
  // The server plans the first five calls on each connection, which a slow contender would still be making.
  const all = { write: 'keyedJob', warmUpCalls: 8, ...options }
  return { ...commits(name, all, peers), flushDelayMs: 5 }
}

const SCOPES = [
  variant('new live key', { keyMode: 'live' }),
  // No peer holds a key for as long as it stores the finished job.
  variant('new record key', { keyMode: 'record' }, {}),
  // graphile-worker forgets a key when its job completes.
  variant('new throttle key', { keyMode: 'throttle' }, { 'pg-boss': COMMIT_PEERS['pg-boss'] }),
]
const DUPLICATES = [
  variant('dropped duplicate', { keyMode: 'keep', keys: KEYS }),
  variant('replacing duplicate', { keyMode: 'replace', keys: KEYS }),
  variant('debounce', { keyMode: 'debounce', keys: KEYS }),
]

/** Each client translates `keyMode` into its own options. */
export const KEYED_COMMITS_CASE: Case = {
  name: 'keyed-commits',
  title: '50 connections insert a row, enqueue with a dedup key and commit, with a flush delay',
  figures: ['rate', 'roundTrips', 'commitMs'],
  summary: ['rate', 'serverMs'],
  variants: [variant('new key', { keyMode: 'default' }), ...SCOPES, ...DUPLICATES],
  goals: [
    ...SCOPES.map(({ name }) => ratio([name, 'new key'], 'rate', atLeast(0.8))),
    ...DUPLICATES.map(({ name }) => ratio([name, 'pg-boss'], 'rate', atLeast(1))),
  ],
}

// Slower polling would make graphile-worker wait between two jobs of a named queue. Further slots would only poll in vain.
const ONE_KEY = {
  task: 'oneKey',
  peers: { 'graphile-worker': { concurrency: 1, openOptions: { pollInterval: 1 } } },
}

const GRAPHILE = 'graphile-worker'
const HOSTED = { flushDelayMs: 5, route: 2 }
const [SLOW, BUSY] = ['5 ms flush, 2 ms round trip', 'in a busy queue']
const BACKLOG = { jobs: 2_000, jobMs: 5 }
const SHORT = { messages: 1_000, durationMs: 3_000 }

export const ONE_KEY_CASE: Case = {
  name: 'one-key',
  title:
    'A backlog of outbox messages with one key, or of jobs in one serial group, and an empty handler',
  figures: ['rate', 'backlogRate', 'roundTrip', 'commitMs'],
  summary: ['rate'],
  variants: [
    {
      ...ONE_KEY,
      name: 'local',
      options: { messages: 5_000, durationMs: 2_000 },
      peers: { [GRAPHILE]: { ...ONE_KEY.peers[GRAPHILE], messages: 1_000 } },
    },
    { ...ONE_KEY, ...HOSTED, name: SLOW, options: { ...SHORT, messages: 500 } },
    { ...ONE_KEY, name: BUSY, options: { ...SHORT, backlog: BACKLOG }, isMillraceOnly: true },
    {
      ...ONE_KEY,
      ...HOSTED,
      name: `${BUSY}, ${SLOW}`,
      options: { ...SHORT, backlog: BACKLOG },
      isMillraceOnly: true,
    },
    {
      ...ONE_KEY,
      ...HOSTED,
      name: `group, ${SLOW}`,
      options: { ...SHORT, messages: 500, isGroup: true },
    },
  ],
  goals: [
    ratio(['local', GRAPHILE], 'rate', atLeast(3)),
    ratio([SLOW, GRAPHILE], 'rate', atLeast(2)),
    absolute(BUSY, 'rate', atLeast(100)),
    ratio([`group, ${SLOW}`, GRAPHILE], 'rate', atLeast(2)),
  ],
}

const EMPTY_JOBS = { jobs: 150_000, durationMs: 3_000 }
const TUNED = { [GRAPHILE]: { concurrency: 24 } }

export const EMPTY_JOBS_CASE: Case = {
  name: 'empty-jobs',
  title: 'A tuned worker drains empty jobs, without groups and in 1 000 serial groups',
  figures: ['rate'],
  summary: ['rate'],
  variants: [
    { name: 'plain', task: 'drain', options: { ...EMPTY_JOBS, concurrency: 100 }, peers: TUNED },
    {
      name: '1 000 groups',
      task: 'groupDrain',
      options: {
        ...EMPTY_JOBS,
        concurrency: 1_000,
        groups: 1_000,
        limits: { perGroup: { concurrency: 1 } },
      },
      needsLimits: true,
      peers: TUNED,
    },
  ],
  goals: [
    ratio(['plain', GRAPHILE], 'rate', atLeast(2)),
    ratio(['1 000 groups', GRAPHILE], 'rate', atLeast(1)),
  ],
}
