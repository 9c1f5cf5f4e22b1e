import { InvalidOptionError } from '../../errors.ts'
import type { CatchUp } from '../../schedules/record.ts'
import { unambiguousCron } from '../../schedules/time/ambiguous.ts'
import { boundaryUntil, readTiming } from '../../schedules/time/timing.ts'
import { remainingRetry } from '../remaining-retry.ts'
import type { OldCurve } from '../remaining-retry.ts'
import type { OldJob, OldSchedule, Serial } from '../source.ts'
import type { CronItem } from './crontab.ts'
import type { JobRow } from './queries.ts'

// After n attempts graphile-worker waits eⁿ seconds, with n at most 10.
const curve: OldCurve = { base: 2_718, factor: Math.E, cap: 22_026_000, jitter: 0 }

export function jobOf(row: JobRow): OldJob {
  return {
    from: row.task,
    id: row.id,
    sequence: row.id,
    payload: row.payload,
    ownPayload: withoutCron(row.payload),
    createdAt: row.created_at,
    dueAt: row.run_at,
    priority: row.priority,
    dedupKey: row.key ?? undefined,
    serial: serialOf(row.queue_name ?? undefined),
    options: { retry: remainingRetry({ runs: row.max_attempts, failed: row.attempts, curve }) },
    hasRun: row.attempts > 0,
    obstacle: row.is_locked ? 'locked by an old worker' : undefined,
    features: { flags: row.has_flags && 'has flags, and Millrace has no forbiddenFlags' },
    notes: [row.attempts > 0 && 'has failed, and keeps the attempts that it had left'],
  }
}

/** `servedUntil` is undefined if the tables do not have the item. */
export function scheduleOf(
  item: CronItem,
  servedUntil: number | undefined,
  now: number,
): Omit<OldSchedule, 'remove'> {
  return {
    from: item.task,
    name: item.id,
    payload: item.payload,
    timing: { cron: item.cron, timezone: 'UTC' },
    catchUp: catchUpOf(item, now),
    resumes: { after: Math.max(servedUntil ?? now, now - Math.max(item.fillMs, 60_000)) },
    priority: item.priority,
    dedupKey: item.jobKey,
    serial: serialOf(item.queue),
    options: { retry: remainingRetry({ runs: item.maxAttempts, failed: 0, curve }) },
    // With a wrong id the item would fire on both sides.
    obstacle:
      servedUntil === undefined
        ? 'no old worker has used this id. Pass the crontab that they use'
        : undefined,
    features: {},
    notes: [NO_CRON],
  }
}

const NO_CRON = 'the input has no _cron'

// The worker that adds `_cron` has serialised the payload in JavaScript, so parsing it loses nothing.
function withoutCron(payload: string): OldJob['ownPayload'] {
  if (!payload.includes('"_cron"')) return undefined
  const { _cron, ...own } = JSON.parse(payload)
  return _cron?.ts === undefined ? undefined : { text: JSON.stringify(own), note: NO_CRON }
}

function serialOf(queueName: string | undefined): Serial | undefined {
  if (queueName === undefined) return undefined
  return { key: queueName, isOrdered: false, text: 'a named queue runs one at a time' }
}

const MAX_CATCH_UP = 1_000

// Millrace catches up a number of times, not a period.
function catchUpOf({ cron, fillMs }: CronItem, now: number): CatchUp {
  if (fillMs === 0) return 'skip'
  try {
    const timing = readTiming({ cron: unambiguousCron(cron) })
    const last = boundaryUntil(timing, now, now) ?? now
    let all = 0
    for (
      let at: number | null = last;
      at !== null && at > last - fillMs && all < MAX_CATCH_UP;
      all += 1
    ) {
      at = boundaryUntil(timing, at - 1, now)
    }
    return { all }
  } catch (error) {
    // The check of the schedule reports a bad pattern.
    if (error instanceof InvalidOptionError) return 'skip'
    throw error
  }
}
