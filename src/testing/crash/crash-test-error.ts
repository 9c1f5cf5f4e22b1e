import { MillraceError } from '../../errors.ts'

/** A case of `crashTest` has failed, or its scenario cannot be tested. */
export class CrashTestError extends MillraceError {
  readonly code = 'CRASH_TEST_FAILED'
  /** With `assertion`, the scenario has thrown the `cause`. With `internal`, `crashTest` itself has. */
  readonly reason:
    | 'assertion'
    | 'mistake'
    | 'timeout'
    | 'nondeterministic'
    | 'unsupported'
    | 'internal'
  /** The value for the option `only`. Null if nothing was disturbed. */
  readonly caseId: string | null

  constructor(
    reason: CrashTestError['reason'],
    message: string,
    options: ErrorOptions & { readonly caseId?: string } = {},
  ) {
    super(message, options)
    this.reason = reason
    this.caseId = options.caseId ?? null
  }
}
