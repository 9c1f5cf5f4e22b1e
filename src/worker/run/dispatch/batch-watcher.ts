import { toPlainArrayLiteral } from '../../../core/array-literal.ts'
import { queueOf } from '../../../core/stored-queue.ts'
import type { Clock } from '../../../core/time/clock.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import type { WakeHint } from '../../../database/notifier/hint.ts'
import { checkWaitingJobs } from '../../lease/lease-statements.ts'
import type { ActiveRun } from '../execution/active-run.ts'
import type { Batches } from '../../batch/batches.ts'

/**
 * A claim checks holds and expiry, but its jobs may then wait a minute for their batch. They return to their queue when a
 * hold begins, and start early if one is about to expire. Each job is checked once, or every second without notifications.
 */
export interface BatchWatcher {
  add(runs: readonly ActiveRun[], withinMs: number): void
  onHint(hint: WakeHint): void
  stop(): void
}

export interface BatchWatcherOptions {
  readonly clock: Clock
  readonly lane: Runner
  readonly batchesByKind: ReadonlyMap<string, Pick<Batches, 'putBack' | 'drop' | 'startForming'>>
  readonly isListening: () => boolean
  readonly onFailure: (error: unknown) => void
}

const CHECK_INTERVAL_MS = 1_000
const EXPIRY_MARGIN_MS = 2 * CHECK_INTERVAL_MS

export function createBatchWatcher(options: BatchWatcherOptions): BatchWatcher {
  const { clock, lane, batchesByKind } = options
  /** Undefined until the run is checked. */
  const expiries = new Map<ActiveRun, number | undefined>()
  let hasMissedHints = false
  let cancelTimer: (() => void) | undefined

  function schedule(): void {
    if (expiries.size > 0) cancelTimer ??= clock.after(CHECK_INTERVAL_MS, () => void tick())
  }

  async function tick(): Promise<void> {
    for (const run of expiries.keys()) if (!run.isWaiting) expiries.delete(run)
    const checksAll = hasMissedHints || !options.isListening()
    hasMissedHints = false
    const runs = [...expiries.keys()].filter((run) => checksAll || expiries.get(run) === undefined)
    if (runs.length > 0) await check(runs).catch(onFailure)
    const soon = clock.now() + EXPIRY_MARGIN_MS
    for (const [run, expiry = Number.POSITIVE_INFINITY] of expiries)
      if (run.isWaiting && expiry <= soon) batchesByKind.get(run.kind)?.startForming()
    cancelTimer = undefined
    schedule()
  }

  async function check(runs: readonly ActiveRun[]): Promise<void> {
    const ids = toPlainArrayLiteral(runs.map(({ id }) => id))
    const rows = await lane.run(checkWaitingJobs, { ids })
    const byId = new Map(rows.map((row) => [row.job_id, row]))
    for (const run of runs) {
      const row = byId.get(run.id)
      if (row?.is_held === true) batchesByKind.get(run.kind)?.drop(run, false)
      if (run.isWaiting) expiries.set(run, row?.expires_at ?? Number.POSITIVE_INFINITY)
    }
  }

  function onFailure(error: unknown): void {
    hasMissedHints = true
    if (expiries.size > 0) options.onFailure(error)
  }

  return {
    add(runs, withinMs) {
      if (withinMs <= CHECK_INTERVAL_MS) return
      for (const run of runs) if (run.isWaiting) expiries.set(run, undefined)
      schedule()
    },
    onHint(hint) {
      if (hint.type === 'resync') hasMissedHints = true
      if (hint.type !== 'hold') return
      for (const batches of batchesByKind.values())
        batches.putBack(({ queue }) => queue === hint.queue || queueOf(queue) === hint.queue)
    },
    stop() {
      expiries.clear()
      cancelTimer?.()
    },
  }
}
