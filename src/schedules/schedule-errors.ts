import { recogniseInAllCopies } from '../core/copies.ts'
import { MillraceError, describeValue } from '../errors.ts'

/** No schedule has this name. */
export class UnknownScheduleError extends MillraceError {
  readonly code = 'UNKNOWN_SCHEDULE'
  /** The name that was not found. */
  readonly schedule: string

  constructor(schedule: string) {
    super(
      `there is no schedule ${describeValue(schedule)}. See mill.schedules.list(), or register it with mill.schedule().`,
    )
    this.schedule = schedule
  }
}

recogniseInAllCopies({ UnknownScheduleError })
