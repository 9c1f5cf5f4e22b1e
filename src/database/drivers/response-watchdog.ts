import { clearInterval, setInterval } from 'node:timers'
import { toPlainArrayLiteral } from '../../core/array-literal.ts'
import type { Query } from '../database.ts'

/**
 * Finds connections that died while a statement was running. The statement or its response is lost,
 * and the client would wait for the whole timeout, half a minute. So when nothing has arrived for
 * some seconds, the engine checks, over a new connection, what the server process is doing. If it
 * is idle no response will come. The process is then ended, so that a statement that is still in
 * transit cannot take effect later, and the connection is closed. A process that is working or
 * waits for a lock is left alone.
 */
export interface ResponseWatchdog {
  /** `process` is the server process of the session: its number and start time. */
  add(session: WatchedSession, process: string): void
  close(): void
}

export interface WatchedSession {
  readonly isLost: boolean
  /**
   * Grows with each statement and each received byte. Null while no response is expected, or while
   * a long statement may still be in transit.
   */
  readonly activity: number | null
  /** Closes the session: no response will come. */
  markDead(): void
}

/**
 * Connects, calls `silent` for the processes that still have not responded, ends those that are
 * idle, and returns them.
 */
export type EndIdle = (silent: () => readonly string[]) => Promise<ReadonlySet<string>>

interface Watched {
  readonly session: WatchedSession
  readonly process: string
  activity: number | null
  /** How many checks in a row found nothing new. */
  silentChecks: number
}

// On the machine's timers, like all timeouts of connections.
const CHECK_INTERVAL_MS = 1_500
const MIN_SILENT_CHECKS = 2

export function createResponseWatchdog(endIdle: EndIdle): ResponseWatchdog {
  const all = new Set<Watched>()
  let timer: NodeJS.Timeout | undefined

  function scan(): void {
    for (const each of all) if (each.session.isLost) all.delete(each)
    const suspects = [...all].filter(isSuspect)
    // If the server cannot be reached, the statement waits for its timeout.
    if (suspects.length > 0) checkOnServer(suspects).catch(() => undefined)
  }

  /**
   * Checks after 3 seconds without a response, after 6, 12 and so on, because most statements just
   * wait for a lock.
   */
  function isSuspect(each: Watched): boolean {
    const { activity } = each.session
    each.silentChecks = activity !== null && activity === each.activity ? each.silentChecks + 1 : 0
    each.activity = activity
    return each.silentChecks >= MIN_SILENT_CHECKS && Number.isInteger(Math.log2(each.silentChecks))
  }

  async function checkOnServer(suspects: readonly Watched[]): Promise<void> {
    const snapshot = suspects.map((each) => ({ ...each }))
    const silent = (): readonly Watched[] =>
      snapshot.filter(({ session, activity }) => !session.isLost && session.activity === activity)
    const ended = await endIdle(() => silent().map(({ process }) => process))
    for (const { session, process } of silent()) if (ended.has(process)) session.markDead()
  }

  return {
    add(session, process) {
      timer ??= setInterval(scan, CHECK_INTERVAL_MS).unref()
      all.add({ session, process, activity: null, silentChecks: 0 })
    },
    close: () => clearInterval(timer),
  }
}

/**
 * Ends idle processes, which a role may do with its own. A process that became idle within the last
 * second is left alone: its response may still be in transit.
 */
export function endIdleProcesses(processes: readonly string[]): Query {
  return {
    name: 'end_idle',
    text: `
with idle as materialized (
  select pid, pid || ' ' || extract(epoch from backend_start) as process
  from pg_catalog.pg_stat_activity
  where pid || ' ' || extract(epoch from backend_start) = any ($1::text::text[])
    and usename = current_user
    and application_name like 'millrace %'
    and state like 'idle%'
    and state_change < pg_catalog.clock_timestamp() - interval '1 second'
)
select process from idle where pg_catalog.pg_terminate_backend(pid)`,
    values: [toPlainArrayLiteral(processes)],
    isUnprepared: true,
  }
}
