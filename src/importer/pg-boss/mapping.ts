import { toDuration } from '../../core/time/duration.ts'
import type { StampedOptions } from '../../jobs/define/stamped-options.ts'
import { remainingRetry } from '../remaining-retry.ts'
import type { OldCurve } from '../remaining-retry.ts'
import { IN_FLOW, PAUSED, RUNNING } from '../source.ts'
import type { OldJob, OldSchedule, Serial } from '../source.ts'
import type { JobColumns, QueueColumns, ScheduleColumns, Settings } from './columns.ts'

export interface JobContext {
  readonly payload: string
  readonly queue: QueueColumns | undefined
  readonly isDeadLetter: boolean
  /** Another job of a stately queue has its key. */
  readonly sharesKey: boolean
  /** Each retry gets the whole retention again. */
  readonly renewsRetention?: boolean
  readonly now: number
}

export function jobOf(job: JobColumns, context: JobContext): OldJob {
  const { payload, queue, isDeadLetter, renewsRetention = false, now } = context
  const hasRun = job.state === 'retry' || job.startedon !== undefined
  const keepUntil = timeOf(job.keepuntil)
  // A retry moves `start_after`, from which the retention was counted.
  const retention = keepUntil - timeOf(hasRun && !renewsRetention ? job.createdon : job.startafter)
  // pg-boss counts a retry when it starts.
  const failed = job.retrycount + (hasRun ? 1 : 0)
  const left = keepUntil - Math.max(now, timeOf(job.startafter))
  const renewal = renewsRetention && isShort(retention) ? lostRenewal(job, failed, left) : NO_LOSS
  return {
    from: job.name,
    id: job.id,
    payload,
    createdAt: timeOf(job.createdon),
    dueAt: timeOf(job.startafter),
    priority: job.priority ?? 0,
    dedupKey:
      job.singletonon !== undefined && queue === undefined
        ? undefined
        : dedupKeyOf(job.name, job, queue),
    serial: serialOf(job.name, job),
    group: job.groupid,
    options: {
      ...optionsOf(job, failed),
      expires: isShort(retention) ? new Date(keepUntil) : undefined,
    },
    hasRun,
    obstacle: obstacleOf(job, context),
    features: {
      pause: queue?.pausedon !== undefined && PAUSED,
      'dead-letters': isDeadLetter && 'in a dead letter queue',
      retention: renewal.loss,
    },
    notes: [
      hasRun && 'has failed, and keeps the retries that it had left',
      renewal.note,
      job.singletonon !== undefined && THROTTLE,
      job.deadletter !== undefined && DEAD_LETTER,
      tierNote(job.grouptier),
      job.oncomplete === true && 'onComplete is not called',
    ],
  }
}

export function scheduleOf(
  schedule: ScheduleColumns,
  queue: QueueColumns | undefined,
  renewsRetention = false,
): Omit<OldSchedule, 'payload' | 'resumes' | 'remove'> {
  const { name, key, cron, timezone, options = {} } = schedule
  const minutes = options.expireinminutes ?? multiply(options.expireinhours, 60)
  const settings: Settings = {
    // Release 9 has no queues, and does not retry by default.
    retrylimit: queue === undefined ? 0 : 2,
    ...queue,
    ...options,
    expireseconds: options.expireinseconds ?? multiply(minutes, 60) ?? queue?.expireseconds,
    deletionseconds: options.deleteafterseconds ?? queue?.deletionseconds,
  }
  const retention = multiply(
    settings.retentionseconds ?? multiply(settings.retentionminutes, 60),
    1_000,
  )
  const renewal =
    renewsRetention && isShort(retention) ? lostRenewal(settings, 0, retention) : NO_LOSS
  return {
    from: name,
    name: key ? `${name}/${key}` : name,
    timing: { cron, timezone: timezone ?? 'UTC' },
    catchUp: options.missed === 'once' ? 'last' : 'skip',
    overlap: settings.policy === 'exclusive' ? 'skip' : undefined,
    priority: settings.priority ?? 0,
    dedupKey: dedupKeyOf(name, settings, queue),
    serial: serialOf(name, settings),
    group: options.group?.id,
    options: { ...optionsOf(settings, 0), expires: isShort(retention) ? retention : undefined },
    obstacle: scheduleObstacle(schedule),
    features: {
      pause: queue?.pausedon !== undefined && PAUSED,
      limits: options.singletonseconds !== undefined && THROTTLE,
      retention: renewal.loss,
    },
    notes: [
      renewal.note,
      settings.deadletter !== undefined && DEAD_LETTER,
      tierNote(options.group?.tier),
    ],
  }
}

const THROTTLE = 'the time slot of singletonSeconds does not move'
const DEAD_LETTER = 'becomes a dead job, not a dead letter, if it fails permanently'

function obstacleOf(job: JobColumns, { sharesKey, now }: JobContext): string | undefined {
  if (job.state === 'active') return RUNNING
  if (job.state === 'failed') return 'has failed and blocks its key. Retry or delete it in pg-boss'
  if (/^__(?:pgboss|state)__/.test(job.name)) return 'a job of pg-boss itself, for the old workers'
  if (job.blocked === true || job.blocking === true) return IN_FLOW
  if (timeOf(job.keepuntil) <= now) return 'its retention is over, so pg-boss deletes it'
  return sharesKey
    ? 'must not run concurrently with another job of its key. Import again later'
    : undefined
}

function scheduleObstacle({ kind, cron, options = {} }: ScheduleColumns): string | undefined {
  if (kind === 'rrule') return `${cron} is a recurrence rule, and Millrace takes cron patterns`
  if (options.startafter)
    return 'startAfter delays its jobs, which a schedule cannot do in Millrace. Register one with a later pattern, and unschedule this one'
  if (options.precision === 'second') return undefined
  const fields = cron.trim().split(/\s+/)
  return fields.length === 6 && !/^\d+$/.test(fields[0] ?? '')
    ? `pg-boss fires ${cron} once a minute at most, and Millrace would fire it more often`
    : undefined
}

function serialOf(name: string, { policy, singletonkey }: Settings): Serial | undefined {
  const key = singletonkey || name
  if (policy === 'singleton')
    return { key, isOrdered: false, text: 'policy singleton runs one at a time' }
  const text = 'policy key_strict_fifo keeps the order of a key, which needs an outbox in Millrace'
  return policy === 'key_strict_fifo' ? { key, isOrdered: true, text } : undefined
}

// The limits of tiers are options of the old workers, and not in the tables.
function tierNote(tier: string | undefined): string | false {
  return (
    tier !== undefined &&
    `tier ${JSON.stringify(tier)} is left out. Set its limit for each of its groups: millrace queues limit <queue> --group <group> --concurrency <number>`
  )
}

function dedupKeyOf(
  name: string,
  { policy = '', singletonkey }: Settings,
  queue: QueueColumns | undefined,
): string | undefined {
  if (['short', 'stately', 'exclusive'].includes(policy)) return singletonkey || name
  // Only release 9 deduplicates by a key without a policy.
  return queue === undefined ? singletonkey || undefined : undefined
}

// The user did not choose pg-boss's defaults for times, so the options of the kind apply instead.
const DEFAULT_TIMEOUT_SECONDS = 900
const DEFAULT_DELETION_SECONDS = 7 * 86_400
// The default is 14 days, of which one may have 23 hours.
const SHORT_RETENTION_MS = (14 * 24 - 2) * 3_600_000

function isShort(retentionMs: number | undefined): retentionMs is number {
  return retentionMs !== undefined && retentionMs < SHORT_RETENTION_MS
}

interface Renewal {
  readonly loss: string | false
  readonly note: string | false
}

const NO_LOSS: Renewal = { loss: false, note: false }

// `expires` is one deadline for all runs. A job keeps its retries if they fit before it, also when each run
// times out and each delay is as long as the last.
function lostRenewal(settings: Settings, failed: number, leftMs: number): Renewal {
  const { retrylimit = 0, expireseconds = DEFAULT_TIMEOUT_SECONDS } = settings
  if (failed >= retrylimit) return NO_LOSS
  const { base, factor, cap = base } = curveOf(settings)
  const delay = Math.min(base * factor ** (retrylimit - 1), cap)
  return (retrylimit - failed) * (expireseconds * 1_000 + delay) < leftMs
    ? { loss: false, note: 'a retry no longer extends its retention' }
    : {
        loss: 'its retries could outlast its retention, which only pg-boss extends for them',
        note: false,
      }
}

function optionsOf(settings: Settings, failed: number): StampedOptions {
  const { retrylimit = 0, expireseconds, deletionseconds = DEFAULT_DELETION_SECONDS } = settings
  const completed = deletionseconds === 0 ? 'forever' : toDuration(deletionseconds * 1_000)
  return {
    retry: remainingRetry({ runs: retrylimit + 1, failed, curve: curveOf(settings) }),
    timeout: expireseconds === DEFAULT_TIMEOUT_SECONDS ? undefined : multiply(expireseconds, 1_000),
    lease: multiply(settings.heartbeatseconds, 1_000),
    keep: deletionseconds === DEFAULT_DELETION_SECONDS ? undefined : { completed },
  }
}

function curveOf({ retrydelay = 0, retrybackoff, retrydelaymax }: Settings): OldCurve {
  if (retrybackoff !== true) return { base: retrydelay * 1_000, factor: 1, jitter: 0 }
  // pg-boss first waits between one delay and two, and doubles that 15 times at most.
  const base = 2_000 * Math.max(1, retrydelay)
  return { base, factor: 2, jitter: 0.5, cap: multiply(retrydelaymax, 1_000) ?? base * 2 ** 15 }
}

function multiply(value: number | undefined, factor: number): number | undefined {
  return value === undefined ? undefined : value * factor
}

function timeOf(text: string): number {
  return text.endsWith('infinity') ? Number(text.replace('i', 'I')) : Date.parse(text)
}
