import { DatabaseError } from '../../errors.ts'
import type { Session, TransactionSession } from '../database.ts'
import { property } from '../drivers/property.ts'
import type { Namespace } from '../namespace.ts'
import { bind, render, statement } from '../statement.ts'
import type { Statement } from '../statement.ts'

/**
 * Queries the server for the types of a statement without running it. The statement is prepared
 * under a name, the types are read from `pg_prepared_statements`, and it is deallocated. All of
 * this is plain SQL, so it works with every database library.
 */
export type Description = DescribedTypes | RejectedStatement

export interface DescribedTypes {
  readonly parameters: readonly string[]
  /** Null before PostgreSQL 16, and if the statement returns nothing. */
  readonly columns: readonly string[] | null
}

export interface RejectedStatement {
  readonly error: DatabaseError
  /** The position in the rendered text, from 1. Null if the server reports none. */
  readonly line: number | null
  readonly column: number | null
}

/** Rejects if there is no response at all. An error of the server is a result. */
export async function describeStatement(
  session: Session,
  each: Statement<never>,
  namespace: Namespace,
): Promise<Description> {
  const text = render(each, namespace)
  try {
    // In one transaction, because behind a pooler the next query may reach another session.
    return await session.transaction((transaction) =>
      prepareAndDescribe(transaction, text, namespace),
    )
  } catch (error) {
    if (!(error instanceof DatabaseError) || error.sqlstate === null || session.isLost) throw error
    return { error, ...positionIn(text, error) }
  }
}

/** Whether the statement has types. Savepoints and settings of a transaction have none. */
export function isDescribable({ text }: Pick<Statement, 'text'>): boolean {
  return /^(?:select|with|insert|update|delete)\b/.test(text)
}

/** On a line of its own, so that it does not shift the columns of the text. */
const PREPARE = 'prepare millrace_described as\n'

export const describedStatement: Statement<Record<string, never>, { types: string }> = statement(
  'described_statement',
  `
select json_build_object('parameters', to_json(p) -> 'parameter_types', 'columns', to_json(p) -> 'result_types')::text as types
from pg_catalog.pg_prepared_statements p
where p.name = 'millrace_described'`,
)

async function prepareAndDescribe(
  transaction: TransactionSession,
  text: string,
  namespace: Namespace,
): Promise<DescribedTypes> {
  await transaction.execute(PREPARE + text)
  const [row] = await transaction.query(bind(describedStatement, {}, namespace))
  await transaction.execute('deallocate millrace_described')
  const types: unknown = JSON.parse(String(row?.['types']))
  return {
    parameters: namesIn(property(types, 'parameters')) ?? [],
    columns: namesIn(property(types, 'columns')),
  }
}

function namesIn(list: unknown): readonly string[] | null {
  return Array.isArray(list) ? list.map(String) : null
}

/** Reads the position that the server reported: in characters, from 1, of the text that was sent. */
function positionIn(
  text: string,
  { cause }: DatabaseError,
): { readonly line: number | null; readonly column: number | null } {
  const position = Number(property(cause, 'position')) - PREPARE.length
  if (!(position > 0)) return { line: null, column: null }
  const lines = Array.from(text).slice(0, position).join('').split('\n')
  return { line: lines.length, column: lines.at(-1)?.length ?? null }
}
