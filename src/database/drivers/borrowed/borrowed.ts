import { waitForTick } from '../../../core/async/ticks.ts'
import { clientError, DatabaseError, InvalidOptionError } from '../../../errors.ts'
import type { Query, Queryable, Row } from '../../database.ts'
import type { Namespace } from '../../namespace.ts'
import { bind, statement, unlistedStatement } from '../../statement.ts'
import type { Statement } from '../../statement.ts'
import { BUN_TRANSACTION_ENDED, isBunSql } from './bun-sql.ts'
import { libraryOf } from '../libraries/libraries.ts'
import { isTransactionHost } from '../libraries/nestjs-cls.ts'
import { callMethod, nameOf, property } from '../property.ts'
import { OTHER_TRANSACTION, READ_ID, onlyInTransaction, pendingCallsOf } from './pending-calls.ts'
import type { PendingCall } from './pending-calls.ts'
import { historyOf } from './pg-client-state.ts'
import { driverSenderOf } from './sender.ts'
import type { Sender } from './sender.ts'
import { translateError } from '../errors/translate-error.ts'
import { isWholeDatabase } from './whole-database.ts'

/**
 * The caller's own transaction, which Millrace uses but does not own. What is written through it is
 * committed or rolled back with the caller's own statements. It is recognised by its shape: a pg
 * client after `begin`, a transaction of postgres.js, Bun, PGlite, TypeORM or one of `libraries`, or
 * any object with `query(text, values)` that returns `{ rows }` or an array.
 *
 * Statements are not prepared, unless the library prepares all. Only connections of Millrace have
 * the settings that keep good plans, and nothing should remain on the caller's connection.
 *
 * Throws InvalidOptionError for a pool, a whole database, a pg client outside of a transaction, and
 * anything unknown. Statements reject after the transaction has ended. If the library does not show
 * whether it has, the server is queried before the first statement of each call, unless the caller
 * knows that it `isOpen`.
 *
 * For example:
 * ```ts
 * const client = await pool.connect()
 * await client.query('begin')
 * const transaction = createBorrowedTransaction(client, createNamespace())
 * await transaction.query({ name: 'one', text: 'select 1 as one', values: [] })
 * await client.query('commit')
 * ```
 */
export function createBorrowedTransaction(
  tx: unknown,
  namespace: Namespace,
  {
    isOpen = false,
    distribution,
  }: { readonly isOpen?: boolean; readonly distribution?: object | undefined } = {},
): Queryable & { readonly holder: object; readonly warning: string | undefined } {
  if (isTransactionHost(tx)) {
    if (tx.isTransactionActive())
      return createBorrowedTransaction(tx.tx, namespace, { distribution })
    throw new InvalidOptionError('tx', nameOf(tx), NOT_TRANSACTIONAL)
  }
  if (isWholeDatabase(tx)) throw new InvalidOptionError('tx', nameOf(tx), NOT_A_TRANSACTION)
  const sender = senderOf(tx)
  if (sender === undefined) throw new InvalidOptionError('tx', nameOf(tx), unknownShapeMessage(tx))
  if (callMethod(tx, 'getTransactionStatus') === 'I') {
    throw new InvalidOptionError('tx', nameOf(tx), NO_OPEN_TRANSACTION)
  }
  const { send, state, hidesRollbackOf } = sender
  const check = distribution === undefined ? requireTransaction : requireLocalTransaction
  const history = historyOf(tx)
  const holder: object = Object(hidesRollbackOf ?? tx)
  const pending = pendingCallsOf(holder)
  let current: PendingCall | undefined
  let isChecked = false
  // The server rejects a savepoint outside of a transaction, so no other check is needed before
  // one.
  const needsCheck = ({ text }: Query): boolean =>
    !isOpen && !isChecked && state() === undefined && !text.startsWith('savepoint')

  function readId(): Promise<string> {
    const id = (async () => String(restoreColumnNames(rowsOf(await send(READ_ID)))[0]?.['id']))()
    // The first statement of the call reports the error.
    id.catch(() => undefined)
    return id
  }

  return {
    holder,
    warning: sender.warning,
    pin(work, isDelayed) {
      const hasWaited = isDelayed || pending.calls.size > 0
      const ownId = state() === undefined ? readId() : undefined
      if (hasWaited && hidesRollbackOf !== undefined && state()) pending.sharedId ??= readId()
      const call = { ownId, hasWaited, idleCount: history?.idleCount, endedIds: new Set<string>() }
      pending.calls.add(call)
      return () => {
        current = call
        return work().finally(() => {
          current = undefined
          pending.calls.delete(call)
          if (pending.calls.size === 0) pending.sharedId = undefined
        })
      }
    },
    onCallStart() {
      isChecked = false
    },
    async query(query) {
      let id: string | undefined
      try {
        const reading = current?.ownId ?? pending.sharedId
        // A later call's read may fail inside this call's savepoint, which must still be rolled back.
        if (reading !== undefined) id = await (isChecked ? reading.catch(() => undefined) : reading)
        if (sender.isStateDelayed === true) await waitForTick()
        const isOutdated = current !== undefined && current.idleCount !== history?.idleCount
        if (isOutdated || current?.endedIds.has(id ?? '') || state() === false)
          throw endedError(query.name)
        if (id === undefined && needsCheck(query)) {
          await send(bind(check, {}, namespace))
          if (state() === false) throw endedError(query.name)
        }
        // By now the connection may be in another transaction, which a failing statement would abort.
        if (current?.hasWaited && current.ownId && !isChecked && id !== (await readId()))
          throw endedError(query.name)
        const pinned = id === undefined ? query : onlyInTransaction(query, id)
        const rows = restoreColumnNames(rowsOf(await send(pinned)))
        isChecked = true
        return rows
      } catch (error) {
        // The caller commits, so nothing has taken effect yet.
        const translated = translateError(error, { statement: query.name, mayHaveApplied: false })
        const hasEnded = translated.sqlstate === NO_TRANSACTION || isTransactionEnded(error)
        if (id !== undefined && (hasEnded || translated.sqlstate === ABORTED))
          for (const call of pending.calls) call.endedIds.add(id)
        if (hasEnded) throw endedError(query.name, error)
        // Only a call shows whether an unknown object's `query` takes SQL.
        const isUnproven = !isChecked && state() === undefined && libraryOf(tx) === undefined
        throw isUnproven && translated !== error ? withSupportedForms(translated) : translated
      }
    },
  }
}

/**
 * Fails outside of a transaction (25P01), before anything is written there. Inside of one it takes
 * the lock that an enqueue takes anyway, so it needs no further privileges and waits for nothing
 * else.
 */
export const requireTransaction: Statement<Record<string, never>, never> = statement(
  'demand_transaction',
  'lock table millrace.jobs in row exclusive mode',
)

// A table of a distributed namespace would be locked on all nodes.
const requireLocalTransaction = unlistedStatement<Record<string, never>, never>(
  requireTransaction.name,
  'lock table pg_catalog.pg_am in access share mode',
)

const NOT_A_TRANSACTION =
  'mill.in() wants a transaction; this is a pool or a whole database. Use mill.enqueue(), or open a transaction and pass that.'
const NO_OPEN_TRANSACTION =
  'mill.in() wants a transaction; none is open on this client. Await client.query("begin") first, or use mill.enqueue().'
const NOT_TRANSACTIONAL =
  'mill.in() wants a transaction; none is open in this context. Call it inside @Transactional() or withTransaction(), or use mill.enqueue().'

const SUPPORTED_FORMS =
  'pass one of pg, postgres.js, Bun, PGlite, Drizzle, Knex, Kysely, MikroORM, Prisma, Sequelize, Slonik, TypeORM, or { query(text, values) }.'

/** Errors of the server or the network stay unchanged: they show that the statement was understood. */
function withSupportedForms(error: DatabaseError): DatabaseError {
  if (error.sqlstate !== null || error.retryable) return error
  return clientError(
    `${error.message} If this object's query() does not take SQL and return rows, it is not a supported transaction: ${SUPPORTED_FORMS}`,
    { statement: error.statement, cause: error.cause },
  )
}

function unknownShapeMessage(tx: unknown): string {
  const name = isBunSql(tx) ? 'Bun' : libraryOf(tx)?.name
  return name === undefined
    ? `mill.in() does not know this transaction: ${SUPPORTED_FORMS}`
    : `mill.in() found no supported PostgreSQL connection in this transaction of ${name}: pass { query(text, values) } that runs the SQL in it.`
}

function senderOf(tx: unknown): Sender | undefined {
  const library = libraryOf(tx)
  // The application's own `query` comes first, also on an object that looks like that of a library.
  const direct = library?.hasOtherQuery === true ? undefined : driverSenderOf(tx)
  return direct ?? library?.senderOf(tx)
}

function rowsOf(result: unknown): readonly Row[] {
  const raw = Array.isArray(result) ? result : property(result, 'rows')
  // For an update or a delete TypeORM returns the rows and their number.
  const rows = isRows(raw) && Array.isArray(raw[0]) ? raw[0] : raw
  if (isRows(rows)) return rows
  throw new Error('query(text, values) returned neither { rows } nor an array of rows')
}

function isRows(value: unknown): value is readonly Row[] {
  return Array.isArray(value)
}

// The caller's library may rename columns (`transform: postgres.camel`). Our columns are in
// snake_case, with no digit after an underscore, so the original names can be restored.
function restoreColumnNames(rows: readonly Row[]): readonly Row[] {
  const isRenamed = Object.keys(rows[0] ?? {}).some((column) => /[A-Z-]/.test(column))
  if (!isRenamed) return rows
  return rows.map((row) =>
    Object.fromEntries(Object.entries(row).map(([column, value]) => [snakeCase(column), value])),
  )
}

function snakeCase(column: string): string {
  const separated = column.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
  return separated.replaceAll('-', '_').replace(/^_/, '')
}

// Without a transaction the statement would be committed at once.
function endedError(statement: string, cause?: unknown): DatabaseError {
  return new DatabaseError(
    `statement ${statement} was not sent: its transaction has ended, or none was started. Enqueue inside it, before the commit, or use mill.enqueue(). In run.transaction() and consume(), do not commit or roll back yourself.`,
    { sqlstate: null, statement, retryable: false, outcomeUnknown: false },
    cause === undefined ? undefined : { cause },
  )
}

// The server's "no active transaction".
const NO_TRANSACTION = '25P01'
const ABORTED = '25P02'

const ENDED_CODES = new Set<unknown>([
  'UNSAFE_TRANSACTION', // postgres.js 4
  'TRANSACTION_ROLLED_BACK', // postgres.js 4
  'P2028', // Prisma 5 to 7
  'RUNTIME.TRANSACTION_CLOSED', // Prisma 8
  BUN_TRANSACTION_ENDED,
])

// Kysely has only a message.
function isTransactionEnded(error: unknown): boolean {
  return (
    ENDED_CODES.has(property(error, 'code')) ||
    String(property(error, 'message')).includes(OTHER_TRANSACTION) ||
    /^Transaction is already (?:committed|rolled back)/.test(String(property(error, 'message')))
  )
}
