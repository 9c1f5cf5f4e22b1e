import { ofRule } from '../../core/finding-rules.ts'
import { formatNumber, sum } from '../../core/numbers.ts'
import { flag } from '../../database/migrate/migration-command.ts'
import { formatAge, formatCount, formatNames } from '../../core/format/quantities.ts'
import { timeFlag } from '../command.ts'
import type { Finding } from '../finding.ts'
import type { Claims } from '../../worker/inspect/claimers.ts'
import type { DueRow } from './facts-statements.ts'
import type { Facts } from './facts.ts'
import { hasGroup, queueFields, queueOf } from '../../core/stored-queue.ts'
import type { StoredQueue } from '../../core/stored-queue.ts'
import { areMany, isLargeBacklog, LONG_PAUSE_THRESHOLD_MS } from './facts.ts'
import { FULL_WORKERS_THRESHOLD_MS, holdersOf, isFull, stallOf } from './slots.ts'
import type { Stall } from './slots.ts'
import { DEFAULT_TARGET_MS } from '../targets.ts'
import type { TargetOf } from '../targets.ts'

/** The due jobs of one kind in a queue that is not paused. */
export interface DueJobs {
  readonly jobs: DueRow
  readonly claims: Claims
}

export function withoutWorker(facts: Facts, all: readonly DueJobs[]): readonly Finding[] {
  // An autoscaler may stop all workers while a hold lets no job start.
  const unclaimed = all.filter((due) => hasNoWorker(due) && !facts.held.has(due.jobs.queue))
  return byQueue(unclaimed).map(([queue, due]) => {
    const since = oldestOf(due)
    const kinds = formatNames(due.map(({ jobs }) => jobs.kind))
    const waiting = `${jobsText(due)} due, the oldest for ${formatAge(facts.now - since)}`
    const isPaused = due.some(({ claims }) => claims.hasPausedWorker)
    const move = isPaused
      ? ''
      : moveCure(
          facts,
          due.map(({ jobs }) => jobs),
        )
    return {
      ...ofRule('no-worker'),
      level: 'error',
      subject: queue,
      kind: mainKindOf(due),
      message: facts.claimers.isEmpty
        ? `no worker is alive, and ${waiting}. Of the workers for ${kinds}, ${lastWorkerText(facts, due)}.`
        : `${waiting}. No live worker claims ${kinds} from this queue; ${lastWorkerText(facts, due)}.`,
      cure: `${isPaused ? 'Call worker.resume(), or start' : 'Start'} a worker that has a handler for ${kinds}: ${facts.command(`work <module> ${flag('--queue', queue)}`)}. To list the waiting jobs: ${facts.command(`jobs list --oldest ${filterOf(queue, due)}`)}${move}`,
      since: new Date(since),
    }
  })
}

/** A further sentence for a cure, if live workers handle one of these kinds in other queues. */
export function moveCure(facts: Facts, jobs: readonly Pick<DueRow, 'queue' | 'kind'>[]): string {
  const moved = jobs.find(({ kind }) => facts.claimers.handlesKind(kind))
  if (moved === undefined) return ''
  return `. If the kind has moved to another queue, give all its pending jobs here its current queue and options instead (--dry-run counts them, and --schedules updates its schedules too): ${facts.command('jobs apply-options', [moved.kind], flag('--queue', moved.queue))}`
}

export function lastWorkerText({ now }: Facts, due: readonly DueJobs[]): string {
  if (due.some(({ claims }) => claims.hasPausedWorker))
    return 'one with a handler is paused by worker.pause()'
  const seen = due.flatMap(({ claims }) => claims.lastSeenAt ?? [])
  return seen.length === 0
    ? 'none was seen within a day'
    : `the last was seen ${formatAge(now - Math.max(...seen))} ago`
}

/** A backlog behind a limit is intended, unless the queue has a target of its own. */
export function waitingTooLong(
  facts: Facts,
  all: readonly DueJobs[],
  targetOf: TargetOf,
): readonly Finding[] {
  const isLimited = (queue: string): boolean => facts.waitingForLimits.has(queue)
  const maxWaitOf = (queue: string): number =>
    targetOf(queue) ?? (isLimited(queue) ? Number.POSITIVE_INFINITY : DEFAULT_TARGET_MS)
  const late = all.filter(
    (due) => !hasNoWorker(due) && facts.now - due.jobs.oldest_due_at > maxWaitOf(due.jobs.queue),
  )
  return byQueue(late).map(([queue, due]) => {
    const cause = isLimited(queue)
      ? ' They wait for its limits, so more workers would not help.'
      : due.every(({ claims }) => isFull(claims))
        ? ` All slots of its workers are busy${holdersText(due)}.`
        : ''
    const finding: Finding = {
      ...ofRule('waits-too-long'),
      level: isLimited(queue) ? 'warning' : 'error',
      subject: queue,
      kind: mainKindOf(due),
      message: `${backlogText(facts, due)} The target of this queue is ${formatAge(maxWaitOf(queue))}.${cause}`,
      cure: backlogCure(facts, queue, due),
      since: new Date(oldestOf(due)),
    }
    return withStall(facts, finding, findStall(facts, queue, due))
  })
}

/** It finds a limit that is permanently too low, or a target that will be missed. */
export function growingBacklogs(facts: Facts, all: readonly DueJobs[]): readonly Finding[] {
  return byQueue(all.filter((due) => !hasNoWorker(due))).flatMap(([queue, due]) => {
    const flow = facts.growing.find((each) => each.queue === queue)
    const rows = due.map(({ jobs }) => jobs)
    if (flow === undefined || !isLargeBacklog(rows, facts.now)) return []
    return {
      ...ofRule('backlog-grows'),
      level: 'warning',
      subject: queue,
      kind: mainKindOf(due),
      message: `${jobsText(due)} due, and the backlog grows: in 15 minutes ${formatNumber(flow.enqueued)} were enqueued and ${formatNumber(flow.completed)} completed.`,
      cure: backlogCure(facts, queue, due),
      since: new Date(oldestOf(due)),
    } as const
  })
}

/** One finding for all queues: the same workers often serve many. */
export function withoutFreeSlot(facts: Facts, all: readonly DueJobs[]): readonly Finding[] {
  const queues = byQueue(all.filter((due) => waitsForSlot(facts, due)))
  const shown = queues.find(([queue, due]) => findStall(facts, queue, due) !== null) ?? queues[0]
  if (shown === undefined) return []
  const [queue, due] = shown
  const { slots, workers } = due[0]?.claims ?? { slots: 0, workers: 0 }
  const subject = slots === 1 ? 'The only slot' : `All ${formatNumber(slots)} slots`
  const more =
    queues.length === 1 ? '' : ` Jobs of ${formatCount(queues.length - 1, 'other queue')} wait too.`
  const finding: Finding = {
    ...ofRule('workers-full'),
    level: 'warning',
    subject: queue,
    kind: mainKindOf(due),
    message: `${backlogText(facts, due)}${more} ${subject} of its ${formatCount(workers, 'worker')} ${slots === 1 ? 'is' : 'are'} busy${holdersText(due)}.`,
    cure: backlogCure(facts, queue, due),
    since: new Date(oldestOf(due)),
  }
  return [withStall(facts, finding, findStall(facts, queue, due))]
}

function backlogText({ now }: Facts, due: readonly DueJobs[]): string {
  const kinds = formatNames(
    due.toSorted((one, other) => other.jobs.due - one.jobs.due).map(({ jobs }) => jobs.kind),
  )
  return `${jobsText(due)} due (${kinds}), the oldest for ${formatAge(now - oldestOf(due))}.`
}

function holdersText(due: readonly DueJobs[]): string {
  const { kinds } = holdersOf(due.map(({ claims }) => claims))
  return kinds.length === 0 ? '' : ` with ${formatNames(kinds)}`
}

function findStall(facts: Facts, queue: string, due: readonly DueJobs[]): Stall | null {
  if (facts.waitingForLimits.has(queue)) return null
  return due.flatMap(({ claims }) => stallOf(claims, facts.now, facts.usualRunMs) ?? [])[0] ?? null
}

/** If the runs in the slots hang, they are the cause, and the waiting jobs are not. */
function withStall({ command }: Facts, finding: Finding, stall: Stall | null): Finding {
  if (stall === null) return finding
  const { ms, kinds, usualMs, run } = stall
  return {
    ...finding,
    level: 'error',
    job: run.job_id,
    worker: run.worker,
    message: `${finding.message} No run has ended there for ${formatAge(ms)}, although runs of ${formatNames(kinds)} usually end within ${formatAge(Math.max(usualMs, 1_000))}.`,
    cure: `The running jobs probably hang, for example in a call that gets no response, or behind a database lock, whose session doctor names. To list them: ${command('jobs list --oldest --state running')}. To see one: ${command('jobs show', [run.job_id])}. Give their kinds a timeout, and restart the workers, which interrupts all their runs.`,
  }
}

export function waitsForSlot({ now, waitingForLimits }: Facts, due: DueJobs): boolean {
  return (
    isFull(due.claims) &&
    !waitingForLimits.has(due.jobs.queue) &&
    now - due.jobs.oldest_due_at > FULL_WORKERS_THRESHOLD_MS
  )
}

function backlogCure(facts: Facts, queue: string, due: readonly DueJobs[]): string {
  const { command, waitingForLimits } = facts
  const filter = filterOf(queue, due)
  const list = `To list the waiting jobs: ${command(`jobs list --oldest ${filter}`)}`
  // Only the application knows what a limit protects, so no command changes one.
  if (waitingForLimits.has(queue))
    return `A limit may keep work serial or protect a service, so find the cause before you change one. To see the limits: ${command('queues list')}. ${list}. To see what the oldest waits for: ${command('jobs explain', [], '<id>')}`
  const serial = due.some(({ claims }) => claims.slots === 1)
    ? ', and these jobs may run in parallel'
    : ''
  const cure = `If doctor names no session that blocks the runs${serial}, start more workers or raise their concurrency option. ${list}`
  const kind = mainKindOf(due)
  const count = jobsText(due.filter(({ jobs }) => jobs.kind === kind))
  return isFlood(due)
    ? `${cure}. If they were enqueued by mistake, cancel them (${count} due; --dry-run counts those that match): ${command(`jobs cancel ${filter} ${floodFilter(facts, due)}`)}`
    : `${cure}. To list the running jobs: ${command('jobs list --oldest --state running')}`
}

/** One kind has a large backlog, and holds the slots too. Other waiting jobs are victims, and must not be cancelled. */
function isFlood(due: readonly DueJobs[]): boolean {
  const kind = mainKindOf(due)
  return due.some(
    ({ jobs, claims }) =>
      jobs.kind === kind && areMany([jobs]) && holdersOf([claims]).areMostly([kind]),
  )
}

/** Leaves out older jobs that have become due meanwhile, jobs that are enqueued later, and other tenants. */
function floodFilter({ now }: Facts, due: readonly DueJobs[]): string {
  const kind = mainKindOf(due)
  const flood = due.filter(({ jobs }) => jobs.kind === kind)
  const group = flood.some(({ jobs }) => jobs.has_groups) ? ' --group <group>' : ''
  return `${timeFlag('--created-after', oldestOf(flood) - 1)} ${timeFlag('--created-before', now + 1)}${group}`
}

function filterOf(queue: string, due: readonly DueJobs[]): string {
  return `--waiting due ${flag('--queue', queue)} ${flag('--kind', mainKindOf(due))}`
}

/** The kind with the most due jobs. */
function mainKindOf(due: readonly DueJobs[]): string {
  return due.reduce((one, other) => (other.jobs.due > one.jobs.due ? other : one)).jobs.kind
}

export function pausedTooLong(facts: Facts): readonly Finding[] {
  return [...facts.pausedSince]
    .filter(([, since]) => facts.now - since > LONG_PAUSE_THRESHOLD_MS)
    .flatMap(([queue, since]) => {
      const due = facts.due.filter((jobs) => jobs.queue === queue)
      if (due.length === 0) return []
      return {
        ...ofRule('pause-forgotten'),
        level: 'warning',
        subject: queue,
        message: `the queue has been paused for ${formatAge(facts.now - since)}, and ${jobsText(due.map((jobs) => ({ jobs })))} due.`,
        cure: facts.command('queues resume', [queue], facts.held.has(queue) ? '--keep-hold' : ''),
        since: new Date(since),
      } as const
    })
}

/** Paused groups and holds. The subject is the queue. */
export function stoppedTooLong(facts: Facts): readonly Finding[] {
  const { now, stopped, command } = facts
  return stopped.flatMap(({ queue: stored, paused_at: since, held_until: until }) => {
    if (since !== null && now - since <= LONG_PAUSE_THRESHOLD_MS) return []
    const { queue, group } = queueFields(stored)
    // Ending a hold would end the pause too.
    if (
      since === null &&
      (hasPause(facts, stored) || facts.rateLimited.some((each) => each.queue === stored))
    )
      return []
    const ofGroup = group === undefined ? '' : flag('--group', group)
    const what = group === undefined ? 'the queue' : `group ${JSON.stringify(group)}`
    return {
      ...ofRule('pause-forgotten'),
      level: 'warning',
      subject: queue,
      ...(group !== undefined && { group }),
      message:
        since === null
          ? `${what} is on hold for another ${formatAge((until ?? now) - now)}, because a run threw RateLimited. End the hold only if the service accepts calls again.`
          : `${what} has been paused for ${formatAge(now - since)}, and it has due jobs.`,
      cure: command('queues resume', [queue], since === null ? ofGroup : `${ofGroup} --keep-hold`),
      since: since === null ? null : new Date(since),
    } as const
  })
}

function hasPause({ pausedSince, stopped }: Facts, stored: StoredQueue): boolean {
  return hasGroup(stored)
    ? stopped.some((each) => each.queue === stored && each.paused_at !== null)
    : pausedSince.has(queueOf(stored))
}

/** Queues and groups that are put on hold again and again, and complete nothing. */
export function alwaysRateLimited({ now, rateLimited, command }: Facts): readonly Finding[] {
  return rateLimited.map(({ queue: stored, kind, job_id: job, since, idle_since: idleSince }) => {
    const { queue, group } = queueFields(stored)
    const what = group === undefined ? 'the queue' : `group ${JSON.stringify(group)}`
    const ofGroup = group === undefined ? '' : flag('--group', group)
    return {
      ...ofRule('always-rate-limited'),
      level: 'error',
      subject: queue,
      ...(group !== undefined && { group }),
      kind,
      job,
      message: `${what} is put on hold again and again, because its runs throw RateLimited. Jobs have waited for ${formatAge(now - since)}, and none has completed in the last ${formatAge(now - idleSince)}.`,
      cure: `Check the quota and the credentials at the service that it calls. To see the runs of one job: ${command('jobs journal', [job])}. To stop the calls meanwhile: ${command('queues pause', [queue], ofGroup)}`,
      since: new Date(since),
    }
  })
}

export function dueJobs({ due, pausedSince, claimers }: Facts): readonly DueJobs[] {
  return due
    .filter(({ queue }) => !pausedSince.has(queue))
    .map((jobs) => ({ jobs, claims: claimers.of(jobs.queue, jobs.kind) }))
}

export function hasNoWorker({ claims }: DueJobs): boolean {
  return claims.workers === 0
}

/** The queue whose job has waited longest comes first. */
function byQueue(due: readonly DueJobs[]): readonly (readonly [string, readonly DueJobs[]])[] {
  return [...Map.groupBy(due.toSorted(byAge), ({ jobs }) => jobs.queue)]
}

function byAge(one: DueJobs, other: DueJobs): number {
  return one.jobs.oldest_due_at - other.jobs.oldest_due_at
}

function oldestOf(due: readonly DueJobs[]): number {
  return Math.min(...due.map(({ jobs }) => jobs.oldest_due_at))
}

/** `1 job is`, `2,410 jobs are`, `10,000+ jobs are`. */
export function jobsText(due: readonly Pick<DueJobs, 'jobs'>[]): string {
  const read = sum(due.map(({ jobs }) => jobs.due))
  const exact = !due.some(({ jobs }) => jobs.has_more)
  // The statement reads one job beyond its limit.
  return formatCount({ value: exact || read <= 2 ? read : read - 1, exact }, 'job is', 'jobs are')
}
