import { recogniseInAllCopies } from '../../core/copies.ts'
import { MillraceError, describeValue } from '../../errors.ts'

/**
 * The data belongs to another environment than the one passed to `open()`. Usually the database is
 * a copy of production.
 */
export class WrongEnvironmentError extends MillraceError {
  readonly code = 'WRONG_ENVIRONMENT'
  readonly schema: string
  /** The environment of this client. */
  readonly environment: string
  /** The environment of the data. Several if data of several environments was merged. */
  readonly labels: readonly string[]

  constructor(
    { schema, environment }: { readonly schema: string; readonly environment: string },
    labels: readonly string[],
    command: string,
  ) {
    super(
      `schema ${describeValue(schema)} belongs to environment ${labels.map(describeValue).join(' and ')}, but this client's environment is ${describeValue(environment)}. ` +
        `If it should not be connected to this database, correct its URL. If the database is a copy, run: ${command}`,
    )
    this.schema = schema
    this.environment = environment
    this.labels = labels
  }
}

recogniseInAllCopies({ WrongEnvironmentError })
