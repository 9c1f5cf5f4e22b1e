import { DEFAULT_CURVE } from '../../core/backoff.ts'
import type { Curve } from '../../core/backoff.ts'
import type { Duration } from '../../core/time/duration.ts'
import { checkOptions } from '../../core/names.ts'
import type { RawOptions } from '../../core/names.ts'
import { readOption } from './stamped-options.ts'
import type { Retry } from './stamped-options.ts'

/** How a step of a workflow is attempted. These are not stored with the job, so a release can change them. */
export interface AttemptOptions {
  /**
   * Retries the step in place: its promise stays pending, and the run continues. A backoff over a minute ends the run.
   * Defaults: the job's `failures`, and an exponential backoff from 1 s, at most 30 s.
   */
  retry?: Omit<Retry, 'crashes'> | undefined
  /** How long one attempt may take. Then its signal aborts, and it has failed. Default: no limit. */
  timeout?: Duration | undefined
}

/** Validated `AttemptOptions`. Those of a step override those of its kind field by field. */
export interface AttemptSettings {
  readonly isInPlace?: true
  readonly failures?: number
  readonly backoff?: Curve
  readonly timeoutMs?: number
}

export const ATTEMPT_OPTIONS: readonly string[] = ['retry', 'timeout']
export const DEFAULT_STEP_BACKOFF: Curve = Object.freeze({ ...DEFAULT_CURVE, capMs: 30_000 })

/** Throws `InvalidOptionError`. */
export function readAttemptOptions({ retry, timeout }: RawOptions): AttemptSettings {
  if (retry !== undefined) checkOptions('the retry of a step', retry, ['failures', 'backoff'])
  return {
    ...(retry !== undefined && { isInPlace: true, ...readOption('retry', retry) }),
    ...(timeout !== undefined && readOption('timeout', timeout)),
  }
}
