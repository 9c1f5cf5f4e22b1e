import { ofRule } from '../../core/finding-rules.ts'
import { sum } from '../../core/numbers.ts'
import { flag } from '../../database/migrate/migration-command.ts'
import type { Finding } from '../finding.ts'
import { formatAge, formatCount } from '../../core/format/quantities.ts'
import type { Facts } from './facts.ts'
import type { HungRun } from './hung-runs.ts'
import { jobsText, waitsForSlot } from './queue-rules.ts'
import type { DueJobs } from './queue-rules.ts'
import type { Command } from '../command.ts'
import type { StuckWaitRow } from './wait-statements.ts'

export interface HungRunFindings {
  readonly findings: readonly Finding[]
  /** The due jobs that wait because hung runs take all slots. The findings mention them. */
  readonly blocked: readonly DueJobs[]
}

/** One finding for each kind. It is about a schedule if the run keeps one from firing. */
export function hungRuns(facts: Facts, due: readonly DueJobs[]): HungRunFindings {
  const blocked: DueJobs[] = []
  const findings = [...new Set(facts.hungRuns.map(({ kind }) => kind))].flatMap((kind) => {
    const runs = facts.hungRuns.filter((run) => run.kind === kind)
    const behind = due.filter(
      (each) =>
        waitsForSlot(facts, each) &&
        runs.some(({ worker }) => each.claims.includes(worker)) &&
        facts.hungRuns.filter(({ worker }) => each.claims.includes(worker)).length >=
          each.claims.busy,
    )
    blocked.push(...behind)
    const run = runs.find(({ schedule }) => schedule !== null) ?? runs[0]
    return run === undefined ? [] : hungRun(facts, run, { others: runs.length - 1, behind })
  })
  return { findings, blocked }
}

function hungRun(
  { now, command, hasAllRuns }: Facts,
  { job_id: job, kind, worker, schedule, started_at: since, usualMs }: HungRun,
  { others, behind }: { readonly others: number; readonly behind: readonly DueJobs[] },
): Finding {
  const age = formatAge(now - since)
  const sentences = [
    schedule === null
      ? `a job has been running for ${age}.`
      : `its ${kind} job has been running for ${age}, and the schedule enqueues no other until that ends.`,
    usualMs === null
      ? 'It reports no progress.'
      : `Runs of this kind usually end within ${formatAge(Math.max(usualMs, 1_000))}.`,
    ...(others === 0
      ? []
      : [
          `${formatCount({ value: others, exact: hasAllRuns }, 'more run is', 'more runs are')} far too long.`,
        ]),
    ...(behind.length === 0 ? [] : [`No slot is left, and ${jobsText(behind)} due.`]),
  ]
  return {
    ...ofRule(schedule === null ? 'run-too-long' : 'schedule-blocked'),
    level: schedule === null && behind.length === 0 ? 'warning' : 'error',
    subject: schedule ?? kind,
    ...(schedule !== null && { kind }),
    job,
    worker,
    message: sentences.join(' '),
    cure: `To see the job: ${command('jobs show', [job])}. If it hangs, give the kind a timeout. To cancel this job and its children, without a retry, although its handler may keep running: ${command('jobs cancel --force', [job])}`,
    since: new Date(since),
  }
}

/** One finding for each kind. */
export function stuckWorkflows({ now, command, stuckWaits }: Facts): readonly Finding[] {
  return stuckWaits.flatMap((oldest) => {
    const { kind, job_id: job, since, usual_ms: usualMs, has_more: hasMore } = oldest
    const own = stuckWaits.filter((each) => each.kind === kind)
    if (oldest !== own[0]) return []
    const jobs = sum(own.map((each) => each.jobs))
    const age = formatAge(now - since)
    const who = formatCount({ value: jobs, exact: !hasMore }, 'workflow has', 'workflows have')
    return {
      ...ofRule('workflow-stuck'),
      level: 'warning',
      subject: kind,
      job,
      message: `${who} waited for a signal for ${jobs === 1 ? age : `up to ${age}`}. This wait usually ends within ${formatAge(Math.max(usualMs, 1_000))}.${oldest.has_timeout ? ' No later workflow has received it.' : ''}`,
      cure: `Check the sender of the signal. To see the wait: ${command('jobs steps', [job])}. To see whether it has unread signals with another name: ${command('jobs show', [job])}. To list all that wait: ${command(`jobs list --oldest --waiting suspended ${flag('--kind', kind)}`)}. Only if the event has happened, signal this workflow by hand: ${signalCommand(command, oldest)}`,
      since: new Date(since),
    } as const
  })
}

/** The kind declares the name of a signal. Its suffix may contain personal data, so that is left out. */
function signalCommand(command: Command, { job_id: job, signal }: StuckWaitRow): string {
  return signal === null
    ? command('jobs signal', [job], '<name> <json>')
    : command('jobs signal', [job, signal.replace(/:.*/s, ':<suffix>')], '<json>')
}

export function outlivedLocks(facts: Facts): readonly Finding[] {
  const { now, command } = facts
  return facts.outlivedLocks.map(({ name, owner, job, token, acquired_at: since }) => ({
    ...ofRule('lock-outlives-run'),
    level: 'warning',
    subject: name,
    job,
    message: `job ${job} has held this lock for ${formatAge(now - since)} in process ${owner}, although its run or step has timed out or was ended.`,
    cure: `Pass run.signal to the work that the lock guards. To see how many wait: ${command('locks list', [])}. If that work can no longer write: ${command('locks release', [name], `--token ${token}`)}`,
    since: new Date(since),
  }))
}

/** One finding for all nodes, because a finding is identified by its rule and subject. */
export function pendingCommits({ now, commitDelays }: Facts): readonly Finding[] {
  if (commitDelays.length === 0) return []
  const since = Math.min(...commitDelays.map((delay) => delay.since))
  const nodes = commitDelays.map(
    ({ node, transactions, problem }) => `${transactions} on ${node} (${problem})`,
  )
  return [
    {
      ...ofRule('commit-pending'),
      level: 'error',
      subject: null,
      message: `jobs or events have waited up to ${formatAge(now - since)} for commits that a node has not confirmed: ${nodes.join(', ')}.`,
      cure: 'If a node is down, start it or promote its standby. Citus then finishes the commits, by default within a minute. To do that now, run as a superuser: select recover_prepared_transactions()',
      since: new Date(since),
    },
  ]
}
