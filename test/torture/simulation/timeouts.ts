// The server's timeouts use real time. So requests set other parameters instead, and the simulation
// interrupts a backend itself when the virtual time has come.
import type { Backend } from './backend.ts'
import * as protocol from './protocol.ts'

// A parameter with a dot has no effect. `statement_timeout` is not emulated: the client gives up first.
const REPLACEMENTS: Readonly<Record<string, string>> = {
  statement_timeout: 'simulated.statement',
  idle_in_transaction_session_timeout: 'simulated.idle',
  // The only parameter that another session can read while this one waits.
  lock_timeout: 'application_name',
  'application_name\0': 'simulated.application\0',
  'when lock_not_available': 'when query_canceled or lock_not_available',
  'when deadlock_detected': 'when query_canceled or deadlock_detected',
}
const REPLACED = new RegExp(Object.keys(REPLACEMENTS).join('|'), 'g')
const WITH_SQL = new Set([protocol.STARTUP, protocol.PARSE, protocol.QUERY])

export const TIMEOUT_SETTINGS: Readonly<Record<string, string>> = {
  'simulated.statement': '0',
  'simulated.idle': '0',
  deadlock_timeout: '1d',
}
export const DEADLOCK_TIMEOUT_MS = 1_000

/** A signal for a backend, and the error that the client gets instead of that signal's own. */
export interface Interrupt {
  readonly signal: 'SIGINT' | 'SIGTERM'
  readonly code: string
  readonly text: string
}

export const INTERRUPTS: Readonly<Record<'lock' | 'deadlock' | 'idle' | 'terminate', Interrupt>> = {
  lock: { signal: 'SIGINT', code: '55P03', text: 'canceling statement due to lock timeout' },
  deadlock: { signal: 'SIGINT', code: '40P01', text: 'deadlock detected' },
  idle: { signal: 'SIGTERM', code: '25P03', text: 'terminating connection: idle in transaction' },
  terminate: { signal: 'SIGTERM', code: '57P01', text: 'terminating connection on request' },
}

export function replaceTimeouts(message: Buffer): Buffer {
  const type = protocol.typeOf(message)
  if (!WITH_SQL.has(type)) return message
  const body = protocol.bodyOf(message).replace(REPLACED, (text) => REPLACEMENTS[text] ?? text)
  return protocol.createMessage(type, body)
}

export function replaceError(message: Buffer, { signal, code, text }: Interrupt): Buffer {
  const [severity, ownCode] = signal === 'SIGINT' ? ['ERROR', '57014'] : ['FATAL', '57P01']
  if (protocol.typeOf(message) !== protocol.ERROR) return message
  if (protocol.fieldOf(message, 'C') !== ownCode) return message
  return protocol.createMessage(protocol.ERROR, `S${severity}\0C${code}\0M${text}\0\0`)
}

export async function readLockTimeoutMs(monitor: Backend, { pid }: Backend): Promise<number> {
  return parseMs(await monitor.select(`select application_name from pg_stat_get_activity(${pid})`))
}

export async function readIdleTimeoutMs(backend: Backend): Promise<number> {
  // Unlike a query, `show` takes no snapshot.
  return parseMs(await backend.select('show simulated.idle'))
}

export async function isDeadlocked(monitor: Backend, { pid }: Backend): Promise<boolean> {
  const found = await monitor.select(`
    with recursive blockers (pid) as (
      select unnest(pg_blocking_pids(${pid})) union select unnest(pg_blocking_pids(pid)) from blockers
    )
    select pid from blockers where pid = ${pid}`)
  return found !== undefined
}

const UNITS: Readonly<Record<string, number>> = { '': 1, ms: 1, s: 1e3, min: 6e4, h: 36e5 }

/** Infinity if the timeout is off. */
function parseMs(setting = ''): number {
  const unit = UNITS[setting.replace(/^\d*/, '')]
  if (unit === undefined) throw new RangeError(`"${setting}" is not a timeout`)
  return Number.parseInt(setting, 10) * unit || Infinity
}
