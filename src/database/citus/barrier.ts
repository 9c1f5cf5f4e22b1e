import { toArrayLiteral } from '../../core/array-literal.ts'
import { wait } from '../../core/async/wait.ts'
import type { Clock } from '../../core/time/clock.ts'
import { DatabaseError } from '../../errors.ts'
import type { Runner } from '../connections/runner.ts'
import type { Engine } from '../database.ts'
import type { Namespace } from '../namespace.ts'
import { unlistedStatement } from '../statement.ts'
import type { Statement } from '../statement.ts'
import { loadsCitus } from './detection.ts'
import { scheduleSubjectOf } from './schedule-commits.ts'
import { keySubjectOf, participantsOf } from './two-phase-sql.ts'

/**
 * Citus commits on the coordinator first, and then on the other nodes. In between, a job is visible and the
 * application's rows are not. So whoever has read work asks here before acting on it (ADR 60). A subject is the id of a
 * job, an `eventSubject` or a `consumerSubject`. Without Citus, no method sends a statement.
 */
export interface CommitBarrier {
  /** False: nothing is ever pending. */
  readonly isNeeded: boolean
  /** The subjects that were changed by a transaction that some node has not confirmed. */
  pending(
    runner: Runner,
    subjects: readonly string[],
    options?: PendingOptions,
  ): Promise<ReadonlySet<string>>
  /** What earlier calls of `pending` found, in any process. It asks no node. */
  delays(runner: Runner): Promise<readonly CommitDelay[]>
  /** Deletes the records of transactions that Citus knows to be complete. Returns their count. */
  prune(runner: Runner, maxRows: number): Promise<number>
}

interface PendingOptions {
  /** The runner is a lane and no transaction, so the check may close its connection if it hangs. */
  readonly mayReconnect?: boolean
}

export interface CommitDelay {
  readonly node: string
  readonly problem: string
  readonly transactions: number
  readonly since: number
}

interface BarrierOptions {
  readonly engine: Engine
  readonly namespace: Namespace
  readonly clock: Clock
}

/** How long pending work waits until it is checked again. */
export const PENDING_COMMIT_DELAY_MS = 1_000

export const eventSubject = (stream: string, id: string): string => `event ${stream} ${id}`
export const consumerSubject = (stream: string, name: string): string =>
  `consumer ${stream} ${name}`

// A younger commit is probably still in progress. Waiting for it is quicker than postponing the job.
const IN_PROGRESS_MS = 200
const IN_PROGRESS_DELAYS_MS = [5, 20, 80]
const CONNECT_TIMEOUT_MS = 500
const RECONNECT_TIMEOUT_MS = 2_000
const RESPONSE_TIMEOUT_MS = 2_000

/** `slowRunner` retries unreachable nodes, so that other work does not wait for their timeouts. */
export function createCommitBarrier(
  { engine, namespace, clock }: BarrierOptions,
  slowRunner: () => Runner,
): CommitBarrier {
  const { schema, prefix } = namespace
  const unreachable = new Set<string>()
  let retryAt = 0
  let wasInstalled = false
  let nodes = 1

  async function isInstalled(runner: Runner): Promise<boolean> {
    if (loadsCitus(engine))
      wasInstalled = (await runner.run(findBarrier, { schema, prefix })).length > 0
    if (wasInstalled) nodes = (await runner.run(countNodes, {}))[0]?.nodes ?? nodes
    return wasInstalled
  }

  async function confirm(
    runner: Runner,
    subjects: readonly string[],
    { isRetry = false, statement = confirmCommits } = {},
  ): Promise<readonly PendingRow[]> {
    const rows = await runner.run(statement, {
      subjects: toArrayLiteral(subjects),
      skipped_nodes: toArrayLiteral(isRetry ? [] : [...unreachable]),
      timeout_ms: isRetry ? RECONNECT_TIMEOUT_MS : CONNECT_TIMEOUT_MS,
      nodes,
    })
    for (const row of rows) if (row.is_unreachable) unreachable.add(row.node)
    return rows
  }

  // Citus has no timeout for a node that falls silent after it has connected. A second check must connect again, which does
  // time out. The first one is abandoned and not cancelled, because a cancel can crash the server.
  async function confirmOrReconnect(
    lane: Runner,
    subjects: readonly string[],
  ): Promise<readonly PendingRow[]> {
    try {
      return await confirm(lane, subjects, { statement: confirmCommitsQuickly })
    } catch (error) {
      if (error instanceof DatabaseError && error.outcomeUnknown) return confirm(lane, subjects)
      throw error
    }
  }

  async function retry(skipped: readonly PendingRow[]): Promise<void> {
    const startedAt = clock.elapsed()
    if (skipped.length === 0 || startedAt < retryAt) return
    retryAt = Number.POSITIVE_INFINITY
    try {
      const rows = await confirm(slowRunner(), subjectsOf(skipped), { isRetry: true })
      const failed = new Set(rows.flatMap((row) => (row.is_unreachable ? row.node : [])))
      for (const { node } of skipped) if (!failed.has(node)) unreachable.delete(node)
    } catch {
      // The work stays pending, so its next check retries.
    }
    // The connection has other uses, which get most of its time.
    retryAt = clock.elapsed() + 4 * (clock.elapsed() - startedAt)
  }

  return {
    get isNeeded() {
      return loadsCitus(engine)
    },
    async pending(runner, subjects, { mayReconnect = false } = {}) {
      if (subjects.length === 0 || !(wasInstalled || (await isInstalled(runner)))) return new Set()
      const rows = await awaitCommitsInProgress(subjects, {
        clock,
        confirm: (rest) =>
          mayReconnect ? confirmOrReconnect(runner, rest) : confirm(runner, rest),
        isReachable: ({ node }) => !unreachable.has(node),
      })
      void retry(rows.filter(({ node }) => unreachable.has(node)))
      return new Set(subjectsOf(rows))
    },
    delays: async (runner) => ((await isInstalled(runner)) ? runner.run(delayedCommits, {}) : []),
    prune: async (runner, maxRows) =>
      (await isInstalled(runner))
        ? (await runner.run(pruneCommits, { max_rows: maxRows })).length
        : 0,
  }
}

interface PendingRow {
  readonly subject: string
  readonly node: string
  readonly is_unreachable: boolean
  readonly age_ms: number
}

/** `confirm` returns the rows that are pending. It is repeated while one of them is about to be committed. */
export async function awaitCommitsInProgress<Row extends Pick<PendingRow, 'subject' | 'age_ms'>>(
  subjects: readonly string[],
  {
    clock,
    confirm,
    isReachable,
  }: {
    readonly clock: Clock
    readonly confirm: (subjects: readonly string[]) => Promise<readonly Row[]>
    readonly isReachable: (row: Row) => boolean
  },
): Promise<readonly Row[]> {
  let rows = await confirm(subjects)
  for (const delayMs of IN_PROGRESS_DELAYS_MS) {
    if (!rows.some((row) => row.age_ms < IN_PROGRESS_MS && isReachable(row))) break
    await wait(clock, delayMs)
    rows = await confirm(subjectsOf(rows))
  }
  return rows
}

function subjectsOf(rows: readonly Pick<PendingRow, 'subject'>[]): readonly string[] {
  return rows.map(({ subject }) => subject)
}

// Unlisted, because other servers cannot prepare these statements.
const findBarrier = unlistedStatement<{ schema: string; prefix: string }, object>(
  'find_barrier',
  `
select true as found
where to_regclass('pg_catalog.pg_dist_node') is not null
  and to_regproc(format('%I.%I', $schema::text, $prefix::text || 'confirm_commits')) is not null`,
)

// Not a part of `confirm_commits`, which must also work after Citus was dropped.
const countNodes = unlistedStatement<Record<string, never>, { nodes: number }>(
  'count_nodes',
  `select greatest(count(*), 1)::int4 as nodes from pg_dist_node where groupid <> 0 and noderole = 'primary'`,
)

// Even if all nodes are silent, Citus must give up before the statement is cancelled: see `withNodeTimeouts`.
const TIMEOUT_PER_NODE = `greatest(10, least($timeout_ms::int,
  nullif(date_part('epoch', current_setting('statement_timeout')::interval), 0) * 1000 / 2 / $nodes::int))::int`

export const REQUESTED_SUBJECTS: string = `requested as materialized (
  select s.subject, k.stored
  from unnest($subjects::text::text[]) s (subject)
  cross join lateral (
    select s.subject union all ${keySubjectOf('s.subject')}
    union all select ${scheduleSubjectOf('j.schedule')} from millrace.jobs j where j.id = s.subject and j.schedule is not null
  ) k (stored)
)`

const confirmCommits = unlistedStatement<
  { subjects: string; skipped_nodes: string; timeout_ms: number; nodes: number },
  PendingRow
>(
  'confirm_commits',
  `
with ${REQUESTED_SUBJECTS}
select r.subject, c.node, c.is_unreachable, c.age_ms
from millrace.confirm_commits(array(select stored from requested), $skipped_nodes::text::text[], ${TIMEOUT_PER_NODE}) c
join requested r on r.stored = c.subject`,
)

const confirmCommitsQuickly: typeof confirmCommits = {
  ...confirmCommits,
  timeoutMs: RESPONSE_TIMEOUT_MS,
}

export const delayedCommitsWhere = (
  condition: string,
): Statement<Record<string, never>, CommitDelay> =>
  unlistedStatement(
    'delayed_commits',
    `
select c.node, min(c.problem) as problem, count(distinct c.name)::int4 as transactions,
  date_part('epoch', min(c.recorded_at)) * 1000 as since
from (select * from millrace.pending_commits where node is not null limit 10000) c
where c.recorded_at < $now::text::timestamptz - interval '10 seconds' and ${condition}
group by c.node`,
  )

const delayedCommits = delayedCommitsWhere(`exists ${participantsOf('c.name')}`)

const pruneCommits = unlistedStatement<{ max_rows: number }, object>(
  'prune_commits',
  `
delete from millrace.pending_commits
where ctid = any (array(
  select c.ctid from millrace.pending_commits c where not exists ${participantsOf('c.name')} limit $max_rows::int for update skip locked
))
returning true as pruned`,
)
