import { definedStatements } from '../../statement.ts'

/**
 * What PostgreSQL's error codes mean for a caller: whether to retry, whether the connection is
 * lost, and what to do. From appendix A of its manual.
 */

export const LOCK_NOT_AVAILABLE = '55P03'
export const INSUFFICIENT_PRIVILEGE = '42501'
export const READ_ONLY = '25006'
export const DISK_FULL = '53100'
export const TOO_MANY_CONNECTIONS = '53300'

/** True when the same call may succeed later, unchanged. */
export function isRetryable(sqlstate: string): boolean {
  return RETRYABLE.some((prefix) => sqlstate.startsWith(prefix))
}

/**
 * True if a rejected connection, or a session that was ended, may work soon. Full poolers use codes
 * that PostgreSQL has for internal errors (XX000, 58000), so every code counts as temporary that is
 * not known to be permanent. Poolers use the same codes for an unknown database, which only the
 * message shows.
 */
export function isTransientRejection(sqlstate: string, message: string): boolean {
  if (MENTIONS_PERMANENT.test(message)) return false
  return isRetryable(sqlstate) || !PERMANENT.some((prefix) => sqlstate.startsWith(prefix))
}

/**
 * True if this error of a driver says that the server has stopped all writes, with an SQLSTATE that one row
 * may cause too. PostgreSQL does so before a wraparound, and so does the extension pg_readonly of some hosts.
 */
export function isWriteStop(error: object): boolean {
  const routine: unknown = Reflect.get(error, 'routine')
  if (routine === 'GetNewTransactionId' || routine === 'GetNewMultiXactId') return true
  return String(Reflect.get(error, 'message')).endsWith('because cluster is read-only')
}

/**
 * For an internal error (XX000) of a commit: true if Citus has lost a node of the transaction, as in a
 * crash. The code does not show that. In other statements, these routines also report permanent errors.
 */
export function isNodeFailure(error: object): boolean {
  const routine: unknown = Reflect.get(error, 'routine')
  // This one also passes on what a node has raised, as in a deferred trigger. The node's own context then comes first.
  if (routine === 'ReportResultError')
    return String(Reflect.get(error, 'where')).startsWith('while executing command on ')
  return NODE_FAILURE_ROUTINES.has(routine)
}

const NODE_FAILURE_ROUTINES: ReadonlySet<unknown> = new Set([
  'CheckRemoteTransactionsHealth',
  'FinishRemoteTransactionPrepare',
  'MarkRemoteTransactionFailed',
])

/** True if the server closes the connection after this error. */
export function endsSession(sqlstate: string): boolean {
  return SESSION_ENDING.some((prefix) => sqlstate.startsWith(prefix))
}

/** True if a prepared statement is missing or exists already, as happens behind a pooler. */
export function isUnprepared(sqlstate: string | null): boolean {
  return sqlstate === '26000' || sqlstate === '42P05'
}

/**
 * The name of an error condition, to replace a message that would contain the caller's data
 * (`invalid input syntax for type integer: "…"`). Undefined for other errors, whose messages only
 * name objects.
 */
export function conditionOf(sqlstate: string): string | undefined {
  if (!sqlstate.startsWith('22')) return undefined
  return DATA_EXCEPTIONS[sqlstate] ?? 'data exception'
}

/** The name of the application's own statements in a transaction of Millrace. */
export const USER_STATEMENT = 'run.transaction'

// Undefined schema, table or function.
const UNDEFINED: ReadonlySet<string> = new Set(['3F000', '42P01', '42883'])

/** What the reader of an error can do: a sentence for the end of its message. */
export function cureOf(sqlstate: string, statement: string | null = null): string {
  if (sqlstate === '23505' && definedStatements().some(({ name }) => name === statement)) {
    return 'A sequence may be behind its table. Run: npx --no-install millrace doctor'
  }
  if (sqlstate === '42501' && definedStatements().some(({ name }) => name === statement))
    return 'If your transaction has set another role, run `reset role` before you call Millrace and before your callback returns. Otherwise, the role that connects lacks a privilege: see `millrace migrate grants`, or connect as the owner.'
  if (statement === USER_STATEMENT && UNDEFINED.has(sqlstate))
    return 'Check the names in your statement, and the search_path of the role.'
  // PgBouncer has one code for every failed login.
  if (statement === null && sqlstate === '08P01')
    return 'Check the user, password and database name. If you connect through a pooler, see its log: its server may be down, or it may not support a setting.'
  const known = CURES.find(([prefix]) => sqlstate.startsWith(prefix))
  if (known !== undefined) return known[1]
  if (isRetryable(sqlstate)) return 'The same call may succeed if it is retried.'
  return `See SQLSTATE ${sqlstate} in appendix A of the PostgreSQL manual.`
}

const RETRYABLE: readonly string[] = [
  '08', // connection exception
  '25006', // read-only: a standby, or the old primary after a failover
  '25P03', // idle in transaction for too long: the session was ended
  '25P04', // transaction took too long: the session was ended
  '26000', // no such prepared statement: the next is sent unprepared
  '40', // serialization failure, deadlock
  '42P05', // there is such a prepared statement: likewise
  '53', // out of connections, memory, disk
  LOCK_NOT_AVAILABLE,
  '57014', // cancelled: by a person, or by a statement_timeout
  '57P01', // shutdown
  '57P02', // crash of another backend
  '57P03', // starting up
  '57P05', // idle session timeout
]

// Errors that persist until an operator fixes them: not supported, a wrong value of a setting, user
// or password, no such database, missing privileges, a dropped database.
const PERMANENT: readonly string[] = ['0A', '22', '28', '3D', '3F', '42', '57P04']

const MENTIONS_PERMANENT = /not found|not exist|no such|wrong password|authentication failed/i

const SESSION_ENDING: readonly string[] = [
  '08',
  '25006', // closed by Millrace: another of several hosts may accept writes now
  '25P03',
  '25P04',
  '57P01',
  '57P02',
  '57P03',
  '57P04',
  '57P05',
]

const DATA_EXCEPTIONS: Readonly<Record<string, string>> = {
  '22001': 'string data right truncation',
  '22003': 'numeric value out of range',
  '22004': 'null value not allowed',
  '22007': 'invalid datetime format',
  '22008': 'datetime field overflow',
  '22012': 'division by zero',
  '22015': 'interval field overflow',
  '22021': 'character not in repertoire',
  '22023': 'invalid parameter value',
  '22030': 'duplicate json object key value',
  '22032': 'invalid json text',
  '2202E': 'array subscript error',
  '22P02': 'invalid text representation',
  '22P03': 'invalid binary representation',
  '22P05': 'untranslatable character',
}

// The driver does not know the namespace, and without its flags the command would create a second installation.
const MIGRATE =
  'If you set a schema or a prefix, add --schema or --prefix to this command. Run: npx --no-install millrace migrate up'

const CURES: readonly (readonly [prefix: string, cure: string])[] = [
  [
    '08P01',
    'If you connect through a pooler, see its log: it lost the server, or rejects what it does not support.',
  ],
  ['08', 'Check that the server is reachable; the next call connects again.'],
  ['22', 'Check the values that were passed.'],
  [
    '25006',
    'This server is read-only: connect to the primary, or check default_transaction_read_only.',
  ],
  ['25P02', 'An earlier statement of this transaction failed: roll it back.'],
  [
    '25P03',
    'A transaction was idle for too long (idle_in_transaction_session_timeout; in a transaction of a run or a batch: the lease).',
  ],
  [
    '25P04',
    'The transaction took longer than the transaction_timeout of its role or database allows.',
  ],
  ['26000', 'Behind a pooler, pass prepare: false to open(), and to your own driver.'],
  ['28', 'Check user, password and pg_hba.conf.'],
  ['3D000', 'Create the database, or correct its name in the URL.'],
  ['3F000', MIGRATE],
  [
    '42501',
    'Grant the role the missing privileges, or connect as the owner. If the objects of Millrace have different owners, `millrace doctor` prints the repair.',
  ],
  ['42P05', 'Behind a pooler, pass prepare: false to open(), and to your own driver.'],
  ['42P01', MIGRATE],
  ['42883', MIGRATE],
  [DISK_FULL, 'Free space on the disk of the database, or enlarge it.'],
  ['53300', 'Raise max_connections, or run fewer processes.'],
  ['57P01', 'The server or an administrator ended the session; the next call connects again.'],
  [
    '57P05',
    'Raise idle_session_timeout, or set it to 0 for this role; the next call connects again.',
  ],
  ['57P03', 'The server is starting or stopping: try again.'],
]
