import { isLockTimeout } from '../../database/connections/with-retries.ts'
import { certainNow, dueFire, fireKeyed, fireKeyedBatch } from './fire.ts'
import type { BatchFireContext } from './fire.ts'
import type { FireRow } from './fire-statements.ts'
import type { ScheduleRow } from '../statements.ts'

/**
 * Fires schedules that have a dedup key, in one transaction. It may have to wait up to a second
 * for an application's open transaction that has enqueued one of the keys. So this runs
 * concurrently with the loop, and schedules without a key do not wait.
 *
 * If the transaction fails, they are fired one after another. After a wait, other schedules of the same
 * key are left for the next time.
 */
export interface KeyedFires {
  /**
   * Starts to fire these schedules, which are due at `now`. Does nothing if it is still running or
   * pausing. Returns after how many milliseconds to call it again.
   */
  start(due: readonly ScheduleRow[], now: number): number
  isRunning(): boolean
  /** Resolves when no fire is running. */
  idle(): Promise<void>
  stop(): void
}

export interface KeyedFiresOptions extends BatchFireContext {
  /** Called when all have been tried. */
  readonly onDone: () => void
  readonly onFailure: (schedule: string, error: unknown) => void
  /** How long to pause after another worker had a schedule locked, and after a failure. */
  readonly pauseMs: { readonly held: number; readonly failed: number }
}

interface Batch {
  readonly tried: ReadonlySet<ScheduleRow>
  /** How many of them another worker had locked or fired. */
  readonly held: number
}

const MAX_JOBS = 1_000
const BACKOFF_THRESHOLD = 50

export function createKeyedFires(options: KeyedFiresOptions): KeyedFires {
  const { executor, onDone, onFailure, pauseMs } = options
  const { clock } = executor
  let running: Promise<void> | undefined
  let pausesUntil = Number.NEGATIVE_INFINITY
  let stopped = false
  // They failed when they were last tried, and would probably fail the next batch.
  let suspects: ReadonlySet<string> = new Set()
  let heldMs = pauseMs.held

  async function run(due: readonly ScheduleRow[], now: number): Promise<void> {
    // Awaited, so that `running` is set before it is cleared.
    await fireAll(due, now)
    running = undefined
    onDone()
  }

  async function fireAll(due: readonly ScheduleRow[], now: number): Promise<void> {
    const batch = await fireTogether(
      due.filter((row) => !suspects.has(kindAndKey(row))),
      now,
    )
    const blocked = new Set<string>()
    const failed = new Set<string>()
    let { held } = batch
    for (const row of due) {
      if (stopped) break
      if (batch.tried.has(row) || blocked.has(kindAndKey(row))) continue
      try {
        // The fires before this one may have taken long.
        const fire = dueFire(row, Math.max(now, certainNow(executor)))
        const results = await fireKeyed(fire, options)
        if (results === undefined) held += 1
      } catch (error) {
        failed.add(kindAndKey(row))
        if (isLockTimeout(error)) blocked.add(kindAndKey(row))
        onFailure(row.schedule, error)
      }
    }
    suspects = failed
    // While another worker goes through many schedules, this one would only read the same rows again.
    heldMs = held >= BACKOFF_THRESHOLD ? Math.min(pauseMs.failed, heldMs * 4) : pauseMs.held
    pausesUntil = clock.elapsed() + (failed.size > 0 ? pauseMs.failed : held > 0 ? heldMs : 0)
  }

  async function fireTogether(rows: readonly ScheduleRow[], now: number): Promise<Batch> {
    const tried = new Set<ScheduleRow>()
    try {
      const fires: FireRow[] = []
      let jobs = 0
      for (const row of rows) {
        const fire = dueFire(row, now)
        jobs += fire.asks.length
        if (jobs > MAX_JOBS) break
        fires.push(fire)
        tried.add(row)
      }
      if (fires.length > 1)
        return { tried, held: fires.length - (await fireKeyedBatch(fires, options)) }
    } catch {
      // The error is reported for the schedule that causes it, when that is fired alone.
    }
    return { tried: new Set(), held: 0 }
  }

  return {
    start(due, now) {
      if (due.length === 0 || running !== undefined) return Number.POSITIVE_INFINITY
      const rest = pausesUntil - clock.elapsed()
      if (rest > 0) return rest
      running = run(due, now)
      return Number.POSITIVE_INFINITY
    },
    isRunning: () => running !== undefined,
    async idle() {
      await running
    },
    stop() {
      stopped = true
    },
  }
}

function kindAndKey({ kind, dedup_key: key }: ScheduleRow): string {
  return JSON.stringify([kind, key])
}
