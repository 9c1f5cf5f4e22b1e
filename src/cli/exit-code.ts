import { CommanderError } from 'commander'
import {
  EventsTrimmedError,
  InvalidEventError,
  UnknownScheduleError,
  WrongEnvironmentError,
} from '../index.ts'
import {
  DatabaseError,
  InvalidInputError,
  InvalidNameError,
  InvalidOptionError,
  NotMigratedError,
  PayloadTooLargeError,
  UnknownJobError,
  UnknownKindError,
  WaitTimeoutError,
} from '../errors.ts'

/** The exit codes of the command, as `docs/reference/cli.md` lists them. */
export type ExitCode = 0 | 1 | 2 | 3 | 4

export const EXIT_OK: ExitCode = 0
/** The command ran, but the result is negative: for example there is no such job, or the tables are not ready. */
export const EXIT_NEGATIVE: ExitCode = 1
/** The command line is wrong: an unknown option or a bad value. */
export const EXIT_USAGE: ExitCode = 2
/** The database did not respond, or refused the connection. */
export const EXIT_UNREACHABLE: ExitCode = 3
/** Something else failed. */
export const EXIT_FAILED: ExitCode = 4

export function exitCodeOf(error: unknown): ExitCode {
  if (error instanceof CommanderError) return error.exitCode === 0 ? EXIT_OK : EXIT_USAGE
  if (NEGATIVE_RESULT_ERRORS.some((each) => error instanceof each)) return EXIT_NEGATIVE
  if (USAGE_ERRORS.some((each) => error instanceof each)) return EXIT_USAGE
  if (error instanceof DatabaseError && isUnreachable(error)) return EXIT_UNREACHABLE
  return EXIT_FAILED
}

const NEGATIVE_RESULT_ERRORS = [
  EventsTrimmedError,
  InvalidEventError,
  NotMigratedError,
  UnknownJobError,
  UnknownScheduleError,
  WaitTimeoutError,
  WrongEnvironmentError,
]

const USAGE_ERRORS = [
  InvalidInputError,
  InvalidNameError,
  InvalidOptionError,
  PayloadTooLargeError,
  UnknownKindError,
]

// The SQLSTATEs of refused connections: 08 connection lost, 28 wrong user or password, 3D000 no such
// database, 53300 too many connections, 57P03 server is starting.
const CONNECTION_SQLSTATES = ['08', '28', '3D000', '53300', '57P03']

function isUnreachable({ sqlstate, retryable, unsent }: DatabaseError): boolean {
  if (unsent && retryable) return true
  return sqlstate === null
    ? retryable
    : CONNECTION_SQLSTATES.some((prefix) => sqlstate.startsWith(prefix))
}
