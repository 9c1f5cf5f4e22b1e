import { DEFAULT_CURVE } from '../../core/backoff.ts'
import type { Curve } from '../../core/backoff.ts'
import { checkOptions } from '../../core/options.ts'
import type { RawOptions } from '../../core/options.ts'
import type { DurationInput } from '../../core/time/duration.ts'
import { readOption } from './stamped-options.ts'
import type { Retry } from './stamped-options.ts'

/**
 * The retry policy and timeout of a workflow step. They are not stored with the job, so a deploy
 * can change them for existing jobs.
 */
export interface AttemptOptions {
  /**
   * Retries the step within the current run, while its promise stays pending. A backoff of more
   * than a minute ends the run. Its fields default to the `failures` that are set for the job or
   * else 10, and to exponential backoff from 1 second up to 30 seconds. Without `retry`, each
   * attempt is a new run.
   */
  retry?: Omit<Retry, 'crashes'> | undefined
  /**
   * The time limit of one attempt. After it, the attempt fails and its signal aborts. Default: no
   * limit.
   */
  timeout?: DurationInput | undefined
}

/** Validated `AttemptOptions`. Those of a step override those of its kind field by field. */
export interface AttemptSettings {
  readonly isInPlace?: true
  readonly isAtMostOnce?: true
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
