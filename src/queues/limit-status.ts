import { decodeJson } from '../core/json.ts'
import { instantText } from '../core/time/instant-text.ts'
import type { WithoutTemporal } from '../core/time/temporal.ts'
import type { Runner } from '../database/connections/executor.ts'
import { activeLimits, limitsFrom } from '../jobs/define/limits.ts'
import type { QueueLimits, StoredLimits } from '../jobs/define/limits.ts'
import { dateOrNull } from '../jobs/inspect/records.ts'
import { WORKER_ALIVE_TTL_MS } from '../jobs/inspect/known-workers.ts'
import { restrictedQueues } from './status-statements.ts'
import type { RestrictedRow } from './status-statements.ts'

/** The limits of a queue, and their current use. In each rate, `per` is in milliseconds. */
export interface LimitStatus {
  /** The limits declared in the `limits` option of its kinds. */
  readonly declared: WithoutTemporal<QueueLimits>
  /** The limits set with `queues.limit`. */
  readonly override: WithoutTemporal<QueueLimits>
  /** Who set the override. */
  readonly overrideBy: string | null
  /** Why the override was set. */
  readonly overrideWhy: string | null
  /** The limits in effect: each field of the override, and the declared value for the rest. */
  readonly effective: WithoutTemporal<QueueLimits>
  /** No job of the queue starts before this time, because a run threw `RateLimited`. */
  readonly heldUntil: Date | null
  /** Its running jobs, in all workers. */
  readonly running: number
  /** Its pending jobs that hold a slot. Absent unless its limits count jobs. */
  readonly holding?: number
  /** Whether due jobs are waiting because of limits or holds. More workers would not help. */
  readonly isWaiting: boolean
  /** Workers whose runs the limits do not count. They claimed those jobs before the queue had limits. */
  readonly uncountedWorkers: readonly string[]
}

/** The fields of a queue record that describe its limits, holds and paused groups. */
export interface Restrictions {
  /**
   * The limits and their use. Absent if the queue has no limits, and neither it nor a group had a
   * hold recently.
   */
  readonly limits?: LimitStatus
  /**
   * How many due jobs may start within a second, given the queue's limits, holds and paused groups.
   * At least 1 while a job is waiting for a rate limit. Absent if the queue has none of these.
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
      ...(row.holding !== null && { holding: row.holding }),
      isWaiting: row.is_waiting,
      uncountedWorkers,
    },
  }
}

export function decodeLimits(text: string): StoredLimits {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- written by our own statements
  return decodeJson(text) as StoredLimits
}
