import { pruneOldRows, statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { groupOfJob } from './dedup-statements.ts'
import { TIMING_ARGUMENTS } from './insert-statements.ts'
import type { KeyedInsertParams } from './insert-statements.ts'

/** A lock on a kind, or on a key of a kind. */
export interface LockRow {
  readonly name: string
  readonly is_shared: boolean
}

// For keys with scope `live` or `record`: calls for the same key are serialized. This must be a separate statement, so
// that the next one sees what the previous call has committed. Each kind comes before its keys.
export const lockKeys: Statement<{ locks: string }, { locked: number }> = statement(
  'lock_keys',
  `select millrace.lock_keys($locks::text::json) as locked`,
)

export interface ThrottleRow {
  /** The id of the new job. */
  readonly asked: string
  /** Null: another call has just taken the window, and this statement does not see it yet. */
  readonly job_id: string | null
  readonly is_new: boolean
  /** If a job with the same id exists: when it was enqueued. */
  readonly created_at: number | null
  /** The group of `job_id`. Read only `with_groups`. */
  readonly job_group: string | null
}

type ThrottleParams = KeyedInsertParams & { readonly with_groups: boolean }

// For different keys with `throttle`.
export const insertThrottled: Statement<ThrottleParams, ThrottleRow> = statement(
  'throttle_ask',
  `select *, ${groupOfJob('job_id')} as job_group from millrace.insert_throttled($asks::text::json, ${TIMING_ARGUMENTS})`,
)

// For different keys with scope `record`, after `lock_keys`.
export const insertUnlessRecorded: Statement<ThrottleParams, ThrottleRow> = statement(
  'place_unless_recorded',
  `select *, ${groupOfJob('job_id')} as job_group from millrace.insert_unless_recorded($asks::text::json, ${TIMING_ARGUMENTS})`,
)

// Deletes windows a minute after their end, so that a client whose clock is a little late still
// finds them. It skips rows that an enqueue is just taking.
export const pruneThrottles: Statement<{ most: number }, { pruned: number }> = statement(
  'prune_throttles',
  pruneOldRows('millrace.throttles', 'until', '1 minute'),
)
