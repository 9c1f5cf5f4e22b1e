import { randomBytes } from 'node:crypto'
import type pg from 'pg'
import { messageOf } from '../../core/error-message.ts'
import { DatabaseError } from '../../errors.ts'

/**
 * The temporary schema of a benchmark. It has a new random name, and a plain `create schema` fails if
 * the name exists. So the benchmark drops only what it created. If the process is killed, the schema
 * stays, with a comment that says what it is.
 */
export interface TempSchema extends AsyncDisposable {
  readonly name: string
}

export async function createTempSchema(database: string): Promise<TempSchema> {
  const name = `millrace_bench_${randomBytes(6).toString('hex')}`
  // Both statements are sent as one message, which is one transaction. So there is no schema without
  // the comment.
  const create = `create schema ${name}; comment on schema ${name} is '${SCHEMA_COMMENT}'`
  await withConnection(database, (client) => client.query(create)).catch((cause: unknown) => {
    throw schemaError(`the schema "${name}" could not be created`, cause, GRANT_CREATE_HINT)
  })
  return {
    name,
    async [Symbol.asyncDispose]() {
      const drop = `drop schema ${name} cascade`
      await withConnection(database, (client) => client.query(drop)).catch((cause: unknown) => {
        throw schemaError(`the schema "${name}" could not be dropped`, cause, `Run: ${drop}`)
      })
    },
  }
}

/** Opens a new connection for the work. An idle one might be lost by the time it is needed. */
export async function withConnection<T>(
  database: string,
  work: (client: pg.Client) => Promise<T>,
): Promise<T> {
  const { default: library } = await import('pg')
  const client = new library.Client({ connectionString: database })
  // The failing query reports the error. Without a listener the event would end the process.
  client.on('error', () => undefined)
  await client.connect()
  try {
    return await work(client)
  } finally {
    await client.end()
  }
}

const SCHEMA_COMMENT =
  'Created by millrace bench, which drops it at the end. If no bench is running, drop it.'
const GRANT_CREATE_HINT =
  'Grant the role CREATE on the database, or pass another database with --database.'

function schemaError(what: string, cause: unknown, cure: string): DatabaseError {
  const why = messageOf(cause)
  const facts = { sqlstate: null, statement: null, retryable: false, outcomeUnknown: false }
  return new DatabaseError(`${what}: ${why}. ${cure}`, facts, { cause })
}
