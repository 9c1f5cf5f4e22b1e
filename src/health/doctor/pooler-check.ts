import { secureRandom } from '../../core/id.ts'
import { wait } from '../../core/async/wait.ts'
import type {
  Engine,
  Query,
  Queryable,
  Session,
  TransactionSession,
} from '../../database/database.ts'
import { directoryLockOf } from '../../database/drivers/pglite/pglite.ts'
import { quoted } from '../../database/namespace.ts'
import { DatabaseError } from '../../errors.ts'
import type { Finding } from '../finding.ts'
import { createFinding } from './check.ts'
import type { CheckResult, CheckContext } from './check.ts'

const NOTIFICATION_TIMEOUT_MS = 3_000

const NO_KERNEL_LOCK = createFinding('warning', 'not-durable', {
  message: 'the directory has no kernel lock, so another container or thread can damage its data.',
  cure: 'Use Node with addons allowed, or Bun 1.5 or later, and a local file system. For a bundle, install millrace next to it.',
})

/**
 * Whether notifications arrive, and whether the connection leads to the server itself. Behind a pooler in
 * transaction mode each transaction may run on a different server connection. That becomes visible
 * when a second session is in a transaction and so occupies the one that the first session had.
 */
export async function checkPooler(
  context: CheckContext,
): Promise<CheckResult & { readonly isEmbedded?: boolean }> {
  const { executor, session } = context
  const { engine } = executor
  if (engine.isSingleConnection) {
    const findings = directoryLockOf(engine)?.hasKernelLock === false ? [NO_KERNEL_LOCK] : []
    const passed = ['the database is embedded: no network, no pooler']
    return { isEmbedded: true, findings, passed }
  }
  const options = { purpose: 'doctor', timeoutMs: STATEMENT_TIMEOUT_MS, prepare: true }
  await using first = await engine.connect(options)
  const before = await readBackend(first)
  // Prepared here, and then tried on a different server connection.
  await first.query(PREPARED)
  const { after, keepsStatements } = await probeBackends(first, session, before)
  const keepsSettings = before.seqscan === 'off' && after.seqscan === 'off'
  const isPooled = after.pid !== before.pid
  if (isPooled && engine.listenEngine === undefined)
    return { findings: [poolerFinding(keepsSettings, keepsStatements)] }
  const route = isPooled
    ? 'the connection goes through a pooler in transaction mode'
    : sessionText(keepsSettings)
  const { findings = [], passed = [] } = await (engine.listenEngine === undefined
    ? checkNotifications(context)
    : checkListenUrl(context, engine.listenEngine))
  return { findings, passed: [route, ...passed] }
}

// A busy pooler may assign the same server connection again by chance.
const MAX_PROBES = 5

/** Uses `first` while `second` occupies a server connection, until it gets another one than `before`. */
async function probeBackends(
  first: Session,
  second: Session,
  before: Backend,
): Promise<{ readonly after: Backend; readonly keepsStatements: boolean }> {
  let keepsStatements = true
  for (let probes = 1; ; probes += 1) {
    const after = await second.transaction(async (transaction) => {
      await transaction.query(READ_BACKEND)
      const backend = await readBackend(first)
      keepsStatements &&= await isPrepared(first)
      if (!keepsStatements) await deallocateStatement(transaction)
      return backend
    })
    const hasSettings = after.seqscan === 'off'
    if (after.pid !== before.pid || hasSettings || probes === MAX_PROBES)
      return { after, keepsStatements }
  }
}

function sessionText(keepsSettings: boolean): string {
  return keepsSettings
    ? 'the connection keeps its settings and prepared statements'
    : 'a pooler in session mode drops the settings of connections, so Millrace sets them in each transaction'
}

const USE_LISTEN_URL =
  'Connect workers directly to the server, or pass its URL as listenUrl (--listen-url), which takes one connection.'

async function checkNotifications(context: CheckContext): Promise<CheckResult> {
  try {
    if (await doNotificationsArrive(context)) return { passed: ['notifications arrive'] }
  } catch (error) {
    if (!(error instanceof DatabaseError) || context.session.isLost) throw error
  }
  return noNotifications(
    `a notification that one connection sent did not reach another one within ${NOTIFICATION_TIMEOUT_MS / 1_000} s.`,
    `${USE_LISTEN_URL} Or accept it: workers poll automatically.`,
  )
}

async function checkListenUrl(context: CheckContext, listenEngine: Engine): Promise<CheckResult> {
  const cure = 'Set listenUrl (--listen-url) to a direct URL of the same database, on the primary.'
  try {
    if (await doNotificationsArrive(context))
      return { passed: ['notifications arrive through listenUrl'] }
    const options = { purpose: 'doctor', timeoutMs: STATEMENT_TIMEOUT_MS, prepare: false }
    await using session = await listenEngine.connect(options)
    const cause = (await doNotificationsArrive({ ...context, session }))
      ? `listenUrl names another database or server: it gets its own notifications, but not those of database ${context.server.database}.`
      : 'listenUrl gets no notifications at all, as behind a pooler in transaction mode.'
    return noNotifications(cause, cure)
  } catch (error) {
    if (!(error instanceof DatabaseError) || context.session.isLost) throw error
    return noNotifications(`the test of listenUrl failed: ${error.message}`, cure)
  }
}

function noNotifications(cause: string, cure: string): CheckResult {
  const message = `${cause} Workers poll, so a job starts up to a second late, and mill.listen fails.`
  return { findings: [createFinding('warning', 'no-notifications', { message, cure })] }
}

const STATEMENT_TIMEOUT_MS = 5_000

// `reset_val` is what the connection started with. The current value is always ours.
const READ_BACKEND: Query = {
  name: 'look_at_connection',
  text: `select pg_catalog.pg_backend_pid() as pid, reset_val as seqscan from pg_catalog.pg_settings where name = 'enable_seqscan'`,
  values: [],
  isUnprepared: true,
}

const PREPARED: Query = { name: 'doctor', text: 'select 1 as one', values: [] }

interface Backend {
  readonly pid: number
  readonly seqscan: string
}

async function readBackend(queryable: Queryable): Promise<Backend> {
  const [row] = await queryable.query(READ_BACKEND)
  return { pid: Number(row?.['pid']), seqscan: String(row?.['seqscan']) }
}

// In a transaction, since a session repeats a single statement without preparing it, and so hides the failure.
async function isPrepared(session: Session): Promise<boolean> {
  try {
    await session.transaction((transaction) => transaction.query(PREPARED))
    return true
  } catch (error) {
    if (error instanceof DatabaseError && error.sqlstate !== null) return false
    throw error
  }
}

// The pooler will give this server connection to other clients.
async function deallocateStatement(transaction: TransactionSession): Promise<void> {
  const rows = await transaction.query(LEFTOVER_STATEMENTS)
  for (const row of rows) await transaction.execute(`deallocate ${quoted(String(row['name']))}`)
}

const LEFTOVER_STATEMENTS: Query = {
  name: 'left_behind',
  text: `select s.name from pg_catalog.pg_prepared_statements s where s.name like 'doctor%'`,
  values: [],
  isUnprepared: true,
}

const KEEP_STATEMENTS =
  'Let the pooler keep prepared statements (max_prepared_statements, from PgBouncer 1.21). Millrace works without them, but your own postgres.js or Bun client must turn them off.'

function poolerFinding(keepsSettings: boolean, keepsStatements: boolean): Finding {
  const lost = [
    'notifications do not arrive, so a job starts up to a second late, and mill.listen fails',
    ...(keepsSettings ? [] : ['settings are dropped']),
    ...(keepsStatements ? [] : ['prepared statements are lost']),
  ]
  const prepare = keepsStatements ? '' : ` ${KEEP_STATEMENTS}`
  return createFinding('warning', 'transaction-pooler', {
    message: `the connection goes through a pooler in transaction mode: ${lost.join('; ')}.`,
    cure: `${USE_LISTEN_URL} Clients that only enqueue need neither.${prepare}`,
  })
}

/** Uses a unique channel, so that no other process is woken. */
async function doNotificationsArrive({ executor, session }: CheckContext): Promise<boolean> {
  const channel = `millrace_doctor_${Math.floor(secureRandom() * 1e9)}`
  const arrived = new AbortController()
  const handlers = { onNotification: () => arrived.abort(), onLost: () => undefined }
  await using _listening = await executor.engine.listen(channel, handlers)
  await session.query({ ...NOTIFY, values: [channel] })
  await wait(executor.clock, NOTIFICATION_TIMEOUT_MS, arrived.signal)
  return arrived.signal.aborted
}

const NOTIFY = {
  name: 'notify_doctor',
  text: `select count(pg_catalog.pg_notify($1::text, 'doctor'))::int4 as sent`,
  isUnprepared: true,
} as const
