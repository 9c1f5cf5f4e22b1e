import { setTimeout as pause } from 'node:timers/promises'
import { DatabaseError } from 'millrace'
import type { TestServer } from '../../support/postgres-server.ts'
import { createAppPool } from '../chaos/app-tables.ts'
import { overlapsAny } from './history.ts'
import type { Span } from './history.ts'
import { now } from './log.ts'

type Server = Pick<TestServer, 'url' | 'stop' | 'start'>
type Call = <T>(work: () => Promise<T>) => Promise<T>

/** How the application calls a server that may be down. An error at any other time fails the trial. */
export interface Calls {
  /** For work that is safe to repeat. A crash may interrupt it anywhere. */
  readonly retry: Call
  /**
   * For a write whose result the rules need, and nothing could reconstruct. No crash starts during
   * it. So it can fail only at its first statement, without an effect, and is then repeated.
   */
  readonly once: Call
}

export interface Outages extends Calls {
  /** The current one ends at Infinity. */
  readonly spans: readonly Span[]
  /** A crash waits until one of these reports a trial that it would interrupt. */
  readonly targets: Set<() => boolean>
  isDown(): boolean
  /** For the test's own setup. It waits for the end of an outage, and delays the next. */
  readonly whileUp: Call
  crash(server: Server, ms: number, signal: AbortSignal): Promise<void>
}

/** For a server that does not fail. */
export const DIRECT_CALLS: Calls = { retry: (work) => work(), once: (work) => work() }

/** The last form is how Citus rejects a commit whose node has crashed. */
export const CONNECTION_ERROR: RegExp =
  /connection|ECONN|EPIPE|the database system is|on at least one active node/i

// A call right after an outage may share an attempt to connect that began during it, and get its error.
const SHARED_ATTEMPT_MS = 1_000

// Most prepared transactions end before a crash could hit them.
const COMMITS = `select from pg_prepared_xacts where prepared < now() - interval '20 ms'
  union all select from pg_stat_activity where wait_event = 'PgSleep' and query = 'commit'`

/** A crash waits up to `commitWaitMs` for a commit that it can interrupt. */
export function createOutages(commitWaitMs: number): Outages {
  const spans: Span[] = []
  const targets = new Set<() => boolean>()
  let state: 'up' | 'stopping' | 'down' = 'up'
  const running = { once: 0, whileUp: 0 }
  let isOverdue = false

  async function retry<T>(work: () => Promise<T>): Promise<T> {
    for (;;) {
      const from = now()
      try {
        return await work()
      } catch (error) {
        const isTransient =
          error instanceof DatabaseError ? error.retryable : CONNECTION_ERROR.test(String(error))
        if (!isTransient || !overlapsAny(spans, { from: from - SHARED_ATTEMPT_MS, to: now() }))
          throw error
        await pause(500)
      }
    }
  }

  async function protect<T>(
    kind: keyof typeof running,
    mayStart: () => boolean,
    work: () => Promise<T>,
  ): Promise<T> {
    while (!mayStart()) await pause(50)
    running[kind] += 1
    return work().finally(() => (running[kind] -= 1))
  }

  return {
    spans,
    targets,
    retry,
    once: (work) => retry(() => protect('once', () => state !== 'stopping' && !isOverdue, work)),
    whileUp: (work) => protect('whileUp', () => state === 'up', work),
    isDown: () => state !== 'up',
    async crash(server, ms, signal) {
      const pool = createAppPool(server.url(), 1)
      const end = now() + commitWaitMs
      try {
        for (;;) {
          await pause(20, undefined, { signal })
          const isDue =
            now() < end ? (await pool.query(COMMITS).catch(() => undefined))?.rowCount : true
          const isReady = running.whileUp === 0 && [...targets].some((isBusy) => isBusy())
          if (isDue && isReady && running.once === 0) break
          // On a slow machine the writes overlap without a gap, so new ones wait for the crash.
          isOverdue = isReady && now() >= end
        }
      } finally {
        isOverdue = false
        void pool.end()
      }
      const span = { from: now(), to: Infinity }
      spans.push(span)
      state = 'stopping'
      try {
        await server.stop('immediate')
        state = 'down'
        await pause(ms)
        await server.start()
      } finally {
        span.to = now()
        state = 'up'
      }
    },
  }
}
