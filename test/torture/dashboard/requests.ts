import type { Client } from 'pg'
import { FILLED } from './fill-jobs.ts'

/** A request of the dashboard's JSON API, and how much database time it may take. */
export interface TimedRequest {
  readonly page: string
  /** What is special about it. */
  readonly what: string
  /** Milliseconds, at the 95th percentile. */
  readonly budget: number
  /** The route, with its query. */
  readonly route: string
  /** Sent by POST. */
  readonly body?: object
  /** It also shows the overview's statistics, which are cached for all pages and counted there. */
  readonly sharesOverviewStats?: boolean
}

const SEARCH_BUDGET_MS = 1_000

/** All pages, each with its slowest requests. */
export async function listRequests(sql: Client): Promise<readonly TimedRequest[]> {
  const ids = await idsOf(sql)
  return [
    { page: 'Overview', what: '', budget: 500, route: 'overview' },
    { page: 'Overview', what: 'doctor', budget: 500, route: 'doctor' },
    ...['last=1h', 'last=24h', 'last=90d', 'last=90d&queue=queue-1', 'last=90d&kind=kind-1'].map(
      (what) => ({ page: 'Charts', what, budget: 150, route: `charts?${what}` }),
    ),
    {
      page: 'Charts',
      what: 'kinds',
      budget: 150,
      route: 'charts/kinds',
      sharesOverviewStats: true,
    },
    { page: 'Queues', what: '', budget: 500, route: 'queues' },
    { page: 'Queues', what: 'next jobs', budget: 500, route: `queues/next?queue=${FILLED.queue}` },
    { page: 'Jobs', what: 'no filter', budget: 100, route: 'jobs' },
    ...SEARCHES.map(([what, filter]) => ({
      page: 'Jobs',
      what,
      budget: SEARCH_BUDGET_MS,
      route: 'jobs/query',
      body: filter,
    })),
    {
      page: 'Jobs',
      what: 'retry by error, dry run',
      budget: SEARCH_BUDGET_MS,
      route: 'jobs/retry',
      body: { filter: { state: ['dead'], error: ERROR }, dryRun: true },
    },
    ...ids.map(({ state, id }) => ({
      page: 'Job',
      what: state,
      budget: 60,
      route: `jobs/${id}`,
      sharesOverviewStats: true,
    })),
    { page: 'Job', what: 'log', budget: 20, route: `jobs/${ids[0]?.id}/log` },
    { page: 'Failures', what: 'last hour', budget: 400, route: 'failures' },
    { page: 'Failures', what: 'last week', budget: 400, route: 'failures?last=7d' },
    {
      page: 'Failures',
      what: 'last week, a kind',
      budget: 400,
      route: `failures?last=7d&kind=${FILLED.commonKind}`,
    },
    {
      page: 'Jobs',
      what: 'options of an unknown kind',
      budget: 1_200,
      route: 'kinds/options?kind=unknown',
    },
    { page: 'Audit log', what: '', budget: 20, route: 'decisions' },
    { page: 'Workers', what: '', budget: 20, route: 'workers' },
    { page: 'Schedules', what: '', budget: 20, route: 'schedules' },
    { page: 'Locks', what: '', budget: 20, route: 'locks' },
    { page: 'Streams', what: '', budget: 100, route: 'streams' },
    {
      page: 'Streams',
      what: 'events',
      budget: 100,
      route: `streams/events?stream=${FILLED.stream}&after=0`,
    },
    { page: 'Outboxes', what: '', budget: 100, route: 'outboxes', sharesOverviewStats: true },
  ]
}

/** As in the responses of `failures`. */
const ERROR = { name: 'HttpError', message: 'order #' }

const SEARCHES: readonly (readonly [what: string, filter: object])[] = [
  ['a kind', { kind: [FILLED.commonKind] }],
  ['a rare kind', { kind: [FILLED.rareKind] }],
  ['an unknown kind', { kind: ['unknown'] }],
  ['due', { state: ['due'] }],
  ['dead', { state: ['dead'] }],
  ['dead, a kind', { state: ['dead'], kind: [FILLED.commonKind] }],
  ['dead, an unknown kind', { state: ['dead'], kind: ['unknown'] }],
  ['dead, an error', { state: ['dead'], error: ERROR }],
  ['dead, an unknown error', { state: ['dead'], error: { ...ERROR, name: 'Unknown' } }],
  ['a schedule', { schedule: FILLED.schedule }],
  ['a kind and key', { kind: [FILLED.kind], dedupKey: FILLED.dedupKey }],
  ['a text that no input has', { text: 'ord_none' }],
  ['a field that no input has', { search: 'customer=-7' }],
  ['a text that most inputs have', { search: 'EUR' }],
  ['due, a field', { state: ['due'], search: 'number=7' }],
]

interface StateId {
  readonly state: string
  readonly id: string
}

/** A job of each state, in the middle of its table. */
async function idsOf(sql: Client): Promise<readonly StateId[]> {
  const { rows } = await sql.query<StateId>(`
    (select 'due' as state, job_id as id from ready where queue = '${FILLED.queue}' order by due_at offset 500 limit 1)
    union all
    (select 'running', job_id from leases limit 1)
    union all
    (select 'dead', job_id from finished where state = 'dead' order by finished_at offset 5 limit 1)
    union all
    (select 'completed', job_id from finished where state = 'completed' order by job_id offset 5000 limit 1)`)
  return rows
}
