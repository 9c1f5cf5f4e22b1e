import type { RecordedError } from '../../core/recorded-error.ts'
import type { DeadReason } from '../job.ts'

/**
 * The input of a `whenDead` or `whenCancelled` job, which describes the job that ended.
 *
 * @example
 * ```ts
 * import { defineJob, type HookInput, typed } from 'millrace'
 *
 * const refund = defineJob('refund', { input: typed<HookInput<{ orderId: string }>>() })
 * const order = defineJob('order', { input: typed<{ orderId: string }>(), whenDead: refund })
 * ```
 */
export interface HookInput<Input = unknown, Reason = DeadReason | 'cancelled'> {
  /** The id of the job that ended. */
  readonly id: string
  /** The name of its kind. */
  readonly kind: string
  /** Its input, as passed to `enqueue`. Null if it has no input. */
  readonly input: Input
  /** Why it ended. */
  readonly reason: Reason
  /** Its last error. Null if it expired or was cancelled. */
  readonly error: RecordedError | null
}

export const HOOK_OPTIONS = ['whenDead', 'whenCancelled'] as const

export type HookOption = (typeof HOOK_OPTIONS)[number]
