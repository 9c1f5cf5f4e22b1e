import type { Warn } from '../../core/warn.ts'
import type { Runner } from '../../database/connections/executor.ts'
import type { StampContext } from '../define/options.ts'
import type { EnqueueResult } from '../job.ts'
import type { KeyedJob } from './keyed-job.ts'

export interface KeyedContext extends Pick<StampContext, 'queues'> {
  readonly maxPayload: number
  readonly now: () => number
  readonly hintUntil: () => string
  readonly warn: Warn
  /** The time of the call. A retry passes the same time again. */
  readonly requestedAt: string
  /** An earlier attempt may have committed. Then there is a job with this id and the time `requestedAt`. */
  readonly isUncertain: boolean
  /** The jobs were not inserted, because their keys are taken; keys that need a lock have it already. */
  readonly hasConflict?: boolean | undefined
  /** The keys are probably taken, so they are read before anything is inserted. */
  readonly areKeysTaken?: boolean | undefined
}

/** By the id of each new job: its result, its refusal, or what its merge function threw. */
export type Outcomes = Map<string, EnqueueResult | { readonly error: unknown }>

/** What the statements of one enqueue share. An outcome is set as soon as it is written. */
export interface KeyedWrite extends KeyedContext {
  readonly runner: Runner
  readonly outcomes: Outcomes
}

/** New jobs with the same key and mode, in the order of their calls. */
export type KeyGroup = readonly [KeyedJob, ...KeyedJob[]]

export function timingParams({
  hintUntil,
  requestedAt,
}: Pick<KeyedContext, 'hintUntil' | 'requestedAt'>): {
  hint_until: string
  asked_at: string
} {
  return { hint_until: hintUntil(), asked_at: requestedAt }
}
