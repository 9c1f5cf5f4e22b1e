import { atLeast, ratio } from './case.ts'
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
