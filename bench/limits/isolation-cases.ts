import { guardCount } from '../compare/goals.ts'
import { absolute, atLeast, atMost, BEFORE, divide, ratio } from '../production/case.ts'
import type { Case } from '../production/case.ts'
import { ANY_BUILD, ONCE, perGroup, perSecond, variant } from './variant.ts'

const PACED = { count: 150, intervalMs: 10 }
const API = { processes: 4, concurrency: 10, quota: 100 }
const HERD = { workers: 12, durationMs: 3_000 }
// A worker may send a few statements a second, and a run may take a few more.
const IDLE_STATEMENTS = HERD.workers * 5
const BUSY_STATEMENTS = IDLE_STATEMENTS + 50 * 4

/** What limits and groups do to others: a partner's API, a small tenant, other queues, operators and the server. */
export function isolationCases(scaled: (count: number) => number): readonly Case[] {
  const tenants = { ...PACED, groups: 1, concurrency: 20, jobs: scaled(1_000_000) }
  const million = { database: 'million' }
  const orders = {
    groups: 1,
    names: scaled(200_000),
    jobs: 2 * scaled(200_000),
    limits: perGroup(1),
  }
  const beside = { ...PACED, isOtherQueue: true, concurrency: 100, cap: 50, jobMs: 10 }
  const stats = { names: scaled(20_000), jobs: scaled(20_000), isStatsOnly: true }
  return [
    {
      name: 'quota',
      title: 'An HTTP server that accepts 100 requests in any second, 4 processes',
      figures: ['rate', 'peakStarts', 'refusals', 'failures', 'unfinished'],
      variants: [
        variant(['95/s', 'quota'], { ...API, jobs: scaled(1_000), limits: perSecond(95) }, ONCE),
        variant(['200/s', 'quota'], { ...API, jobs: 400, limits: perSecond(200) }, ONCE),
      ],
      goals: [
        absolute('95/s', 'refusals', atMost(0)),
        absolute('200/s', 'refusals', atLeast(1)),
        absolute('200/s', 'failures', atMost(0)),
        absolute('200/s', 'unfinished', atMost(0)),
      ],
    },
    {
      name: 'tenant',
      title: "The first job of a tenant behind another's million, 20 slots",
      figures: ['p50', 'p99', 'backlogRate', 'groupPeak'],
      variants: [
        variant(['empty queue', 'latency'], { ...tenants, jobs: 0, limits: perGroup(10) }),
        variant(['free slot', 'latency'], { ...tenants, limits: perGroup(10) }, million),
        variant(['busy, no limit', 'latency'], { ...tenants, jobMs: 10 }, million),
        variant(
          ['busy, limit 10', 'latency'],
          { ...tenants, jobMs: 10, limits: perGroup(10) },
          million,
        ),
      ],
      goals: [ratio(['free slot', 'empty queue'], 'p50', atMost(2))],
    },
    {
      name: 'stats',
      title: 'jobs.stats() with 20 000 groups or queues',
      figures: ['statsMs'],
      variants: [
        variant(['queues', 'reads'], stats, { ...ANY_BUILD, database: 'queues' }),
        variant(['groups', 'reads'], { ...stats, groups: 1 }, { database: 'groups' }),
      ],
      goals: [
        {
          what: 'groups ÷ queues (of --before, if given): jobs.stats() ms',
          bound: atMost(0.25),
          measure: (at) =>
            divide(
              at('groups', 'statsMs'),
              at('queues', 'statsMs', BEFORE) ?? at('queues', 'statsMs'),
            ),
        },
      ],
    },
    {
      name: 'orders-reads',
      title: 'Reads beside 200 000 groups with two pending jobs each',
      figures: ['statsMs', 'listMs', 'groupsMs', 'attentionMs', 'doctorMs', 'findings'],
      variants: [variant(['groups', 'reads'], orders, { ...ONCE, database: 'orders' })],
      goals: [absolute('groups', 'findings', atLeast(1))],
    },
    {
      name: 'orders',
      title: 'Another queue of a worker that drains 200 000 groups, one run at a time for each',
      figures: ['p50', 'p99', 'backlogRate', 'groupPeak', 'firstJobMs', 'buffers'],
      variants: [
        variant(
          ['no groups', 'latency'],
          { ...beside, jobs: orders.jobs },
          { database: 'no orders' },
        ),
        variant(['groups', 'latency'], { ...beside, ...orders }, { database: 'orders' }),
      ],
      goals: [
        absolute('groups', 'groupPeak', atMost(1)),
        absolute('groups', 'buffers', guardCount(126)),
      ],
    },
    {
      name: 'herd',
      title: '12 workers of a queue at its limit, and 100 new jobs a second',
      figures: ['statementRate', 'rate', 'peak'],
      variants: [
        variant(['full', 'herd'], { ...HERD, limits: { concurrency: 5 } }, ONCE),
        variant(
          ['full, runs of 100 ms', 'herd'],
          { ...HERD, jobMs: 100, limits: { concurrency: 5 } },
          ONCE,
        ),
        variant(['50/s', 'herd'], { ...HERD, jobMs: 1, limits: perSecond(50) }, ONCE),
      ],
      goals: [
        absolute('full', 'statementRate', atMost(IDLE_STATEMENTS)),
        absolute('full, runs of 100 ms', 'statementRate', atMost(BUSY_STATEMENTS)),
        absolute('50/s', 'statementRate', atMost(BUSY_STATEMENTS)),
      ],
    },
  ]
}

export function createSnapshotCase(minutes: number): Case {
  const limits = { concurrency: 10, perGroup: { concurrency: 2, rate: { limit: 100, per: '1s' } } }
  const options = { groups: 10, limits, concurrency: 20, jobMs: 5, durationMs: minutes * 60_000 }
  return {
    name: 'snapshot',
    title: `${minutes} minutes of 200 jobs/s in 10 limited groups, beside an old snapshot`,
    figures: ['firstPages', 'lastPages', 'firstClaimJobs', 'lastClaimJobs'],
    variants: [variant(['held', 'snapshot'], options, ONCE)],
    goals: [
      {
        what: 'pages of a claim at the end ÷ at first',
        bound: atMost(1.5),
        measure: (at) => divide(at('held', 'lastPages'), at('held', 'firstPages')),
      },
    ],
  }
}
