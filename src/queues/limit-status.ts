import { decodeJson } from '../core/json.ts'
import { instantText } from '../core/time/instant-text.ts'
import type { Runner } from '../database/connections/executor.ts'
import { activeLimits, limitsFrom } from '../jobs/define/limits.ts'
import type { QueueLimits, StoredLimits } from '../jobs/define/limits.ts'
import { dateOrNull } from '../jobs/inspect/records.ts'
import { WORKER_ALIVE_TTL_MS } from '../jobs/stats/stats.ts'
import { restrictedQueues } from './status-statements.ts'
import type { RestrictedRow } from './status-statements.ts'

/** The limits of a queue, and their current use. In each rate, `per` is in milliseconds. */
export interface LimitStatus {
  /** From the option `limits` of its kinds. */
  readonly declared: QueueLimits
  /** From `queues.limit`. */
  readonly override: QueueLimits
  /** Who set the override, and why. */
  readonly overrideBy: string | null
  readonly overrideWhy: string | null
  /** What applies: each member of the override, and the declared ones for the rest. */
  readonly effective: QueueLimits
  /** No job of the queue starts before this time, because a run threw `RateLimited`. */
  readonly heldUntil: Date | null
  /** Its running jobs, in all workers. */
  readonly running: number
  /** It has due jobs, and they wait because of limits or holds. More workers would not help. */
  readonly isWaiting: boolean
  /** Workers whose runs the limits do not count. If that lasts, they run an older release. */
  readonly uncountedWorkers: readonly string[]
}

/** What limits, holds and paused groups add to the record of a queue. */
export interface Restrictions {
  /** Absent if the queue has no limits, and neither it nor a group had a hold lately. */
  readonly limits?: LimitStatus
  /**
   * How many due jobs its limits, holds and paused groups allow to start within a second. At least 1 while a job
   * waits for a rate. Absent if it has none of these.
   */
  readonly startable?: number
}

export async function readRestrictions(
  runner: Runner,
  now: number,
): Promise<ReadonlyMap<string, Restrictions>> {
  const rows = await runner.run(restrictedQueues, {
    alive_after: instantText(now - WORKER_ALIVE_TTL_MS),
  })
  return new Map(rows.map((row) => [row.queue, { startable: row.startable, ...statusOf(row) }]))
}

function statusOf(row: RestrictedRow): Pick<Restrictions, 'limits'> {
  if (row.declared === null || row.override === null) return {}
  const [declared, override] = [decodeLimits(row.declared), decodeLimits(row.override)]
  const isOverridden = Object.keys(override).length > 0
  const uncountedWorkers: readonly string[] = JSON.parse(row.uncounted ?? '[]')
  return {
    limits: {
      declared: limitsFrom(declared),
      override: limitsFrom(override),
      overrideBy: isOverridden ? row.override_by : null,
      overrideWhy: isOverridden ? row.override_why : null,
      effective: limitsFrom(activeLimits({ ...declared, ...override })),
      heldUntil: dateOrNull(row.held_until),
      running: row.running,
      isWaiting: row.is_waiting,
      uncountedWorkers,
    },
  }
}

export function decodeLimits(text: string): StoredLimits {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- written by our own statements
  return decodeJson(text) as StoredLimits
}
