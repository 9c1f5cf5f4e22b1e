import { MAX_STATEMENT_TIMEOUT_MS, PLAN_SETTINGS } from '../database.ts'
import type { Query, Row, SessionOptions } from '../database.ts'

/**
 * The settings that Millrace's statements need, whatever the role or the database has set. They are
 * sent when a connection starts. A pooler may reject or drop them, and settings that are applied
 * later would stay on a connection that other clients use next. So each new connection is checked
 * once. If the settings did not arrive, transactions set them for themselves, and a single
 * statement is sent together with those of the planner. If also the defaults
 * would change the meaning of a statement, or the session needs short waits for locks, each
 * statement becomes a transaction. This costs two more round trips, and only there.
 */

/**
 * The settings of a session:
 *
 * - `PLAN_SETTINGS`, unless statements of the application run on the session too.
 * - READ COMMITTED, and the formats of times, numbers and names that statements and the start check read. A session
 *   that the application shares keeps its default level, so that it can be reported. Each `begin` sets the level.
 * - `statement_timeout` ends a query on the server soon after the client stopped waiting for it, so
 *   that it does not take effect much later.
 * - `idle_in_transaction_session_timeout`: our transactions never idle, except where the caller's
 *   code runs in them. One that idles belongs to a process that died or is suspended, and holds
 *   locks.
 * - Sessions may idle without limit, and wait for locks as long as their statement may take.
 *   Timeouts of the role apply only if statements of the application run on the session too.
 * - `search_path`: statements name the schema of each table, but not of functions and operators. In
 *   a schema where others may create objects, such as `public` in old databases, a function with
 *   better matching types would be called with our privileges. So only PostgreSQL's own are found,
 *   unless statements of the application run on the session too.
 *
 * `default_transaction_read_only` is not changed. Operators and managed databases set it to stop
 * writes, for example when the disk is nearly full.
 */
export function sessionSettings({
  timeoutMs,
  isShared,
  lockTimeoutMs,
  hasGenericPlans,
}: SessionOptions): Readonly<Record<string, string>> {
  return {
    ...(isShared === true ? {} : PLAN_SETTINGS),
    ...(hasGenericPlans === true && { plan_cache_mode: 'force_generic_plan' }),
    ...(isShared === true ? {} : { default_transaction_isolation: 'read committed' }),
    DateStyle: 'ISO, MDY',
    extra_float_digits: '1',
    quote_all_identifiers: 'off',
    statement_timeout: String(Math.min(timeoutMs + 1_000, MAX_STATEMENT_TIMEOUT_MS)),
    ...IDLE_TRANSACTION_TIMEOUT,
    ...NO_IDLE_TIMEOUT,
    ...(isShared === true ? {} : { search_path: 'pg_catalog,pg_temp', lock_timeout: '0' }),
    ...(lockTimeoutMs === undefined ? {} : { lock_timeout: String(lockTimeoutMs) }),
  }
}

/**
 * The settings for the startup packet, given the caller's `options`. The caller's `jit` must arrive unchanged: Supabase's
 * pooler reads it as a request for a token login. The engine then turns JIT off after the login.
 */
export function startupSettings(
  settings: Readonly<Record<string, string>>,
  caller: { readonly options: string | undefined; readonly jit?: unknown },
): Readonly<Record<string, string>> {
  if (caller.jit === undefined && !JIT_OPTION.test(caller.options ?? '')) return settings
  const { jit: _jit, ...others } = settings
  return others
}

const JIT_OPTION = /(?:^|\s)(?:-c|--)?jit=/i

export const IDLE_TRANSACTION_TIMEOUT = { idle_in_transaction_session_timeout: '30s' } as const

/** For all sessions. */
export const NO_IDLE_TIMEOUT: Readonly<Record<string, string>> = { idle_session_timeout: '0' }

/**
 * For sessions that listen or send a single query. The client limits how long their statements
 * take.
 */
export const NO_STATEMENT_TIMEOUT: Readonly<Record<string, string>> = {
  ...NO_IDLE_TIMEOUT,
  statement_timeout: '0',
}

/**
 * Removes a limit for whole transactions, which a role may have since PostgreSQL 17. Older servers
 * reject a connection that sends this setting, so it is applied only after the server has shown
 * that it knows it.
 */
export const NO_TRANSACTION_TIMEOUT: Readonly<Record<string, string>> = { transaction_timeout: '0' }

/** What the check of a new connection found. */
export interface ConnectionInfo {
  readonly isWritable: boolean
  /** Identifies the server and its database, until it restarts. A clone would have the same system identifier. */
  readonly server: string
  /** Our settings arrived. */
  readonly hasSettings: boolean
  /** Statements mean the same without our settings. */
  readonly hasSafeDefaults: boolean
  /** The role or the database limits how long a transaction may take. */
  readonly limitsTransactions: boolean
  readonly defaultIsolation: string
  readonly role: string
  /** The number of the server process. */
  readonly pid: number
  /**
   * The process number with its start time, because numbers are used again, and on other servers
   * too.
   */
  readonly serverProcess: string
}

/**
 * Not prepared: behind a pooler the prepared statement would stay on a connection that others use.
 */
export const CONNECTION_INFO: Query = {
  name: 'look',
  text: `select
  pg_catalog.pg_backend_pid() as pid,
  (
    select extract(epoch from backend_start)::text
    from pg_catalog.pg_stat_get_activity(pg_catalog.pg_backend_pid())
  ) as began,
  extract(epoch from pg_catalog.pg_postmaster_start_time())::text as server_began,
  pg_catalog.current_database()::text as database,
  pg_catalog.current_setting('transaction_read_only') as read_only,
  pg_catalog.current_setting('enable_seqscan') as seqscan,
  pg_catalog.current_setting('jit') as jit,
  pg_catalog.current_setting('default_transaction_isolation') as isolation,
  pg_catalog.current_setting('role') as role,
  pg_catalog.current_setting('DateStyle') as spelling,
  pg_catalog.current_setting('extra_float_digits') as digits,
  pg_catalog.current_setting('quote_all_identifiers') as quotes,
  pg_catalog.date_part('epoch', pg_catalog.current_setting('statement_timeout')::interval)::text as seconds,
  pg_catalog.date_part('epoch', pg_catalog.current_setting('transaction_timeout', true)::interval)::text as lifetime`,
  values: [],
  isUnprepared: true,
}

/**
 * Also makes the server drop a vanished client within ten minutes (up to ten probes), unless keepalives are configured or
 * already shorter. `pid` is from the handshake. A pooler reports its own, so its server connections do not change.
 */
export function connectionInfoWithKeepalives(pid: number): Query {
  const keepalives = `select pg_catalog.count(pg_catalog.set_config(name, seconds::text, false))
    from (values ('tcp_keepalives_idle', 300), ('tcp_keepalives_interval', 30)) wanted (name, seconds)
    join pg_catalog.pg_show_all_settings() using (name)
    where pg_catalog.pg_backend_pid() = ${pid} and source = 'default'
      and pg_catalog.current_setting(wanted.name)::int4 not between 1 and seconds`
  return { ...CONNECTION_INFO, text: `${CONNECTION_INFO.text}, (${keepalives}) as keepalives` }
}

export function parseConnectionInfo(
  row: Row | undefined,
  sent: Readonly<Record<string, string>>,
): ConnectionInfo {
  const limits = [Number(row?.['seconds']), Number(row?.['lifetime'])]
  return {
    isWritable: row?.['read_only'] === 'off',
    server: `${String(row?.['server_began'])} ${String(row?.['database'])}`,
    // A pooler passes all of them or none.
    hasSettings:
      'enable_seqscan' in sent
        ? row?.['seqscan'] === 'off' && row['jit'] === 'off'
        : limits[0] === Number(sent['statement_timeout']) / 1_000,
    hasSafeDefaults:
      row?.['isolation'] === 'read committed' &&
      String(row['spelling']).startsWith('ISO') &&
      Number(row['digits']) >= 1 &&
      row['quotes'] === 'off' &&
      limits.every((seconds) => seconds === 0 || seconds >= MIN_ROLE_TIMEOUT_SECONDS),
    limitsTransactions: limits[1] !== 0,
    defaultIsolation: String(row?.['isolation']),
    role: String(row?.['role']),
    pid: Number(row?.['pid']),
    serverProcess: `${String(row?.['pid'])} ${String(row?.['began'])}`,
  }
}

// A shorter timeout of the role would repeatedly cancel our statements while they wait for each
// other.
const MIN_ROLE_TIMEOUT_SECONDS = 5

/** The beginning of a transaction if a pooler has dropped our settings. */
export function pinnedBegin(settings: Readonly<Record<string, string>>): string {
  // `begin` already sets the isolation level.
  const { default_transaction_isolation: _isolation, ...local } = settings
  return `begin isolation level read committed; ${settingsSql(local, 'set local')}`
}

/** Precedes a single statement if a pooler has dropped our settings. They end with its transaction. */
export function pinnedSetup(settings: Readonly<Record<string, string>>): string {
  const calls = Object.entries(settings)
    .filter(([name]) => name in PLAN_SETTINGS || name === 'plan_cache_mode')
    .map(([name, value]) => `pg_catalog.set_config('${name}', '${value}', true)`)
  return `select where pg_catalog.concat(${calls.join(', ')}) is null`
}

/** The settings as SQL statements. */
export function settingsSql(
  settings: Readonly<Record<string, string>>,
  set: 'set' | 'set local' = 'set',
): string {
  return Object.entries(settings)
    .map(([name, value]) => `${set} ${name} = ${LIST_SETTINGS.has(name) ? value : `'${value}'`}`)
    .join('; ')
}

// In quotes, their values would be a single element.
const LIST_SETTINGS: ReadonlySet<string> = new Set(['DateStyle', 'search_path'])

/**
 * Lets a server process keep the memory that its statements free. A claim of 1 000 jobs takes 700
 * kB. glibc keeps 128 kB of free memory at the end of its heap, or twice the largest block that was
 * ever freed (mallopt(3), M_MMAP_THRESHOLD), and returns the rest to the system. The next claim
 * then has to fetch it again page by page, which is slow (ADR 18). This query allocates and
 * frees a block of a megabyte, so more is kept. Without glibc it has no effect.
 */
export const KEEP_MEMORY: Query = {
  name: 'keep_memory',
  // `version()` has some 100 characters and is not evaluated by the planner, which would allocate
  // the block twice.
  text: 'select pg_catalog.octet_length(pg_catalog.repeat(pg_catalog.version(), 10000)) as bytes',
  values: [],
  isUnprepared: true,
}
