import { migrations } from 'millrace'
import { databaseOfFile, freshSchema } from '../support/file-database.ts'

/** A schema with tables for commands, which no other test of the file uses. */
export interface Place {
  readonly url: string
  readonly schema: string
  /** The options that select it on the command line. */
  readonly words: readonly string[]
}

export async function freshPlace(): Promise<Place> {
  const url = await databaseOfFile()
  const schema = freshSchema()
  // The first schemas have their tables already: nothing to do then.
  await using tables = migrations(url, { schema })
  await tables.up()
  return { url, schema, words: ['-d', url, '-s', schema] }
}
