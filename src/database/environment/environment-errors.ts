import { recogniseInAllCopies } from '../../core/copies.ts'
import { MillraceError, describeValue } from '../../errors.ts'

/**
 * The data belongs to a different environment from the one passed to `open()`. Usually the database
 * is a copy of production.
 */
export class WrongEnvironmentError extends MillraceError {
  readonly code = 'WRONG_ENVIRONMENT'
  /** The PostgreSQL schema of the tables. */
  readonly schema: string
  /** The environment of this client. */
  readonly environment: string
  /**
   * The environments of the data. There is more than one if data from multiple environments was
   * merged.
   */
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
