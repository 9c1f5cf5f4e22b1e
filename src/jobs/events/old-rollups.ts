import type { Clock } from '../../core/time/clock.ts'
import { instantText } from '../../core/time/instant-text.ts'
import type { Lane } from '../../database/connections/executor.ts'
import { pruneRollupHours, pruneRollupMinutes, sumRollups } from './rollup-statements.ts'

const MINUTE = 60_000
// `stats()` reads the last minute of `rollups`, by the clock of any client.
const SUM_DELAY_MS = MINUTE + 15_000
const MINUTES_RETENTION_MS = 24 * 60 * MINUTE
const HOURS_RETENTION_MS = 90 * 24 * 60 * MINUTE

/** Adds the counts of whole minutes to the sums by minute, by hour and in total. Returns how many rows there were. */
export async function addUpRollups(
  lane: Lane,
  clock: Pick<Clock, 'now'>,
  batchSize: number,
): Promise<number> {
  const ended = Math.floor((clock.now() - SUM_DELAY_MS) / MINUTE) * MINUTE
  const [row] = await lane.run(sumRollups, { before: instantText(ended), most: batchSize })
  return row?.summed ?? 0
}

/** Deletes sums by minute after a little over a day, and by hour after 90 days. Returns how many. */
export async function deleteOldRollups(
  lane: Lane,
  clock: Pick<Clock, 'now'>,
  batchSize: number,
): Promise<number> {
  const older = (age: number): string => instantText(clock.now() - age)
  const [minutes] = await lane.run(pruneRollupMinutes, {
    before: older(MINUTES_RETENTION_MS),
    most: batchSize,
  })
  const [hours] = await lane.run(pruneRollupHours, {
    before: older(HOURS_RETENTION_MS),
    most: batchSize,
  })
  return Math.max(minutes?.pruned ?? 0, hours?.pruned ?? 0)
}
