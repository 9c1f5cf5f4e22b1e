import { InvalidOptionError } from '../../errors.ts'

/** How a workflow checks its recorded calls. It is not stored with the job, so a deploy can change it. */
export interface CallCheckOptions {
  /**
   * What happens if a recorded call had another kind or input. `'warn'` logs a warning and returns
   * the recorded result. `'fail'` fails the run, with an error that the handler cannot catch.
   * `'ignore'` compares nothing. Default: `'fail'` for `run.gather`, and if the call would skip
   * an input or start a child twice. Otherwise `'warn'`.
   */
  onMismatch?: 'warn' | 'fail' | 'ignore' | undefined
}

/** Throws `InvalidOptionError`. */
export function checkOnMismatch(value: unknown): CallCheckOptions['onMismatch'] {
  if (value === undefined || value === 'warn' || value === 'fail' || value === 'ignore')
    return value
  throw new InvalidOptionError('onMismatch', value, "pass 'warn', 'fail' or 'ignore'.")
}
