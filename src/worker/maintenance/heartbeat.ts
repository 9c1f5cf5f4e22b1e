import { createBackgroundLoop } from '../../core/async/background-loop.ts'
import type { Clock } from '../../core/time/clock.ts'
import { instantText } from '../../core/time/instant-text.ts'
import type { Lane } from '../../database/connections/executor.ts'
import { MAX_INT4 } from '../../database/statement.ts'
import type { WorkerSetup } from '../options.ts'
import { forgetWorker, tellWorker } from './heartbeat-statements.ts'
import { unescapeQueueName } from '../../core/queue-patterns.ts'
import type { Slots } from '../claim/slots.ts'
import { releasedMigrations } from '../../database/migration-files.ts'
import type { StallReports } from './stall-reports.ts'

/**
 * Reports that the worker is alive, once a minute, and deletes its row when it stops. People and
 * `jobs.explain` read these rows; who owns a job never depends on them. The row of a worker that died stays
 * for a day.
 */
export interface Heartbeat {
  run(): Promise<void>
  /** Deletes the row. `run` resolves afterwards. */
  stop(): void
}

export interface HeartbeatOptions {
  readonly worker: string
  readonly clock: Clock
  /** How far the clock may be ahead, in milliseconds. */
  readonly aheadMs: () => number
  readonly lane: Lane
  readonly setup: WorkerSetup
  readonly slots: Slots
  /** The budget of the client. Default: none. */
  readonly connections?: number | null
  readonly stallReports: Pick<StallReports, 'latest' | 'onChange'>
  readonly onFailure: (error: unknown) => void
}

/** A worker that has not reported for twice as long counts as dead. */
export const HEARTBEAT_INTERVAL_MS = 60_000
/** The row of a worker that was not seen for this long is deleted. */
export const WORKER_ROW_TTL_MS = 86_400_000

export function createHeartbeat(options: HeartbeatOptions): Heartbeat {
  const { worker, clock, lane, setup, slots, stallReports } = options
  const loop = createBackgroundLoop(clock, async () => {
    await report().catch(options.onFailure)
    return HEARTBEAT_INTERVAL_MS
  })
  stallReports.onChange = loop.wake
  const startedAt = instantText(clock.now())

  async function run(): Promise<void> {
    await loop.run()
    await lane.run(forgetWorker, { worker }).catch(options.onFailure)
  }

  async function report(): Promise<unknown> {
    const { latest } = stallReports
    return lane.run(tellWorker, {
      worker,
      started_at: startedAt,
      concurrency: Math.min(setup.concurrency, MAX_INT4),
      busy: slots.busy,
      queues: JSON.stringify(
        capsByName(setup.queues, (text) => setup.queueCaps.get(unescapeQueueName(text))),
      ),
      kinds: JSON.stringify(
        capsByName(setup.kinds.keys(), (kind) => setup.kinds.get(kind)?.concurrency),
      ),
      connections: options.connections ?? null,
      schema_version: (await releasedMigrations()).length,
      stall: latest === null ? null : JSON.stringify(latest),
      gone_before: instantText(clock.now() - Math.ceil(options.aheadMs()) - WORKER_ROW_TTL_MS),
    })
  }

  return {
    run,
    stop: loop.stop,
  }
}

function capsByName(
  names: Iterable<string>,
  capOf: (name: string) => number | null | undefined,
): Readonly<Record<string, number | null>> {
  return Object.fromEntries([...names].map((name) => [name, jsonCap(capOf(name))]))
}

function jsonCap(cap: number | null | undefined): number | null {
  const isNone = cap === null || cap === undefined || cap === Number.POSITIVE_INFINITY
  return isNone ? null : Math.min(cap, MAX_INT4)
}
