import { ofRule } from '../../core/finding-rules.ts'
import { cappedCount } from '../../core/counts.ts'
import { groupOf, queueOf } from '../../core/stored-queue.ts'
import { formatNumber, sum } from '../../core/numbers.ts'
import { flag } from '../../database/migrate/migration-command.ts'
import type { Finding } from '../finding.ts'
import { formatAge, formatCount } from '../../core/format/quantities.ts'
import { timeFlag } from '../command.ts'
import { atMostOnceCure } from './dead-rules.ts'
import type { LostOption } from './dead-rules.ts'
import type { FailingKind } from './failing-kinds.ts'
import type { Facts } from './facts.ts'
import { MAX_COUNTED_LEASES, MAX_REFUSED_JOBS } from './failure-statements.ts'
import { failsOften, isQuietAfterFailures, MIN_FAILURE_RATE } from './failure-rate.ts'
import { continueAdvice } from '../../core/format/reason-text.ts'
import { continueCommand } from '../../database/migrate/migration-command.ts'
import { dateOrNull } from '../../jobs/inspect/records.ts'

const MIN_RETRYING_JOBS = 10
const MAX_TOLERATED_LOST_RUNS = 5

/** Kinds that have a high failure rate and still fail, the most failures first. */
export function failingRuns(facts: Facts, { countsLost }: LostOption): readonly Finding[] {
  const { now, command, retrying } = facts
  return facts.runs.flatMap((row) => {
    const { kind, runs, recent_runs: recentRuns } = row
    const failed = row.failed - (countsLost ? 0 : row.lost)
    const recent = row.recent_failed - (countsLost ? 0 : row.recent_lost)
    const waiting = isQuietAfterFailures(row) ? (retrying.get(kind) ?? 0) : 0
    const stillFails =
      waiting >= MIN_RETRYING_JOBS || (recent > 0 && recent >= MIN_FAILURE_RATE * recentRuns)
    // In a busy kind the successes of an hour would hide a new failure for minutes.
    const text = failsOften(failed, runs)
      ? rateText(failed, runs, row.isAfterOutage ? 'since an outage ended' : 'in the last hour')
      : failsOften(recent, recentRuns) && rateText(recent, recentRuns, 'in the last 4 minutes')
    if (!stillFails || text === false) return []
    const ofKind = flag('--kind', kind)
    const cure =
      waiting > 0
        ? `Once the cause is fixed, start all waiting retries at once (${formatNumber(waiting)} among the latest failures; --dry-run counts all): ${command(`jobs reschedule --waiting retrying ${ofKind} ${timeFlag('--failed-after', row.startedAt)} --delay 0s`)}`
        : retryCure(facts, row)
    return {
      ...ofRule('runs-fail'),
      level: 'error',
      subject: kind,
      message: `${text}, the last ${minutesText(now - row.last_failed_at)} ago.${sinceText(waiting, row.has_recovered)}`,
      cure: `To see the errors: ${command(`jobs failures ${ofKind}`)}. ${cure}`,
      since: null,
    } as const
  })
}

function retryCure(facts: Facts, { kind, startedAt, givesUp }: FailingKind): string {
  const dead = facts.dead.filter((each) => each.last_at > startedAt && !each.is_acknowledged)
  // The retry of a child alone does not resume its workflow, which may have compensated for the failure.
  const retried = dead.find((each) => each.kind === kind)?.dead_parent_kind ?? kind
  const rows = dead.filter((each) => each.kind === retried && (givesUp || each.cause === 'failed'))
  if (rows.length === 0) return 'Fix the cause. Pending jobs are retried automatically.'
  const filter = `--state dead ${flag('--kind', retried)} ${timeFlag('--finished-after', startedAt)}${givesUp ? '' : ' --cause failed'} --unacknowledged`
  if (rows.some((each) => each.has_at_most_once)) return atMostOnceCure(facts, filter)
  // A row may include deaths from before the incident.
  const bound = rows.some((each) => each.first_at <= startedAt) ? 'up to' : 'at least'
  const count = formatNumber(sum(rows.map((each) => each.jobs)))
  return `Once the cause is fixed, retry all jobs that have died since it began (${bound} ${count} so far; --dry-run counts them): ${facts.command(`jobs retry ${filter}`)}`
}

function sinceText(waiting: number, hasRecovered: boolean): string {
  if (waiting > 0) return ' None has succeeded since, and jobs wait for their retry.'
  return hasRecovered
    ? ' Runs have succeeded since. If no more fail, this clears within 5 minutes.'
    : ''
}

function rateText(failed: number, runs: number, period: string): string {
  return `${formatCount(failed, 'run')} failed ${period}, ${Math.floor((failed / runs) * 100)} % of all ${formatNumber(runs)}`
}

function minutesText(ms: number): string {
  return ms < 60_000 ? 'less than a minute' : formatAge(ms - (ms % 60_000))
}

export function refusedRuns({ namespace, refusedKinds }: Facts): readonly Finding[] {
  return refusedKinds.map(({ kind, jobs, job_id: job, code, message, is_repeatable, at }) => {
    return {
      ...ofRule('runs-refused'),
      level: 'error',
      subject: kind,
      kind,
      job,
      message: `${formatCount(cappedCount(jobs, MAX_REFUSED_JOBS), 'job')} cannot continue, because a run was refused (${code}).`,
      error: message,
      cure: `${continueAdvice(is_repeatable)} run: ${continueCommand(namespace, kind)}`,
      since: dateOrNull(at),
    }
  })
}

export function missingPatches({ command, missingPatches: rows }: Facts): readonly Finding[] {
  return rows.map(({ kind, patch, job_id: job, jobs, has_more: hasMore }) => ({
    ...ofRule('patch-missing'),
    level: 'error',
    subject: kind,
    job,
    message: `${formatCount({ value: jobs, exact: !hasMore }, 'job')} cannot continue, because the handler lacks the patch ${JSON.stringify(patch)}.`,
    cure: `Deploy code that calls run.patched(${JSON.stringify(patch)}). To see one of the jobs: ${command('jobs show', [job])}`,
    since: null,
  }))
}

export function errorsAfterTransaction(facts: Facts): readonly Finding[] {
  return facts.errorsAfterTransaction.map(({ kind, job_id: job, ...row }) => ({
    ...ofRule('error-after-transaction'),
    level: 'warning',
    subject: kind,
    kind,
    job,
    message: `${formatCount({ value: row.jobs, exact: !row.has_more }, 'job')} completed within a day with an error after run.transaction(). The work after the commit may be missing, and is not retried.`,
    ...(row.message !== null && { error: row.message }),
    cure: `Move that work into a job that the transaction enqueues with tx.enqueue(). To see the newest error: ${facts.command('jobs show', [job])}`,
    since: new Date(row.first_at),
  }))
}

/** Queues that are on hold for an outage, entirely or for some of their groups. */
export function providersDown({ command, outages }: Facts): readonly Finding[] {
  return [...Map.groupBy(outages, ({ queue }) => queueOf(queue))].flatMap(([queue, holds]) => {
    // A queue is sorted before its groups.
    const [first] = holds
    if (first === undefined) return []
    const group = groupOf(first.queue)
    const others = holds.length > 1 ? ` and ${formatCount(holds.length - 1, 'other')}` : ''
    const what = group === undefined ? 'the queue' : `group ${JSON.stringify(group)}${others}`
    return {
      ...ofRule('provider-down'),
      level: 'warning',
      subject: queue,
      ...(group !== undefined && { group }),
      kind: first.kind,
      job: first.job_id,
      message: `the provider is down, so runs have put ${what} on hold.`,
      error: first.error,
      cure: `Jobs continue automatically when it is back. If it is up, check which errors the handler treats as an outage: ${command('jobs journal', [first.job_id])}`,
      since: null,
    } as const
  })
}

export function lostRuns({ command, lostRuns: row }: Facts): readonly Finding[] {
  if (row === null) return []
  const { lost, since, job_id: job, worker, is_stalled: isStalled } = row
  // A blocked event loop repeats work each time, so one such run is enough.
  if (lost <= MAX_TOLERATED_LOST_RUNS && !isStalled) return []
  const runs = formatCount({ value: lost, exact: !row.has_more }, 'run')
  const text = isStalled
    ? {
        message: `the lease of ${runs} expired within 10 minutes. Worker ${worker} reports that its event loop was blocked, or its process suspended.`,
        cure: `Move CPU-heavy work to a worker thread, or raise the lease. To see for how long, and what was running: ${command('jobs journal', [job])}`,
      }
    : {
        message: `${runs} lost their worker within 10 minutes: its process was killed, hung or lost its connection, and their leases expired. The last was ${worker}.`,
        cure: `Look for processes that ran out of memory, or were killed before their grace period was over. To list the workers: ${command('workers')}. To see one of the jobs: ${command('jobs show', [job])}`,
      }
  return [
    {
      ...ofRule('runs-lost'),
      level: 'warning',
      subject: null,
      job,
      worker,
      ...text,
      since: new Date(since),
    },
  ]
}

/** Any worker takes over jobs whose lease has expired, so old ones show that none does. */
export function lapsedLeases({
  now,
  command,
  expiredLeases: { leases, since },
}: Pick<Facts, 'now' | 'command' | 'expiredLeases'>): readonly Finding[] {
  if (since === null) return []
  return [
    {
      ...ofRule('leases-expired'),
      level: 'error',
      subject: null,
      message: `the lease of ${formatCount(cappedCount(leases, MAX_COUNTED_LEASES), 'job')} has expired, the first ${formatAge(now - since)} ago, and no other worker has taken over.`,
      cure: `Start a worker for any kind: ${command('work <module>')}. To list the jobs: ${command('jobs list --state running')}`,
      since: new Date(since),
    },
  ]
}

/** All other facts of a distributed namespace come from its holder, so they would look healthy. */
export function coordinatorDown({ isCoordinatorDown, command }: Facts): readonly Finding[] {
  if (!isCoordinatorDown) return []
  return [
    {
      ...ofRule('coordinator-down'),
      level: 'error',
      subject: null,
      message:
        'the Citus coordinator does not respond. Transactions, consumers and channels fail, and new clients cannot open.',
      cure: `Start it or promote its standby. For details: ${command('doctor')}`,
      since: null,
    },
  ]
}
