import { memberOf } from '../../core/contracts/command-target.ts'
import { checkOptions } from '../../core/options.ts'
import { STATEMENT_TIMEOUT_MS } from '../start.ts'
import { inspectDatabase } from './check.ts'
import type { Inspection } from './check.ts'
import { createEngine } from '../connect.ts'
import type { Database } from '../connect.ts'
import type { Session } from '../database.ts'
import { describeStatement, isDescribable } from './describe.ts'
import type { Description, RejectedStatement } from './describe.ts'
import { textProperty } from '../drivers/property.ts'
import { createNamespace } from '../namespace.ts'
import type { Namespace } from '../namespace.ts'
import { definedStatements, render } from '../statement.ts'
import { notMigratedError } from './other-installations.ts'

// Checks every statement of the package against a database, before one of them fails in production.
// The server describes the parameters and columns of each, and `verify` compares them with
// `expected-statements.ts`, which was written in the same way on a correct database. No statement
// runs and nothing changes. The start check is part of it, and finds what statements do not show,
// such as missing indexes.

/** Options for `statements` and `verify`. */
export interface StatementsOptions {
  /** The PostgreSQL schema that contains the tables. Default: `'millrace'`. */
  schema?: string | undefined
  /** The prefix of all table names. Default: none. */
  prefix?: string | undefined
}

/** An SQL statement, exactly as Millrace sends it. */
export interface StatementText {
  readonly name: string
  /** The SQL text, with `$1`, `$2` and so on for the parameters. */
  readonly text: string
  /** The names of the parameters, in order. */
  readonly parameters: readonly string[]
}

/** A difference between the database and what the code expects. */
export interface Disagreement {
  /** The statement that does not match. Null if the startup check found the difference. */
  readonly statement: string | null
  /**
   * The position in the text that `statements()` returns, from 1. Null if the server reports none.
   */
  readonly line: number | null
  readonly column: number | null
  readonly what: string
  /** The command that fixes it, if there is one. */
  readonly command: string | null
}

/** The result of `verify`. */
export interface Verification {
  /** The number of statements that were checked. */
  readonly described: number
  /** All differences. Empty if the database is as the code expects. */
  readonly disagreements: readonly Disagreement[]
}

/**
 * Returns all SQL statements that Millrace sends for one schema and prefix, sorted by name. Use it
 * for reviews, with `pg_stat_statements`, or in your own tests. Throws `InvalidOptionError` or
 * `InvalidNameError`.
 *
 * @example
 * ```ts
 * import { statements } from 'millrace'
 *
 * const claim = statements({ schema: 'work' }).find(({ name }) => name === 'claim_jobs')
 * ```
 */
export function statements(options: StatementsOptions = {}): readonly StatementText[] {
  const namespace = namespaceOf('statements()', options)
  return definedStatements().map((each) => ({
    name: each.name,
    text: render(each, namespace),
    parameters: each.parameters,
  }))
}

/**
 * Checks every statement of Millrace against a database, and returns all differences from what this
 * release expects. The server describes the statements without running them, so nothing changes. It
 * includes the startup check, which finds problems such as missing indexes.
 *
 * Throws `NotMigratedError` if there are no tables, and `DatabaseError` if the database cannot be
 * reached.
 *
 * @example
 * ```ts
 * import { verify } from 'millrace'
 *
 * const { disagreements } = await verify({ env: 'DATABASE_URL' })
 * for (const { what, command } of disagreements) console.error(what, command)
 * ```
 */
export async function verify(
  database: Database,
  options: StatementsOptions = {},
): Promise<Verification> {
  const namespace = namespaceOf('verify()', options)
  await using engine = await createEngine(database)
  const sessionOptions = { purpose: 'verify', timeoutMs: STATEMENT_TIMEOUT_MS, prepare: false }
  await using session = await engine.connect(sessionOptions)
  const { problems, layout } = await inspectDatabase(session, namespace)
  const missing = problems.filter(({ code }) => code === 'missing')
  if (missing.length > 0) throw await notMigratedError(session, namespace, missing)
  const describable = definedStatements().filter(isDescribable)
  if (layout === undefined) return await verifyOn(session, namespace, { problems, describable })
  const { engineOf, onShards, readHolder } = await import('../citus/distributed/inspect-nodes.ts')
  await using holder = engineOf(engine, await readHolder(session, namespace, layout))
  await using onHolder = await holder.connect(sessionOptions)
  return await verifyOn(onHolder, onShards(namespace, layout), {
    problems,
    // A distributed namespace has no identity sequences.
    describable: describable.filter(({ name }) => name !== 'lagging_sequences'),
  })
}

async function verifyOn(
  session: Session,
  namespace: Namespace,
  {
    problems,
    describable,
  }: Pick<Inspection, 'problems'> & { readonly describable: ReturnType<typeof definedStatements> },
): Promise<Verification> {
  const { EXPECTED_STATEMENTS } = await import('./expected-statements.ts')
  const disagreements: Disagreement[] = problems.map(({ what, command }) => ({
    ...NO_POSITION,
    what,
    command,
  }))
  for (const each of describable) {
    const described = await describeStatement(session, each, namespace)
    const expected = EXPECTED_STATEMENTS[each.name] ?? ''
    disagreements.push(...compareTypes(each.name, described, expected))
  }
  return { described: describable.length, disagreements }
}

function compareTypes(
  name: string,
  described: Description,
  expected: string,
): readonly Disagreement[] {
  if ('error' in described) return [toDisagreement(name, described)]
  const [parameters = '', columns = ''] = expected.split('→').map((part) => part.trim())
  const { columns: found } = described
  return [
    ...typeMismatches('parameter', described.parameters, parameters),
    ...(found === null ? [] : typeMismatches('column', found, columns)),
  ].map((what) => ({ ...NO_POSITION, statement: name, what }))
}

function typeMismatches(what: string, found: readonly string[], text: string): readonly string[] {
  const expected = text === '' ? [] : text.split(', ')
  const longer = found.length > expected.length ? found : expected
  return [...longer.keys()].flatMap((index) => {
    const actualType = found[index] ?? 'missing'
    const expectedType = expected[index] ?? 'none'
    return actualType === expectedType
      ? []
      : [`${what} ${index + 1} is ${actualType}, the code expects ${expectedType}`]
  })
}

/** Uses the server's message, because it names the missing column. */
function toDisagreement(
  statement: string,
  { error, line, column }: RejectedStatement,
): Disagreement {
  const message = textProperty(error.cause, 'message') ?? error.message
  const what = `${message} (SQLSTATE ${error.sqlstate})`
  return { statement, line, column, what, command: null }
}

function namespaceOf(where: string, options: StatementsOptions): Namespace {
  checkOptions(where, options, ['schema', 'prefix'])
  return createNamespace(options.schema, options.prefix, memberOf(options))
}

const NO_POSITION = { statement: null, line: null, column: null, command: null }
