import type { messages, PGlite } from '@electric-sql/pglite'
import type { Row, Value } from '../../database.ts'
import { has, property } from '../property.ts'
import type { PgliteLibrary } from './pglite-library.ts'

export type PreparedQuery = (text: string, values: readonly Value[]) => Promise<readonly Row[]>

interface PreparedStatement {
  readonly name: string
  readonly parameterTypes: readonly number[]
}

/** The only connection never ends, and each namespace of a fleet has its own texts. */
export const MAX_PREPARED_STATEMENTS = 256

/**
 * Works like PGlite's `query`, but keeps the statement. `query` parses and plans for each call, which takes
 * several times as long as running one of our statements.
 *
 * The application shares the connection, so its `deallocate all` may have removed a statement. Then binding
 * fails, and the statement is prepared again. That failure would abort a transaction, so `query` is used there.
 *
 * Undefined for an old PGlite of the application, which opens the directories that it has created.
 */
export function createPreparedQuery(
  database: PGlite,
  library: PgliteLibrary,
): PreparedQuery | undefined {
  if (!has(database, 'execProtocolStream') || !has(database, 'isInTransaction')) return undefined
  const { protocol, parse } = library
  const { serialize } = protocol
  // By text, the least recently used first.
  const statements = new Map<string, PreparedStatement>()
  let lastNumber = 0

  const send = (message: Uint8Array): Promise<messages.BackendMessage[]> =>
    database.execProtocolStream(message, { syncToFs: false })
  const sync = (): Promise<unknown> => database.execProtocolStream(serialize.sync())

  async function forget(text: string, { name }: PreparedStatement): Promise<void> {
    statements.delete(text)
    await send(serialize.close({ type: 'S', name }))
  }

  async function prepare(text: string): Promise<PreparedStatement> {
    const [oldest] = statements
    if (oldest !== undefined && statements.size >= MAX_PREPARED_STATEMENTS) await forget(...oldest)
    lastNumber += 1
    const name = `millrace~${lastNumber}`
    await send(serialize.parse({ name, text }))
    const description = await send(serialize.describe({ type: 'S', name }))
    return { name, parameterTypes: parse.parseDescribeStatementResults(description) }
  }

  async function bind(text: string, values: readonly Value[]): Promise<void> {
    const kept = statements.get(text)
    const statement = kept ?? (await prepare(text))
    statements.delete(text)
    statements.set(text, statement)
    const texts = values.map((value, index) => {
      const toText = database.serializers[statement.parameterTypes[index] ?? 0] ?? String
      return value === null ? null : toText(value)
    })
    try {
      await send(serialize.bind({ statement: statement.name, values: texts }))
    } catch (error) {
      if (kept === undefined || !isOutdated(error)) throw error
      await sync()
      await forget(text, kept)
      await bind(text, values)
    }
  }

  async function run(text: string, values: readonly Value[]): Promise<readonly Row[]> {
    try {
      await bind(text, values)
      const columns = await send(serialize.describe({ type: 'P' }))
      const rows = await send(serialize.execute({}))
      return parse.parseResults([...columns, ...rows], database.parsers)[0]?.rows ?? []
    } catch (error) {
      if (error instanceof protocol.messages.DatabaseError)
        Object.assign(error, { query: text, params: values })
      throw error
    } finally {
      await sync()
    }
  }

  return async (text, values) =>
    database.ready && !database.isInTransaction()
      ? database.runExclusive(() => run(text, values))
      : (await database.query<Row>(text, [...values])).rows
}

/** The statement is gone, or a change of a table has changed the types of its result. */
function isOutdated(error: unknown): boolean {
  const sqlstate = property(error, 'code')
  return sqlstate === '26000' || sqlstate === '0A000'
}
