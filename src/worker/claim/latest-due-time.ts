const CLOCK_TOLERANCE_MS = 50

/**
 * Jobs due by this time may be claimed. Normally that is now. If our clock may be ahead of the database's,
 * the possible error is subtracted, so that no job starts early.
 */
export function latestDueTime(now: number, aheadMs: number): number {
  return aheadMs > CLOCK_TOLERANCE_MS ? now - Math.ceil(aheadMs) : now
}
