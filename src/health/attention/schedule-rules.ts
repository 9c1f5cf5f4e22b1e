import { ofRule } from '../../core/finding-rules.ts'
import { flag } from '../../database/migrate/migration-command.ts'
import type { Finding } from '../finding.ts'
import { formatAge, formatCount } from '../../core/format/quantities.ts'
import { AT_MOST_ONCE_CAUTION } from './dead-rules.ts'
import type { Facts } from './facts.ts'
import { hasNoWorker, jobsText, lastWorkerText } from './queue-rules.ts'
import type { DueJobs } from './queue-rules.ts'
import { sum } from '../../core/numbers.ts'
import { MAX_FAILED_SCHEDULES } from './failure-statements.ts'
import { MAX_COUNTED_FIRES } from './facts-statements.ts'

/** If more schedules of a kind are late, the first stands for all. */
const MAX_LATE_PER_KIND = 10

/** Without a worker all schedules are late for the same reason, so only the first has a finding. */
export function lateSchedules({
  now,
  claimers,
  command,
  lateSchedules: late,
}: Facts): readonly Finding[] {
  const { alive } = claimers
  const workers =
    alive === 0 ? 'no worker is' : `${formatCount(alive, 'worker')} ${alive === 1 ? 'is' : 'are'}`
  const shown = alive === 0 ? late.slice(0, 1) : late
  const more = late.length > shown.length ? ' Other schedules are late too.' : ''
  const findings = shown.map(
    ({ schedule, kind, needs_kind: needsKind, next_fire_at: next }): Finding => ({
      ...ofRule('schedule-late'),
      level: 'error',
      subject: schedule,
      kind,
      message: `the schedule should have fired ${formatAge(now - next)} ago, and ${workers} alive.${more}`,
      cure: needsKind
        ? `Start a worker that has a handler for ${kind}; only such a worker can fire it: ${command('work <module>')}. If the kind no longer exists, delete this schedule: ${command('schedules remove', [schedule])}`
        : alive === 0
          ? `Start a worker for any kind: ${command('work <module>')}. To list the schedules: ${command('schedules list')}`
          : `Look for errors in the logs of the workers. To enqueue one job now, in addition to the late one: ${command('schedules run', [schedule])}`,
      since: new Date(next),
    }),
  )
  return findings.map((finding) => {
    const [first, ...others] = findings.filter(({ kind }) => kind === finding.kind)
    if (others.length < MAX_LATE_PER_KIND) return finding
    const message = `${finding.message} At least ${others.length} other schedules of its kind are late too.`
    return finding === first ? { ...finding, message } : { ...finding, isEffect: true }
  })
}

/** Schedules that live workers fire, although none of them has a handler: the kind was probably deleted or renamed. */
export function unservedSchedules(facts: Facts, all: readonly DueJobs[]): readonly Finding[] {
  const { now, claimers, command } = facts
  if (claimers.alive === 0) return []
  return facts.unhandledSchedules.flatMap(({ schedule, kind, schedules, jobs: own }) => {
    const due = all.filter(({ jobs }) => jobs.kind === kind)
    if (due.length === 0 || !due.every(hasNoWorker)) return []
    // If the application enqueues the kind too, a worker is missing.
    if (own < Math.min(MAX_COUNTED_FIRES, sum(due.map(({ jobs }) => jobs.due)))) return []
    const since = Math.min(...due.map(({ jobs }) => jobs.oldest_due_at))
    const more =
      schedules === 1
        ? ''
        : ` The kind has at least ${formatCount(schedules - 1, 'more schedule')}.`
    return {
      ...ofRule('schedule-unserved'),
      level: 'error',
      subject: schedule,
      kind,
      message: `the schedule enqueues ${kind}, and no live worker has a handler for it; ${lastWorkerText(facts, due)}. ${jobsText(due).replace(/^[a-z]/, (first) => first.toUpperCase())} due, the oldest for ${formatAge(now - since)}.${more}`,
      cure: `Start a worker that has a handler for ${kind}. To list its jobs: ${command(`jobs list --waiting due ${flag('--kind', kind)}`)}. If the kind no longer exists, delete this schedule: ${command('schedules remove', [schedule])}. Then cancel all its pending jobs (of this kind, ${jobsText(due)} due; --dry-run counts those of the schedule): ${command(`jobs cancel --state pending ${flag('--schedule', schedule)} ${flag('--kind', kind)}`)}`,
      since: new Date(since),
    } as const
  })
}

/** Stored schedules with the scope `record`. They still fire, but most of their times get no job. */
export function recordSchedules({ command, recordSchedules: all }: Facts): readonly Finding[] {
  return all.map(({ schedule, kind, schedules }) => ({
    ...ofRule('schedule-drops-times'),
    level: 'error',
    subject: schedule,
    kind,
    message: `the dedup key of this schedule has the scope 'record', so a time gets no ${kind} job while the record of an earlier one is stored.${schedules === 1 ? '' : ` The same applies to ${formatCount(schedules - 1, 'other schedule')}.`}`,
    cure: `Register it again without a key, or with dedup: { scope: 'live' }. To see which times got a job: ${command(`jobs list ${flag('--schedule', schedule)}`)}`,
    since: null,
  }))
}

export function failedSchedules({ now, command, failedSchedules: all }: Facts): readonly Finding[] {
  const active = all.filter(({ is_paused: isPaused }) => !isPaused)
  return failuresByKind(active, ({ kind, job_id: job, dead_at: since }, others) => ({
    message: `the last ${kind} job of this schedule died ${formatAge(now - since)} ago.${others && ` So did that of ${others}.`}`,
    cure: `To see the error: ${command('jobs show', [job])}. ${AT_MOST_ONCE_CAUTION} Once the cause is fixed, retry this job: ${command('jobs retry', [job])}`,
    since: new Date(since),
  }))
}

/** Schedules whose job keeps failing and never dies. */
export function resettingSchedules(facts: Facts): readonly Finding[] {
  const { now, command, resettingSchedules: all } = facts
  return failuresByKind(all, ({ kind, job_id: job, failed, first_failed_at: since }, others) => ({
    message: `the ${kind} job of this schedule has failed ${formatCount(failed, 'time')} in ${formatAge(now - since)}. It has a dedup key, so each fire replaces it and resets its failures: it never dies, and no whenDead hook fires.${others && ` The same applies to ${others}.`}`,
    cure: `To let such a job die, give the schedule overlap: 'skip'. To see the errors: ${command('jobs journal', [job])}`,
    since: new Date(since),
  }))
}

/** One finding for each kind: an application may have a schedule for each customer. */
function failuresByKind<Row extends Record<'schedule' | 'kind' | 'job_id', string>>(
  rows: readonly Row[],
  describe: (row: Row, others: string) => Pick<Finding, 'message' | 'cure' | 'since'>,
): readonly Finding[] {
  const exact = rows.length < MAX_FAILED_SCHEDULES
  return rows.flatMap((row) => {
    const { schedule: subject, kind, job_id: job } = row
    const [first, ...others] = rows.filter((each) => each.kind === kind)
    if (row !== first) return []
    const texts = describe(
      row,
      others.length === 0 ? '' : formatCount({ value: others.length, exact }, 'other schedule'),
    )
    return { ...ofRule('schedule-failed'), level: 'error', subject, kind, job, ...texts } as const
  })
}
