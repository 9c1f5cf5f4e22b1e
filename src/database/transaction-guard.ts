import { clientError, DatabaseError, InvalidOptionError } from '../errors.ts'
import type { Executor, Runner } from './connections/executor.ts'
import { withRetries } from './connections/with-retries.ts'
import { withTimeout } from './drivers/deadline.ts'
import { unlistedStatement } from './statement.ts'
import type { Parameters, Statement } from './statement.ts'

// Keeps a member of a fleet from writing through a transaction of another database. The first statement of each call
// also returns the identity of its database. If that is not the known one, the client reads its own again, since a
// restart or a failover changes it. If they still differ, it aborts the transaction. Until then the
// transaction cannot commit.
//
// The system identifier would survive a failover, but servers that were restored from one snapshot share it.

const IDENTITY = `current_database() || ' ' || (extract(epoch from pg_postmaster_start_time()) * 1000000)::int8::text`
// `block_commit` returns `IDENTITY` too, which spares each call a subquery.
const CHECKED_IDENTITY = `case when ${IDENTITY} = $known_identity::text then $known_identity::text else millrace.block_commit(true) end`
const RETRY_TIMEOUT_MS = 3_000
const READ_TIMEOUT_MS = 5_000
const NO_IDENTITY =
  "no connection was available to check this transaction's server, which is needed after a restart. Roll the transaction back, and retry it."
// Undefined table, schema or function.
const NO_TABLES: ReadonlySet<string | null> = new Set(['42P01', '3F000', '42883'])

const databaseIdentity = unlistedStatement<Parameters, { identity: string }>(
  'database_identity',
  `select ${IDENTITY} as identity`,
)
const allowCommit = unlistedStatement('allow_commit', 'select from millrace.block_commit(false)')
const abortTransaction = unlistedStatement(
  'abort_transaction',
  `select 'Millrace rejected a transaction of another database'::text::int4`,
)

const identities = new WeakMap<object, unknown>()

// The statements of a distributed namespace run on its holder, and so return the identity of that node.
const keyOf = ({ distribution, engine }: Executor): object => distribution ?? engine

/** Called when a member opens, so that no transaction waits for it. */
export async function identifyDatabase(executor: Executor): Promise<void> {
  if (executor.origin.member !== undefined && !identities.has(keyOf(executor)))
    await readIdentity(executor)
}

async function readIdentity(executor: Executor): Promise<unknown> {
  const [row] = await executor.lane('enqueue').run(databaseIdentity, {})
  identities.set(keyOf(executor), row?.identity)
  return row?.identity
}

/** Wraps the runner of one call in the caller's transaction. Outside of a fleet it returns the runner itself. */
export function guardTransaction(runner: Runner, executor: Executor): Runner {
  const { clock, origin } = executor
  if (origin.member === undefined) return runner
  let isVerified = false

  function foreignError(problem: string, options?: ErrorOptions): InvalidOptionError {
    const text = `${problem} member ${JSON.stringify(origin.member)}. It is aborted: roll it back, and use a transaction of the member's database.`
    return new InvalidOptionError('tx', 'transaction', { text, ...options })
  }

  async function verify(identity: unknown): Promise<void> {
    try {
      const reading = withRetries({ clock, timeoutMs: RETRY_TIMEOUT_MS }, () =>
        readIdentity(executor),
      )
      // Behind a full pooler the read waits for this transaction. It continues, so that a retry finds its result.
      const own = await withTimeout(READ_TIMEOUT_MS, reading, () =>
        clientError(NO_IDENTITY, { retryable: true }),
      )
      if (identity !== own) throw foreignError('it belongs to another server or database than')
      await runner.run(allowCommit, {})
    } catch (error) {
      // The caller may catch the error and commit.
      await runner.run(abortTransaction, {}).catch(() => undefined)
      throw error
    }
  }

  function explain(error: unknown): never {
    if (isVerified || !(error instanceof DatabaseError) || !NO_TABLES.has(error.sqlstate))
      throw error
    // The missing table may be one that a trigger of the application uses.
    if (!String(error.cause).includes(origin.schema)) throw error
    throw foreignError('its database does not have the tables of', { cause: error })
  }

  return {
    async run<Params extends Parameters, Result>(
      statement: Statement<Params, Result>,
      params: Params,
    ): Promise<readonly Result[]> {
      const guarded = isVerified ? undefined : withIdentity(statement)
      if (guarded === undefined) return runner.run(statement, params).catch(explain)
      const known = String(identities.get(keyOf(executor)))
      const rows = await runner
        .run<Params, Result & GuardColumns>(guarded, { ...params, known_identity: known })
        .catch(explain)
      const identity = rows[0]?.database_identity
      if (identity !== known) await verify(identity)
      isVerified = true
      if (rows[0]?.has_result !== 'yes') return []
      for (const row of rows) {
        delete row.database_identity
        delete row.has_result
      }
      return rows
    },
  }
}

interface GuardColumns {
  has_result?: 'yes' | null
  database_identity?: string
}

const guardedTexts = new Map<string, string | undefined>()

/** Adds `GuardColumns` to a statement, and a row if it returns none. Undefined for a command such as `savepoint`. */
export function withIdentity({
  name,
  text,
  parameters,
}: Statement<never>): Omit<Statement, '~types'> | undefined {
  if (!guardedTexts.has(text)) guardedTexts.set(text, rewrite(text))
  const guarded = guardedTexts.get(text)
  return guarded === undefined
    ? undefined
    : { name, text: guarded, parameters: [...parameters, 'known_identity'] }
}

/** A CTE that writes must be at the top level. So the main query becomes the last CTE, instead of a subquery. */
export function asLastCte(text: string, name: string): string | undefined {
  if (text.startsWith('(')) return `with ${name} as materialized (${text}\n)`
  const [main] = topLevelKeywords(text)
  if (main === undefined) return undefined
  const before = text.slice(0, main.index)
  return `${before}${/^\s*with\b/m.test(before) ? ',' : 'with'} ${name} as materialized (
${text.slice(main.index)}
)`
}

function rewrite(text: string): string | undefined {
  const ctes = asLastCte(text, 'guarded')
  if (ctes === undefined) return undefined
  const hasRows = returnsRows(text)
  return `${ctes}
select ${hasRows ? 'result.*, ' : ''}${CHECKED_IDENTITY} as database_identity
${hasRows ? `from (select) one left join (select *, 'yes'::text as has_result from guarded) result on true` : ''}`
}

/** False for a write without `returning`. */
export function returnsRows(text: string): boolean {
  const [main = 'select', ...others] = topLevelKeywords(text).map(([word]) => word)
  return main === 'select' || others.includes('returning')
}

function topLevelKeywords(text: string): readonly RegExpExecArray[] {
  let depth = 0
  return [...text.matchAll(/--.*|'[^']*'|"[^"]*"|[()]|[$.\w]+/g)].filter(([token]) => {
    if (token === '(') depth += 1
    if (token === ')') depth -= 1
    return depth === 0 && /^(?:select|insert|update|delete|returning)$/.test(token)
  })
}
