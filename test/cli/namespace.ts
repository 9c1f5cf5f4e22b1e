import { migrations } from 'millrace'
import { databaseOfFile, takeSchema } from '../support/file-database.ts'

/** A schema with tables for commands, which no other test of the file uses. */
export interface TestNamespace {
  readonly url: string
  readonly schema: string
  /** The options that select it on the command line. */
  readonly args: readonly string[]
}

export async function freshNamespace(): Promise<TestNamespace> {
  const url = await databaseOfFile()
  const { name: schema, isMigrated, release } = await takeSchema()
  release()
  if (!isMigrated) {
    await using tables = migrations(url, { schema })
    await tables.up()
  }
  return { url, schema, args: ['-d', url, '-s', schema] }
}
