import { clearTimeout, setTimeout } from 'node:timers'
import type { Clock } from '../../core/time/clock.ts'
import type { ConnectionInfo } from './session-settings.ts'
import type { Wire } from './wire.ts'

/**
 * Follows an address to another server. After a blue/green switch the old server stays readable, so a connection that
 * only reads or listens never fails. The server of the newest writable connection therefore counts as the primary, and
 * connections to other servers are retired. A client that never gets a writable connection retires nothing.
 *
 * An address may also alternate between servers, because of a DNS cache or a load balancer. So only a primary that was
 * never seen before takes effect at once. Otherwise the rounds of retirement are separated by a growing pause.
 */
export interface PrimaryTracker {
  add(wire: TrackedWire, connection: TrackedConnection): void
  /** The owner of such a connection replaces it when it is idle. */
  isRetired(wire: TrackedWire): boolean
  close(): void
}

type TrackedWire = Pick<Wire, 'isClosed' | 'destroy'>

interface TrackedConnection extends Pick<ConnectionInfo, 'server' | 'isWritable'> {
  /** It runs no calls, so it is closed at once. The notifier then reconnects, and its subscribers rescan. */
  readonly isListener: boolean
}

const INITIAL_PAUSE_MS = 1_000
const MAX_PAUSE_MS = 60_000

export function createPrimaryTracker(after: Clock['after'] = afterRealTime): PrimaryTracker {
  const connections = new Map<TrackedWire, TrackedConnection>()
  const retired = new WeakSet<TrackedWire>()
  const primaries = new Set<string>()
  let primary: string | undefined
  let pauseMs = INITIAL_PAUSE_MS
  let cancelPause: (() => void) | undefined

  function retire(isStale: (connection: TrackedConnection) => boolean): boolean {
    const stale = [...connections].filter(([, connection]) => isStale(connection))
    for (const [wire, { isListener }] of stale) {
      connections.delete(wire)
      retired.add(wire)
      if (isListener) wire.destroy()
    }
    return stale.length > 0
  }

  function retireOtherServers(): void {
    cancelPause?.()
    cancelPause = undefined
    if (primary === undefined || !retire(({ server }) => server !== primary)) return
    cancelPause = after(pauseMs, retireOtherServers)
    pauseMs = Math.min(MAX_PAUSE_MS, pauseMs * 2)
  }

  return {
    add(wire, connection) {
      const { server, isWritable } = connection
      for (const each of connections.keys()) if (each.isClosed) connections.delete(each)
      const isNewPrimary = isWritable && !primaries.has(server)
      if (isNewPrimary) pauseMs = INITIAL_PAUSE_MS
      if (isWritable) {
        primary = server
        primaries.add(server)
        // A session keeps the read-only default that its database had at the login.
        retire((other) => other.server === server && !other.isWritable && !other.isListener)
      } else if (server === primary) primary = undefined
      connections.set(wire, connection)
      if (isNewPrimary || cancelPause === undefined) retireOtherServers()
    },
    isRetired: (wire) => retired.has(wire),
    close: () => cancelPause?.(),
  }
}

function afterRealTime(ms: number, callback: () => void): () => void {
  const timer = setTimeout(callback, ms).unref()
  return () => clearTimeout(timer)
}
