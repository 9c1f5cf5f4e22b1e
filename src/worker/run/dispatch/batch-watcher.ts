import { toPlainArrayLiteral } from '../../../core/array-literal.ts'
import { queueOf } from '../../../core/stored-queue.ts'
import type { WakeHint } from '../../../database/notifier/hint.ts'
import { checkWaitingJobs } from '../../lease/lease-statements.ts'
import type { ActiveRun } from '../execution/active-run.ts'
import type { Batches } from '../../batch/batches.ts'
import type { WorkerEnv } from '../../part.ts'

/**
 * A claim checks holds and expiry, but its jobs may then wait a minute for their batch. They return to their queue when a
 * hold begins, and start early if one is about to expire. Each job is checked once, or every second without notifications.
 */
export interface BatchWatcher {
  add(runs: readonly ActiveRun[], withinMs: number): void
  onHint(hint: WakeHint): void
  stop(): void
}

const CHECK_INTERVAL_MS = 1_000
const EXPIRY_MARGIN_MS = 2 * CHECK_INTERVAL_MS

export function createBatchWatcher(
  env: WorkerEnv,
  batchesByKind: ReadonlyMap<string, Batches>,
): BatchWatcher {
  const { clock, isListening } = env
  const lane = env.executor.lane('claim')
  const warnNotChecked = env.warn('jobs that wait for their batch could not be checked')
  /** Undefined until the run is checked. */
  const expiries = new Map<ActiveRun, number | undefined>()
  let hasMissedHints = false
  let cancelTimer: (() => void) | undefined

  function schedule(): void {
    if (expiries.size > 0) cancelTimer ??= clock.after(CHECK_INTERVAL_MS, () => void tick())
  }

  async function tick(): Promise<void> {
    for (const run of expiries.keys()) if (!run.isWaiting) expiries.delete(run)
    const checksAll = hasMissedHints || !isListening()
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
    if (expiries.size > 0) warnNotChecked(error)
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
