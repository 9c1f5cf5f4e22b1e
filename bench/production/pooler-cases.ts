import { absolute, atMost } from './case.ts'
import type { Case, Variant } from './case.ts'
import { pgBoss } from './low-rate-cases.ts'

const POLL_INTERVAL_MS = 1_000
const POLLING = { openOptions: { wake: 'poll' } }
const LISTENING = { hasListenUrl: true }
const GRAPHILE_POLLING = { openOptions: { pollInterval: POLL_INTERVAL_MS } }
const PEERS = { 'graphile-worker': GRAPHILE_POLLING, 'pg-boss': pgBoss(POLL_INTERVAL_MS / 1_000) }
const TENANTS = { groups: 100, jobMs: 20 }
const BACKLOG = {
  ...TENANTS,
  jobs: 8_000,
  workers: 2,
  concurrency: 10,
  warmUpMs: 1_500,
  durationMs: 2_000,
}
const LIMIT = { limits: { perGroup: { concurrency: 5 } } }
const DELAYED = '20 000 groups'

/** The cases of `--only pooler`. The default run leaves them out, because they need PgBouncer 1.21. */
export function poolerCases(minutes: number): readonly Case[] {
  function lowRate(name: string, options: Variant['options']): Variant {
    const all = { ...TENANTS, rate: 5, minutes, ...options }
    return { name, task: 'lowRate', options: all, peers: {}, needsLimits: true }
  }
  const route = 'pgbouncer-prepared'
  const delayed = { ...POLLING, groups: 20_000, hasDelayedJobs: true }
  return [
    {
      name: 'pooler-groups',
      title: 'The wait of a grouped job for a polling worker, beside groups with a delayed job',
      isParallel: true,
      figures: ['p50', 'maxWait'],
      summary: ['p50', 'maxWait', 'serverMs'],
      variants: [{ ...lowRate(DELAYED, delayed), route, peers: PEERS }],
      goals: [
        absolute(DELAYED, 'p50', atMost(POLL_INTERVAL_MS)),
        // A job that just misses a poll also waits for its own commit, the claim and a free slot.
        absolute(DELAYED, 'maxWait', atMost(1.5 * POLL_INTERVAL_MS)),
      ],
    },
    {
      name: 'pooler-limit',
      title: '2 workers drain 20 ms jobs of 100 tenants behind PgBouncer, with a limit of 5 each',
      figures: ['rate', 'groupPeak'],
      summary: ['rate'],
      variants: Object.entries({
        'no limit, polling': POLLING,
        'limit, polling': { ...LIMIT, ...POLLING },
        'limit, listenUrl': { ...LIMIT, ...LISTENING },
      }).map(([name, options]) => ({
        name,
        task: 'groupDrain',
        options: { ...BACKLOG, ...options },
        route,
        isMillraceOnly: true,
        needsLimits: true,
      })),
      goals: ['limit, polling', 'limit, listenUrl'].map((name) =>
        absolute(name, 'groupPeak', atMost(LIMIT.limits.perGroup.concurrency)),
      ),
    },
    {
      name: 'pooler-cost',
      title: '5 jobs/s of 100 tenants, with and without prepared statements in PgBouncer',
      isParallel: true,
      figures: ['p50', 'roundTrips'],
      summary: ['serverMs', 'p50'],
      variants: [
        lowRate('direct', {}),
        { ...lowRate('prepared, listenUrl', LISTENING), route },
        {
          ...lowRate('unprepared, listenUrl', { ...LISTENING, openOptions: { prepare: false } }),
          route: 'pgbouncer',
        },
        {
          ...lowRate('prepared, polling', POLLING),
          route,
          // Its named queues would also serialise each tenant's jobs, which costs more.
          peers: { ...PEERS, 'graphile-worker': { ...GRAPHILE_POLLING, groups: undefined } },
        },
      ],
      goals: [],
    },
  ]
}
