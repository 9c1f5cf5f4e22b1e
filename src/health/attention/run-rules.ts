import { failsOften } from '../../core/failure-rate.ts'
import { formatNumber } from '../../core/numbers.ts'
import { shellQuote } from '../../core/text.ts'
import { flag } from '../../database/migrate/migration-command.ts'
import { formatAge, formatCount } from '../format.ts'
import type { Finding } from '../finding.ts'
import type { Facts } from './facts.ts'

const MAX_TOLERATED_LOST_RUNS = 5

/** Kinds with a high failure rate, the most failures first. */
export function failingRuns({
  runs,
  command,
}: Pick<Facts, 'runs' | 'command'>): readonly Finding[] {
  return runs
    .filter(({ failed, runs: all }) => failsOften(failed, all))
    .toSorted((one, other) => other.failed - one.failed)
    .map(({ kind, failed, runs: all }) => ({
      code: 'runs-fail',
      level: 'error',
      subject: kind,
      message: `${formatCount(failed, 'run')} failed in the last hour, ${Math.floor((failed / all) * 100)} % of all ${formatNumber(all)}.`,
      cure: `To see the errors: ${command(`jobs failures ${flag('--kind', kind)}`)}. Once the cause is fixed: ${command(`jobs retry --state dead ${flag('--kind', kind)}`)}`,
      since: null,
    }))
}

export function lateSchedules({
  now,
  claimers,
  command,
  lateSchedules: late,
}: Facts): readonly Finding[] {
  return late.map(({ schedule, kind, needs_kind: needsKind, next_fire_at: next }) => {
    const workers =
      claimers.alive === 0
        ? 'no worker is'
        : `${formatCount(claimers.alive, 'worker')} ${claimers.alive === 1 ? 'is' : 'are'}`
    return {
      code: 'schedule-late',
      level: 'error',
      subject: schedule,
      message: `the schedule should have fired ${formatAge(now - next)} ago, and ${workers} alive.`,
      cure: needsKind
        ? `Start a worker that has a handler for ${kind}; only such a worker can fire it: ${command('work <module>')}`
        : claimers.alive === 0
          ? `Start a worker for any kind: ${command('work <module>')}`
          : `Look for errors in the logs of the workers. To run it now: ${command(`schedules run ${shellQuote(schedule)}`)}`,
      since: new Date(next),
    }
  })
}

/** One finding for each outbox. The keys may contain personal data, so they are left out. */
export function haltedOutboxes({ now, command, haltedKeys }: Facts): readonly Finding[] {
  return [...new Set(haltedKeys.map(({ outbox }) => outbox))].map((outbox) => {
    const halted = haltedKeys.filter((each) => each.outbox === outbox)
    const waiting = halted.reduce((total, each) => total + each.waiting, 0)
    const since = Math.min(...halted.map((each) => each.dead_since))
    return {
      code: 'keys-halted',
      level: 'warning',
      subject: outbox,
      message: `${formatCount(halted.length, 'key')} ${halted.length === 1 ? 'is' : 'are'} halted by a dead message, the first for ${formatAge(now - since)}. ${formatCount(waiting, 'message')} ${waiting === 1 ? 'waits' : 'wait'} behind.`,
      cure: `To list them: ${command(`outboxes halted ${shellQuote(outbox)}`)}. Send the dead message again: ${command('jobs retry <id>')}. Or continue without it: ${command(`outboxes skip ${shellQuote(outbox)} <key>`)}`,
      since: new Date(since),
    }
  })
}

export function stoppedConsumers({ now, command, idleConsumers }: Facts): readonly Finding[] {
  return idleConsumers.map(({ stream, consumer, lag, unread_since: since }) => ({
    code: 'consumer-stopped',
    level: 'warning',
    subject: stream,
    message: `consumer ${consumer} has ${formatCount(lag, 'event')} to read${since === null ? '' : `, the first for ${formatAge(now - since)}`}, and no process is running it.`,
    cure: `Start the program that calls mill.subscribe or mill.consume with as: ${JSON.stringify(consumer)}. To see its offset: ${command(`streams offsets ${shellQuote(stream)}`)}`,
    since: since === null ? null : new Date(since),
  }))
}

export function lostRuns({
  command,
  lostRuns: { lost, since, example, stalled },
}: Facts): readonly Finding[] {
  // A blocked event loop repeats work each time, so one such run is enough.
  if (lost <= MAX_TOLERATED_LOST_RUNS && stalled === null) return []
  const text =
    stalled === null
      ? {
          message: `${formatCount(lost, 'run')} lost their worker within 10 minutes: its process was killed, hung or lost its connection, and their leases expired.`,
          cure: `Look for processes that ran out of memory, or were killed before their grace period was over. If job ${example ?? '<id>'} is dead, "jobs show" names its worker. Otherwise this does: ${command(`jobs journal ${example ?? '<id>'}`)}`,
        }
      : {
          message: `the lease of ${formatCount(lost, 'run')} expired within 10 minutes. A worker reports that its event loop was blocked, or its process suspended.`,
          cure: `Move CPU-heavy work to a worker thread, or raise the lease. To see for how long, and what was running: ${command(`jobs journal ${stalled}`)}`,
        }
  return [
    {
      code: 'runs-lost',
      level: 'warning',
      subject: null,
      ...text,
      since: since === null ? null : new Date(since),
    },
  ]
}
