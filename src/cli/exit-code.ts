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

export const DONE: ExitCode = 0
/** The command ran, but the result is negative: for example there is no such job, or the tables are not ready. */
export const NO: ExitCode = 1
/** The command line is wrong: an unknown option or a bad value. */
export const MISUSED: ExitCode = 2
/** The database did not respond, or refused the connection. */
export const UNREACHABLE: ExitCode = 3
/** Something else failed. */
export const FAILED: ExitCode = 4

export function exitCodeOf(error: unknown): ExitCode {
  if (error instanceof CommanderError) return error.exitCode === 0 ? DONE : MISUSED
  if (NEGATIVE_ANSWERS.some((each) => error instanceof each)) return NO
  if (MISUSES.some((each) => error instanceof each)) return MISUSED
  if (error instanceof DatabaseError && isUnreachable(error)) return UNREACHABLE
  return FAILED
}

const NEGATIVE_ANSWERS = [
  EventsTrimmedError,
  InvalidEventError,
  NotMigratedError,
  UnknownJobError,
  UnknownScheduleError,
  WaitTimeoutError,
  WrongEnvironmentError,
]

const MISUSES = [
  InvalidInputError,
  InvalidNameError,
  InvalidOptionError,
  PayloadTooLargeError,
  UnknownKindError,
]

// The SQLSTATEs of refused connections: 08 connection lost, 28 wrong user or password, 3D000 no such
// database, 53300 too many connections, 57P03 server is starting.
const REFUSALS = ['08', '28', '3D000', '53300', '57P03']

function isUnreachable({ sqlstate, retryable, unsent }: DatabaseError): boolean {
  if (unsent && retryable) return true
  return sqlstate === null ? retryable : REFUSALS.some((prefix) => sqlstate.startsWith(prefix))
}
