import { formatNumber } from '../../core/numbers.ts'
import { shellQuote } from '../../core/text.ts'
import { flag } from '../../database/migrate/migration-command.ts'
import { formatAge, formatCount, formatNames } from '../format.ts'
import type { Finding } from '../finding.ts'
import type { Claims } from './claimers.ts'
import type { DueRow } from './facts-statements.ts'
import type { Facts } from './facts.ts'
import { queueFields } from '../../core/stored-queue.ts'
import { LONG_PAUSE_THRESHOLD_MS } from './facts.ts'
import { DEFAULT_TARGET_MS } from '../targets.ts'
import type { TargetOf } from '../targets.ts'

const MINUTE = 60_000
const FULL_WORKERS_THRESHOLD_MS = MINUTE

/** The due jobs of one kind in a queue that is not paused. */
interface DueJobs {
  readonly jobs: DueRow
  readonly claims: Claims
}

export function withoutWorker(facts: Facts): readonly Finding[] {
  return byQueue(dueJobs(facts).filter(hasNoWorker)).map(([queue, due]) => {
    const since = oldestOf(due)
    const seen = due.flatMap(({ claims }) => claims.lastSeenAt ?? [])
    const kinds = formatNames(due.map(({ jobs }) => jobs.kind))
    const last =
      seen.length === 0
        ? 'none was seen within a day'
        : `the last was seen ${formatAge(facts.now - Math.max(...seen))} ago`
    const isPaused = due.some(({ claims }) => claims.hasPausedWorker)
    return {
      code: 'no-worker',
      level: 'error',
      subject: queue,
      message: `${jobsText(due)} due, the oldest for ${formatAge(facts.now - since)}. No live worker claims ${kinds} from this queue; ${isPaused ? 'one with a handler is paused by worker.pause()' : last}.`,
      cure: `${isPaused ? 'Call worker.resume(), or start' : 'Start'} a worker that has a handler for ${kinds}: ${facts.command(`work <module> ${flag('--queue', queue)}`)}`,
      since: new Date(since),
    }
  })
}

/** A backlog behind a limit is intended, unless the queue has a target of its own. */
export function waitingTooLong(facts: Facts, targetOf: TargetOf): readonly Finding[] {
  const maxWaitOf = (queue: string): number =>
    targetOf(queue) ??
    (facts.waitingForLimits.has(queue) ? Number.POSITIVE_INFINITY : DEFAULT_TARGET_MS)
  const late = dueJobs(facts).filter(
    (due) => !hasNoWorker(due) && facts.now - due.jobs.oldest_due_at > maxWaitOf(due.jobs.queue),
  )
  return byQueue(late).map(([queue, due]) => {
    const since = oldestOf(due)
    const target = formatAge(maxWaitOf(queue))
    const message = `${jobsText(due)} due, the oldest for ${formatAge(facts.now - since)}. The target of this queue is ${target}.`
    if (facts.waitingForLimits.has(queue)) {
      return {
        code: 'waits-too-long',
        level: 'warning',
        subject: queue,
        message: `${message} They wait for its limits, so more workers would not help.`,
        cure: `To see the limits: ${facts.command('queues list')}. To raise one: ${facts.command(`queues limit ${shellQuote(queue)} --concurrency <number>`)}`,
        since: new Date(since),
      }
    }
    return {
      code: 'waits-too-long',
      level: 'error',
      subject: queue,
      message,
      cure: `Start more workers, or raise their concurrency option. To list the waiting jobs: ${facts.command(`jobs list --state pending --oldest ${flag('--queue', queue)}`)}`,
      since: new Date(since),
    }
  })
}

/** One finding for all queues: the same workers often serve many. */
export function withoutFreeSlot(facts: Facts): readonly Finding[] {
  const [first, ...others] = byQueue(
    dueJobs(facts).filter(
      ({ claims, jobs }) =>
        claims.workers > 0 &&
        !facts.waitingForLimits.has(jobs.queue) &&
        claims.busy >= claims.slots &&
        facts.now - jobs.oldest_due_at > FULL_WORKERS_THRESHOLD_MS,
    ),
  )
  if (first === undefined) return []
  const [queue, due] = first
  const since = oldestOf(due)
  const { slots, workers } = due[0]?.claims ?? { slots: 0, workers: 0 }
  const more =
    others.length === 0 ? '' : ` So do jobs of ${formatCount(others.length, 'other queue')}.`
  return [
    {
      code: 'workers-full',
      level: 'warning',
      subject: queue,
      message: `all ${formatNumber(slots)} slots of its ${formatCount(workers, 'worker')} are busy, and a due job has waited for ${formatAge(facts.now - since)}.${more}`,
      cure: `Start more workers, or raise the concurrency of these: ${facts.command('work <module> --concurrency <number>')}`,
      since: new Date(since),
    },
  ]
}

export function pausedTooLong(facts: Facts): readonly Finding[] {
  return [...facts.pausedSince]
    .filter(([, since]) => facts.now - since > LONG_PAUSE_THRESHOLD_MS)
    .flatMap(([queue, since]) => {
      const due = facts.due.filter((jobs) => jobs.queue === queue)
      if (due.length === 0) return []
      return {
        code: 'pause-forgotten',
        level: 'warning',
        subject: queue,
        message: `the queue has been paused for ${formatAge(facts.now - since)}, and ${jobsText(due.map((jobs) => ({ jobs })))} due.`,
        cure: facts.command(`queues resume ${shellQuote(queue)}`),
        since: new Date(since),
      } as const
    })
}

/** Paused groups and holds. The subject is the queue. */
export function stoppedTooLong({ now, stopped, command }: Facts): readonly Finding[] {
  return stopped.flatMap(({ queue: stored, paused_at: since, held_until: until }) => {
    if (since !== null && now - since <= LONG_PAUSE_THRESHOLD_MS) return []
    const { queue, group } = queueFields(stored)
    const what = group === undefined ? 'the queue' : `group ${JSON.stringify(group)}`
    return {
      code: 'pause-forgotten',
      level: 'warning',
      subject: queue,
      ...(group !== undefined && { group }),
      message:
        since === null
          ? `${what} is on hold for another ${formatAge((until ?? now) - now)}, because a run threw RateLimited.`
          : `${what} has been paused for ${formatAge(now - since)}, and it has due jobs.`,
      cure: command(
        `queues resume ${shellQuote(queue)}${group === undefined ? '' : ` ${flag('--group', group)}`}`,
      ),
      since: since === null ? null : new Date(since),
    } as const
  })
}

function dueJobs({ due, pausedSince, claimers }: Facts): readonly DueJobs[] {
  return due
    .filter(({ queue }) => !pausedSince.has(queue))
    .map((jobs) => ({ jobs, claims: claimers.of(jobs.queue, jobs.kind) }))
}

function hasNoWorker({ claims }: DueJobs): boolean {
  return claims.workers === 0
}

/** The queue whose job has waited longest comes first. */
function byQueue(due: readonly DueJobs[]): readonly (readonly [string, readonly DueJobs[]])[] {
  const queues = new Map<string, DueJobs[]>()
  for (const each of due.toSorted(byAge)) {
    const { queue } = each.jobs
    queues.set(queue, [...(queues.get(queue) ?? []), each])
  }
  return [...queues]
}

function byAge(one: DueJobs, other: DueJobs): number {
  return one.jobs.oldest_due_at - other.jobs.oldest_due_at
}

function oldestOf(due: readonly DueJobs[]): number {
  return Math.min(...due.map(({ jobs }) => jobs.oldest_due_at))
}

/** `1 job is`, `2,410 jobs are`, `more than 10,000 jobs are`. */
function jobsText(due: readonly Pick<DueJobs, 'jobs'>[]): string {
  const number = due.reduce((total, { jobs }) => total + jobs.due, 0)
  if (due.some(({ jobs }) => jobs.has_more)) return `more than ${formatNumber(number - 1)} jobs are`
  return `${formatCount(number, 'job')} ${number === 1 ? 'is' : 'are'}`
}
