import type { Bound } from '../compare/goals.ts'

export const SYSTEMS = ['millrace', 'graphile-worker', 'pg-boss', 'bullmq'] as const
export type System = (typeof SYSTEMS)[number]

/** The name of the first build that `--before` names. */
export const BEFORE = 'millrace before'

/** The columns of the tables. Those up to `nodeMs` are per job, except for the connections. */
export const HEADINGS = {
  statements: 'statements',
  rows: 'rows read',
  bytes: 'bytes sent',
  connections: 'peak connections',
  serverMs: 'server CPU ms',
  nodeMs: 'Node CPU ms',
  rate: 'jobs/s',
  p50: 'p50 ms',
  p99: 'p99 ms',
  maxWait: 'max wait ms',
  busy: 'slots busy %',
  pages: 'pages',
  ownPages: 'pages, own connection',
  workerPeak: 'peak per worker',
  idleWorker: 'idle worker',
  idleProducer: 'idle producer',
  statementRate: 'statements/s',
  roundTripRate: 'round trips/s',
  buffers: 'buffers per job',
  serverMb: 'server memory MB',
  bytesReceived: 'bytes received',
  roundTrip: 'real round trip ms',
  commitMs: 'lone commit ms',
  roundTrips: 'round trips',
  workerRate: 'jobs started/s',
  claims: 'claims per job',
  byKindMs: 'page by kind ms',
  byStateMs: 'page by state ms',
  diskBytes: 'disk bytes per job',
  runs: 'runs',
  tableRows: 'table rows',
  tableMb: 'tables MB',
  heapMb: 'heap MB',
  peak: 'max running',
  groupPeak: 'max running in a group',
  peakStarts: 'max starts in 1 s',
  refusals: 'HTTP 429',
  failures: 'failed runs',
  unfinished: 'unfinished jobs',
  backlogRate: 'backlog jobs/s',
  firstJobMs: 'first job ms',
  statsMs: 'jobs.stats() ms',
  listMs: 'queues.list() ms',
  groupsMs: 'queues.groups() ms',
  attentionMs: 'health.attention() ms',
  doctorMs: 'doctor ms',
  findings: 'many-groups findings',
  firstPages: 'pages of a claim at first',
  lastPages: 'pages of a claim at the end',
  firstClaimJobs: 'jobs of a claim at first',
  lastClaimJobs: 'jobs of a claim at the end',
} as const
export type Figure = keyof typeof HEADINGS

/** One scenario, and the goals that Millrace has in it. */
export interface Case {
  readonly name: string
  readonly title: string
  /** The columns before the costs. */
  readonly figures: readonly Figure[]
  /** The figures for the summary, which has a column for each contender. */
  readonly summary?: readonly Figure[]
  /** All measurements of a round run at once, on a small server each. Their tasks call `measured.ready()`. */
  readonly isParallel?: boolean
  readonly variants: readonly Variant[]
  readonly goals: readonly Goal[]
}

/** One measurement for each contender and round. */
export interface Variant {
  readonly name: string
  /** Its name in tasks/index.mjs. */
  readonly task: string
  readonly options: Readonly<Record<string, unknown>>
  /**
   * A round trip in milliseconds, or PgBouncer in transaction mode, without or with prepared statements.
   * By default the connection is direct.
   */
  readonly route?: number | 'pgbouncer' | 'pgbouncer-prepared'
  /** Added to each WAL flush, unless `--flush-delay` gives another value. */
  readonly flushDelayMs?: number
  /** Neither the peers nor the builds of `--before` run it. */
  readonly isCurrentOnly?: boolean
  /** The peers lack the feature, or it is only a baseline for Millrace. */
  readonly isMillraceOnly?: boolean
  /** Another configuration of a peer, which Millrace skips. */
  readonly isPeersOnly?: boolean
  /** Only these peers run it, each with the options that differ for it. By default all do. */
  readonly peers?: Readonly<Partial<Record<System, Variant['options']>>>
  /** A build from before groups and limits skips it. */
  readonly needsLimits?: boolean
  /** A build without the SQL function `add_job` skips it. */
  readonly needsAddJob?: boolean
  /** Runs in the first round only: it mostly waits, and load on the machine hardly changes its result. */
  readonly isOnce?: boolean
  /** To save time, the peers and the builds of `--before` run it in the first round only. */
  readonly isSecondary?: boolean
  /** Runs beside `--backlog` waiting jobs, in a database that is seeded once for each contender. */
  readonly isLarge?: boolean
  /** Variants with the same name here share a database in all rounds. The first one seeds it. */
  readonly database?: string
}

/** The median of a figure: Millrace's, or that of a peer. Null if it was not measured. */
export type Lookup = (
  variant: string,
  figure: Figure,
  peer?: System | typeof BEFORE,
) => number | null

export interface Goal {
  readonly what: string
  readonly bound: Bound
  readonly measure: (lookup: Lookup) => number | null
}

export interface Sample {
  readonly case: string
  readonly variant: string
  readonly contender: string
  readonly figures: Readonly<Record<string, number | null>>
}

export const atMost = (value: number): Bound => ({ sign: '≤', value })
export const atLeast = (value: number): Bound => ({ sign: '≥', value })

export function divide(one: number | null, other: number | null): number | null {
  return one === null || other === null || other === 0 ? null : one / other
}

export function absolute(variant: string, figure: Figure, bound: Bound): Goal {
  return { what: `${variant}: ${HEADINGS[figure]}`, bound, measure: (at) => at(variant, figure) }
}

/** A variant against a peer or the earlier build in the same variant, or against another variant of Millrace. */
export function ratio(
  [variant, other]: readonly [string, string],
  figure: Figure,
  bound: Bound,
): Goal {
  const peer = ([...SYSTEMS, BEFORE] as const).find((name) => name === other)
  return {
    what: `${variant} ÷ ${other}: ${HEADINGS[figure]}`,
    bound,
    measure(at) {
      const [own, base] = [
        at(variant, figure),
        at(peer === undefined ? other : variant, figure, peer),
      ]
      if (figure !== 'rows' || own === null || base === null) return divide(own, base)
      // An enqueue may read no row at all.
      return Math.max(own, 1) / Math.max(base, 1)
    },
  }
}
